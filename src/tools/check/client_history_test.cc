// Every rule on histories written by hand: green on what can happen, red on the smallest history
// that breaks it.
#include "tools/check/client_history.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::check {
namespace {

using testing::HasSubstr;
using testing::UnorderedElementsAre;

BootTime At(std::int64_t millis) {
  return BootTime{Seconds(1000) + Millis(millis)};
}

// Operations on resource "a", in milliseconds. Each method adds one and gives it back for more.
class Clients {
 public:
  ClientOp& Add(ClientOpKind kind, ClientAnswer answer, std::int64_t from, std::int64_t to) {
    ClientOp op;
    op.kind = kind;
    op.answer = answer;
    op.client = "c";
    op.name_space = "default";
    op.resource = "a";
    op.invoked = At(from);
    if (answer != ClientAnswer::kNone) {
      op.answered = At(to);
    }
    history_.push_back(op);
    return history_.back();
  }
  // For 10 s from `from` on.
  ClientOp& Grant(core::Token token, std::int64_t from, std::int64_t to) {
    ClientOp& op = Add(ClientOpKind::kAcquire, ClientAnswer::kYes, from, to);
    op.request_id = "r" + std::to_string(token);
    op.lease = "l" + std::to_string(token);
    op.token = token;
    op.ttl = op.remaining = Seconds(10);
    return op;
  }
  ClientOp& GrantShared(core::Token token, const core::SharedHold& hold, std::int64_t from,
                        std::int64_t to) {
    ClientOp& op = Grant(token, from, to);
    op.share = hold.share;
    op.hold = hold;
    return op;
  }
  ClientOp& Refuse(core::RefusalCode code, std::int64_t from, std::int64_t to) {
    ClientOp& op = Add(ClientOpKind::kAcquire, ClientAnswer::kNo, from, to);
    op.request_id = "n" + std::to_string(history_.size());
    op.refusal = code;
    op.ttl = Seconds(10);
    return op;
  }
  // Never answered.
  ClientOp& Ask(const std::string& request_id, std::int64_t from) {
    ClientOp& op = Add(ClientOpKind::kAcquire, ClientAnswer::kNone, from, from);
    op.request_id = request_id;
    op.ttl = Seconds(10);
    return op;
  }
  ClientOp& About(ClientOpKind kind, core::Token token, ClientAnswer answer, std::int64_t from,
                  std::int64_t to) {
    ClientOp& op = Add(kind, answer, from, to);
    op.lease = "l" + std::to_string(token);
    op.remaining =
        answer == ClientAnswer::kYes && kind == ClientOpKind::kRenew ? Seconds(10) : Duration{};
    return op;
  }
  ClientOp& Renew(core::Token token, std::int64_t from, std::int64_t to) {
    return About(ClientOpKind::kRenew, token, ClientAnswer::kYes, from, to);
  }
  ClientOp& NotRenewed(core::Token token, core::Cause cause, std::int64_t from, std::int64_t to) {
    ClientOp& op = About(ClientOpKind::kRenew, token, ClientAnswer::kNo, from, to);
    op.cause = cause;
    return op;
  }
  ClientOp& Release(core::Token token, std::int64_t from, std::int64_t to) {
    return About(ClientOpKind::kRelease, token, ClientAnswer::kYes, from, to);
  }
  ClientOp& NotReleased(core::Token token, core::Cause cause, std::int64_t from, std::int64_t to) {
    ClientOp& op = About(ClientOpKind::kRelease, token, ClientAnswer::kNo, from, to);
    op.cause = cause;
    return op;
  }
  ClientOp& Write(core::Token token, bool taken, std::int64_t from, std::int64_t to) {
    ClientOp& op = About(ClientOpKind::kWrite, token,
                         taken ? ClientAnswer::kYes : ClientAnswer::kNo, from, to);
    op.token = token;
    return op;
  }
  ClientOp& OfSession(ClientOpKind kind, ClientAnswer answer, std::int64_t from, std::int64_t to) {
    ClientOp& op = Add(kind, answer, from, to);
    op.resource.clear();
    op.session = "s";
    op.remaining = answer == ClientAnswer::kYes ? Seconds(10) : Duration{};
    return op;
  }

  ClientVerdict Judge(const ClientCheckOptions& options = {}) const {
    return JudgeClientHistory(history_, options);
  }
  // Names of the rules that are broken, each once.
  std::vector<std::string> Broken(const ClientCheckOptions& options = {}) const {
    const ClientVerdict verdict = Judge(options);
    std::vector<std::string> names;
    for (std::size_t rule = 0; rule < kClientRules; ++rule) {
      if (verdict.rules[rule].violated > 0) {
        names.emplace_back(ClientRuleName(static_cast<ClientRule>(rule)));
      }
    }
    EXPECT_TRUE(verdict.undecided.empty());
    return names;
  }
  std::vector<ClientOp>& history() { return history_; }

 private:
  std::vector<ClientOp> history_;
};

std::vector<std::string> None() {
  return {};
}

TEST(ClientHistory, AnOrdinaryDayIsSound) {
  Clients day;
  day.Grant(1, 0, 10);
  day.Refuse(core::RefusalCode::kHeld, 5, 20);
  day.Write(1, true, 20, 21).checked = true;
  day.Renew(1, 30, 40);
  day.Release(1, 50, 60);
  day.Release(1, 70, 80);  // asked again: true again
  day.Grant(2, 55, 90);    // while the release was on its way
  day.NotRenewed(1, core::Cause::kReleased, 100, 110);
  day.Write(1, true, 95, 96);
  day.Write(2, true, 97, 98).checked = true;
  day.Write(1, false, 99, 100);
  day.NotRenewed(2, core::Cause::kExpired, 10'500, 10'600);
  day.Grant(7, 10'550, 10'600);
  day.NotReleased(2, core::Cause::kExpired, 10'700, 10'800);
  const ClientVerdict verdict = day.Judge();
  EXPECT_EQ(verdict.First(), "");
  EXPECT_TRUE(verdict.sound());
  EXPECT_EQ(verdict.operations, day.history().size());
  EXPECT_EQ(verdict.of(ClientRule::kI3).checked, 4U);
  EXPECT_GT(verdict.of(ClientRule::kLinearizable).checked, 8U);
}

TEST(ClientHistory, TwoLeasesThatWereProvenCurrentAtOnce) {
  Clients clients;
  clients.Grant(1, 0, 10);
  clients.Grant(2, 20, 30);
  clients.Renew(1, 40, 50);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("I1", "I4", "I7", "linearizable"));

  Clients both;
  both.Grant(1, 0, 10).remaining = {};
  both.Grant(2, 5, 30);
  both.Renew(1, 40, 50).remaining = {};
  both.Renew(2, 40, 50);
  EXPECT_THAT(both.Broken(), testing::Contains("I1"));

  Clients after;
  after.Grant(1, 0, 10);
  after.Renew(1, 20, 30);
  after.Release(1, 40, 50);
  after.Grant(2, 25, 60);
  EXPECT_THAT(after.Broken(), None());
}

TEST(ClientHistory, TokensRiseOverAllResources) {
  Clients clients;
  clients.Grant(5, 0, 10);
  clients.Grant(4, 20, 30).resource = "b";
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("I2"));

  Clients at_once;  // in any order
  at_once.Grant(5, 0, 10);
  at_once.Grant(4, 9, 30).resource = "b";
  EXPECT_THAT(at_once.Broken(), None());

  Clients twice;
  twice.Grant(5, 0, 10);
  ClientOp& other = twice.Grant(5, 0, 10);
  other.resource = "b";
  other.request_id = "other";
  other.lease = "other";
  EXPECT_THAT(twice.Broken(), UnorderedElementsAre("I2"));
}

TEST(ClientHistory, AfterFortyTwoNeverFortyOne) {
  Clients clients;
  clients.Write(41, true, 0, 10);
  clients.Write(42, true, 20, 30);
  clients.Write(41, true, 40, 50);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("I3"));

  Clients at_once;
  at_once.Write(42, true, 20, 30);
  at_once.Write(41, true, 25, 50);
  EXPECT_THAT(at_once.Broken(), None());
  at_once.history()[0].position = 1;  // now it is known which came first
  at_once.history()[1].position = 2;
  EXPECT_THAT(at_once.Broken(), UnorderedElementsAre("I3"));

  Clients equal;
  equal.Write(42, true, 0, 10).position = 1;
  equal.Write(42, true, 20, 30).position = 2;
  equal.Write(41, false, 40, 50).position = 3;
  EXPECT_THAT(equal.Broken(), None());
  equal.Write(42, false, 60, 70).position = 4;  // the holder is refused
  EXPECT_THAT(equal.Broken(), UnorderedElementsAre("I3"));
}

TEST(ClientHistory, AnOldLeaseIdDoesNothing) {
  Clients renewed;
  renewed.Grant(1, 0, 10);
  renewed.Release(1, 20, 30);
  renewed.Renew(1, 40, 50);
  EXPECT_THAT(renewed.Broken(), testing::Contains("I4"));

  Clients released;
  released.Grant(1, 0, 10);
  released.Grant(2, 10'100, 10'200);  // the first had expired
  EXPECT_THAT(released.Broken(), None());
  released.Release(1, 10'300, 10'400);
  EXPECT_THAT(released.Broken(), testing::Contains("I4"));

  Clients again;  // its first release had no answer
  again.Grant(1, 0, 10);
  again.About(ClientOpKind::kRelease, 1, ClientAnswer::kNone, 20, 20);
  again.Grant(2, 30, 40);
  again.Release(1, 50, 60);
  EXPECT_THAT(again.Broken(), None());
}

TEST(ClientHistory, OneRequestIdOneAnswer) {
  Clients same;
  same.Ask("r1", 0);
  same.Grant(1, 5, 10);
  same.Grant(1, 20, 30);
  same.Release(1, 40, 50);
  ClientOp& ended = same.Refuse(core::RefusalCode::kEnded, 60, 70);
  ended.request_id = "r1";
  ended.cause = core::Cause::kReleased;
  EXPECT_THAT(same.Broken(), None());
  EXPECT_EQ(same.Judge().without_answer, 1U);
  EXPECT_EQ(same.Judge().resolved, 1U);

  same.Grant(1, 80, 90);
  EXPECT_THAT(same.Broken(), testing::Contains("I6"));

  Clients second;
  second.Grant(1, 0, 10);
  second.Release(1, 20, 30);
  second.Grant(2, 40, 50).request_id = "r1";
  EXPECT_THAT(second.Broken(), UnorderedElementsAre("I6"));

  Clients late;  // a late duplicate grants nothing
  late.Grant(1, 0, 10);
  late.Refuse(core::RefusalCode::kHeld, 20, 30).request_id = "r2";
  late.Release(1, 40, 50);
  EXPECT_THAT(late.Broken(), None());
  late.Grant(2, 60, 70);
  EXPECT_THAT(late.Broken(), UnorderedElementsAre("I6"));

  Clients forgotten;  // the service may forget
  forgotten.Refuse(core::RefusalCode::kDelayed, 0, 10).request_id = "r2";
  forgotten.Grant(2, 700'000, 700'010);
  EXPECT_THAT(forgotten.Broken(), None());

  Clients sessions;
  sessions.OfSession(ClientOpKind::kOpenSession, ClientAnswer::kYes, 0, 10).request_id = "q";
  ClientOp& other = sessions.OfSession(ClientOpKind::kOpenSession, ClientAnswer::kYes, 20, 30);
  other.request_id = "q";
  EXPECT_THAT(sessions.Broken(), None());
  sessions.history()[1].session = "other";
  EXPECT_THAT(sessions.Broken(), UnorderedElementsAre("I6"));
}

TEST(ClientHistory, APromiseIsKept) {
  Clients other;
  other.Grant(1, 0, 10);
  other.Grant(2, 9'000, 9'900);
  EXPECT_THAT(other.Broken(), UnorderedElementsAre("I7", "linearizable"));
  EXPECT_THAT(other.Judge().violations[0].text, HasSubstr("before the lease with token 1"));

  Clients renewed;  // counted from the attempt that was answered, not from the first
  renewed.Grant(1, 0, 5'000).sent = At(4'000);
  renewed.Grant(2, 13'000, 13'500);
  EXPECT_THAT(renewed.Broken(), UnorderedElementsAre("I7", "linearizable"));

  Clients refused;
  refused.Grant(1, 0, 10);
  refused.NotRenewed(1, core::Cause::kExpired, 9'000, 9'500);
  EXPECT_THAT(refused.Broken(), UnorderedElementsAre("I7", "linearizable"));

  Clients revoked;  // it cannot be renewed, and lasts
  revoked.Grant(1, 0, 10);
  revoked.NotRenewed(1, core::Cause::kRevoking, 9'000, 9'500).remaining = Seconds(4);
  revoked.Grant(2, 13'000, 13'100);
  EXPECT_THAT(revoked.Broken(), None());
  revoked.history().back().invoked = At(12'800);
  revoked.history().back().answered = At(12'900);
  EXPECT_THAT(revoked.Broken(), UnorderedElementsAre("I7", "linearizable"));
}

TEST(ClientHistory, ACancelEndsOnlyWhatIsNotConfirmed) {
  Clients clients;
  clients.Grant(1, 0, 10).provisional = true;
  ClientOp& cancel = clients.Add(ClientOpKind::kCancel, ClientAnswer::kYes, 20, 30);
  cancel.request_id = "r1";
  cancel.cancel = core::CancelResult::kProvisionalReleased;
  clients.Grant(2, 25, 40);
  EXPECT_THAT(clients.Broken(), None());
  clients.Renew(1, 12, 15);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("I7", "linearizable"));
}

TEST(ClientHistory, SessionsKeepTheirPromisesToo) {
  Clients clients;
  clients.OfSession(ClientOpKind::kOpenSession, ClientAnswer::kYes, 0, 10);
  ClientOp& grant = clients.Grant(1, 1'000, 1'010);
  grant.session = "s";
  grant.remaining = Seconds(9);
  clients.OfSession(ClientOpKind::kKeepAlive, ClientAnswer::kYes, 5'000, 5'010);
  clients.Grant(2, 15'100, 15'200);
  EXPECT_THAT(clients.Broken(), None());
  clients.history().back().answered = At(14'000);  // the keepalive had promised 15 s
  clients.history().back().invoked = At(14'000);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("I7", "linearizable"));
  clients.OfSession(ClientOpKind::kCloseSession, ClientAnswer::kYes, 13'000, 13'100);
  EXPECT_THAT(clients.Broken(), None());

  Clients over;
  over.OfSession(ClientOpKind::kOpenSession, ClientAnswer::kYes, 0, 10);
  over.OfSession(ClientOpKind::kKeepAlive, ClientAnswer::kNo, 8'000, 8'010);
  EXPECT_THAT(over.Broken(), UnorderedElementsAre("I7"));
}

TEST(ClientHistory, NobodyActsAfterItsTime) {
  Clients late;
  late.Grant(1, 0, 10);
  late.Write(1, true, 9'900, 9'901).checked = true;
  late.Write(1, true, 20'000, 20'001);  // without a look at the lease
  EXPECT_THAT(late.Broken(), None());
  late.Write(1, true, 10'001, 10'002).checked = true;
  EXPECT_THAT(late.Broken(), UnorderedElementsAre("I8"));

  Clients beside;
  beside.Grant(1, 0, 10);
  beside.Release(1, 20, 30);
  beside.Grant(2, 40, 50);
  beside.Write(1, true, 60, 70).checked = true;
  EXPECT_THAT(beside.Broken(), UnorderedElementsAre("I8"));

  Clients unknown;
  unknown.Write(1, true, 60, 70).checked = true;
  EXPECT_THAT(unknown.Broken(), UnorderedElementsAre("I8"));
}

TEST(ClientHistory, WhatIsOverIsNeverSafeAgain) {
  Clients clients;
  const auto state = [&](ClientState now, std::int64_t at) {
    ClientOp& op = clients.Add(ClientOpKind::kSessionState, ClientAnswer::kYes, at, at);
    op.session = "s";
    op.state = now;
  };
  state(ClientState::kWanted, 0);
  state(ClientState::kSafe, 10);
  state(ClientState::kJeopardy, 20);
  state(ClientState::kSafe, 30);
  state(ClientState::kOver, 40);
  EXPECT_THAT(clients.Broken(), None());
  state(ClientState::kSafe, 50);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("session"));

  Clients kept;
  kept.OfSession(ClientOpKind::kOpenSession, ClientAnswer::kYes, 0, 10);
  kept.OfSession(ClientOpKind::kCloseSession, ClientAnswer::kYes, 20, 30);
  kept.OfSession(ClientOpKind::kKeepAlive, ClientAnswer::kYes, 25, 40);
  EXPECT_THAT(kept.Broken(), None());
  kept.OfSession(ClientOpKind::kKeepAlive, ClientAnswer::kYes, 35, 40);
  EXPECT_THAT(kept.Broken(), UnorderedElementsAre("session"));
}

TEST(ClientHistory, ObserversSeeRisingTokens) {
  Clients clients;
  const auto see = [&](ClientOpKind kind, core::Token token, std::int64_t at) {
    clients.Add(kind, ClientAnswer::kYes, at, at + 1).token = token;
  };
  see(ClientOpKind::kObserve, 3, 0);
  see(ClientOpKind::kObserve, 0, 10);  // vacant
  see(ClientOpKind::kObserve, 5, 20);
  see(ClientOpKind::kObserve, 5, 30);  // another value
  EXPECT_THAT(clients.Broken(), None());
  see(ClientOpKind::kObserve, 3, 40);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("election"));

  Clients queries;
  queries.Grant(1, 0, 10);
  queries.Release(1, 20, 30);
  queries.Grant(2, 40, 50);
  queries.Add(ClientOpKind::kLeader, ClientAnswer::kYes, 45, 60).token = 1;
  EXPECT_THAT(queries.Broken(), None());
  queries.Add(ClientOpKind::kLeader, ClientAnswer::kYes, 55, 60).token = 1;
  EXPECT_THAT(queries.Broken(), UnorderedElementsAre("election"));
}

TEST(ClientHistory, ViolationsAreCountedBeyondTheLimitOfEachRule) {
  Clients clients;
  clients.Write(42, true, 0, 1);
  for (int i = 0; i < 10; ++i) {
    clients.Write(41, true, 10 + i, 10 + i);
  }
  ClientCheckOptions options;
  options.violations_max = 3;
  const ClientVerdict verdict = clients.Judge(options);
  EXPECT_EQ(verdict.violations.size(), 3U);
  EXPECT_EQ(verdict.of(ClientRule::kI3).violated, 10U);
  EXPECT_THAT(verdict.First(), HasSubstr("I3: a: the resource accepted token 41 after 42"));
}

TEST(ClientHistory, TimesThatRunBackwardsDoNoHarm) {
  Clients clients;
  clients.Grant(1, 100, 10);
  clients.Write(1, true, 50, 40);
  clients.Release(1, 30, 20);
  EXPECT_EQ(clients.Judge().operations, 3U);
}

core::SharedHold Reader(core::Token generation) {
  return {.share = {}, .generation = generation};
}

core::SharedHold InSlot(std::uint32_t slot, std::uint32_t limit, core::Token generation) {
  return {.share = {.limit = limit}, .generation = generation, .slot = slot};
}

TEST(SharedClientHistory, ReadersOverlapBetweenWriters) {
  Clients clients;
  clients.Grant(1, 0, 10);
  clients.Release(1, 20, 30);
  clients.GrantShared(2, InSlot(0, 3, 2), 15, 45);
  clients.GrantShared(3, InSlot(1, 4, 2), 16, 40).slot_token = 3;
  clients.GrantShared(4, Reader(2), 50, 60);
  clients.Refuse(core::RefusalCode::kHeld, 70, 80);
  clients.Renew(2, 70, 80);
  ClientOp& to_slot = clients.Write(3, true, 81, 82);
  to_slot.guard_slot = 1;
  to_slot.checked = true;
  ClientOp& read = clients.Write(2, true, 83, 84);
  read.lease = "l4";
  read.checked = true;
  for (const core::Token token : {2U, 3U, 4U}) {
    clients.Release(token, 90, 100);
  }
  clients.Grant(5, 85, 95);
  EXPECT_EQ(clients.Broken(), None());
  EXPECT_EQ(clients.Judge().of(ClientRule::kCompatibility).checked, 5U);
  EXPECT_EQ(clients.Judge().of(ClientRule::kLimit).checked, 3U);
}

TEST(SharedClientHistory, AGrantHasTheRequestedMode) {
  const std::optional<core::Share> requests[] = {std::nullopt, core::Share{.limit = 3},
                                                 core::Share{.limit = 2, .permits = 2}};
  for (const std::optional<core::Share>& share : requests) {
    Clients clients;
    clients.GrantShared(1, InSlot(0, 2, 1), 0, 10).share = share;
    EXPECT_THAT(clients.Broken(), UnorderedElementsAre("mode"));
  }
  Clients clients;
  clients.Grant(1, 0, 10).share = core::Share{};
  EXPECT_THAT(clients.Judge().First(), HasSubstr("requested as shared, but granted as exclusive"));
}

TEST(SharedClientHistory, NoWriterIsBesideAReader) {
  Clients writer_second;
  writer_second.GrantShared(1, Reader(1), 0, 10);
  writer_second.Grant(2, 20, 30);
  EXPECT_THAT(writer_second.Broken(), UnorderedElementsAre("compatibility"));
  writer_second.Release(1, 25, 40);
  EXPECT_EQ(writer_second.Broken(), None());

  Clients reader_second;
  reader_second.Grant(1, 0, 10);
  reader_second.GrantShared(2, Reader(2), 20, 30);
  EXPECT_THAT(reader_second.Broken(), UnorderedElementsAre("compatibility"));
}

TEST(SharedClientHistory, EveryHoldersLimitHolds) {
  Clients clients;
  clients.GrantShared(1, InSlot(0, 3, 1), 0, 10);
  clients.GrantShared(2, {.share = {.limit = 9, .permits = 2}, .generation = 1}, 20, 30);
  EXPECT_EQ(clients.Broken(), None());
  clients.GrantShared(3, Reader(1), 40, 50);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("limit"));
  EXPECT_THAT(clients.Judge().First(), HasSubstr("to 4, although a hold had the limit 3"));
  // A release without a response may have made room.
  clients.About(ClientOpKind::kRelease, 1, ClientAnswer::kNone, 45, 45);
  EXPECT_EQ(clients.Broken(), None());
}

TEST(SharedClientHistory, ALaterTokenShowsWhenALateResponseWasDecided) {
  Clients clients;
  clients.GrantShared(1, Reader(1), 0, 10);
  clients.GrantShared(2, InSlot(0, 1, 1), 20, 60'000).remaining = {};
  EXPECT_EQ(clients.Broken(), None());
  clients.GrantShared(3, Reader(1), 30, 40);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("limit"));
}

TEST(SharedClientHistory, ASlotFitsItsGrant) {
  const core::SharedHold holds[] = {
      InSlot(2, 2, 7),
      InSlot(0, 0, 7),
      {.share = {.limit = 2}, .generation = 7},
      {.share = {.limit = 2, .permits = 2}, .generation = 7, .slot = 0}};
  for (const core::SharedHold& hold : holds) {
    Clients clients;
    clients.GrantShared(7, hold, 0, 10);
    EXPECT_THAT(clients.Broken(), UnorderedElementsAre("slot"));
  }
}

TEST(SharedClientHistory, TheTokensOfASlotRise) {
  Clients clients;
  clients.GrantShared(1, Reader(1), 0, 10);
  clients.GrantShared(2, InSlot(0, 2, 1), 20, 30).slot_token = 2;
  clients.Release(2, 40, 50);
  clients.GrantShared(3, InSlot(0, 2, 1), 60, 70).slot_token = 1;
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("slot"));
}

TEST(SharedClientHistory, ASlotHasOneHolder) {
  Clients clients;
  clients.GrantShared(1, InSlot(0, 2, 1), 0, 10);
  clients.GrantShared(2, InSlot(0, 2, 1), 20, 30);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("slot"));
}

TEST(SharedClientHistory, AnExpiredHoldKeepsItsSlotForTheLockDelay) {
  Clients clients;
  clients.GrantShared(1, InSlot(0, 2, 1), 0, 10);
  clients.GrantShared(2, InSlot(0, 2, 2), 12'000, 12'010);
  EXPECT_EQ(clients.Broken({.lock_delay = Seconds(5)}), None());
  clients.NotRenewed(1, core::Cause::kExpired, 13'000, 13'010);
  EXPECT_THAT(clients.Judge({.lock_delay = Seconds(5)}).First(),
              HasSubstr("slot 0 a second time, during the lock-delay of the lease with token 1"));
  EXPECT_EQ(clients.Broken({.lock_delay = Seconds(2)}), None());
}

TEST(SharedClientHistory, OverlappingReadersHaveOneGeneration) {
  Clients clients;
  clients.GrantShared(1, Reader(1), 0, 10);
  clients.GrantShared(2, Reader(2), 20, 30);
  EXPECT_EQ(clients.Broken(), None()) << "the first may have been restored";
  clients.Renew(1, 40, 50);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("fence"));
}

TEST(SharedClientHistory, AGenerationLiesBetweenTheWriters) {
  for (const core::Token generation : {0U, 1U, 2U, 3U, 4U, 5U, 6U}) {
    Clients clients;
    clients.Grant(2, 0, 10);
    clients.Release(2, 20, 30);
    clients.GrantShared(4, Reader(generation), 40, 50);
    clients.Release(4, 60, 70);
    clients.Grant(5, 80, 90);
    const bool is_valid = generation == 3 || generation == 4;
    EXPECT_EQ(clients.Broken(), is_valid ? None() : std::vector<std::string>{"fence"})
        << generation;
  }
}

TEST(SharedClientHistory, GenerationsNeverFall) {
  Clients clients;
  clients.GrantShared(2, Reader(2), 0, 10);
  clients.Release(2, 20, 30);
  clients.GrantShared(3, Reader(1), 40, 50);
  EXPECT_THAT(clients.Broken(), UnorderedElementsAre("fence"));
}

// A writer waits from 100 ms to 900 ms. A reader is granted after each query but the last.
Clients OvertakenWriter(int readers) {
  Clients clients;
  clients.Refuse(core::RefusalCode::kWaitTimeout, 100, 900).request_id = "writer";
  clients.GrantShared(1, Reader(1), 0, 10);
  for (std::int64_t i = 0; i <= readers; ++i) {
    const std::int64_t at = 200 + 100 * i;
    clients.Add(ClientOpKind::kSeenWaiting, ClientAnswer::kYes, at, at + 10).request_id = "writer";
    if (i < readers) {
      clients.GrantShared(static_cast<core::Token>(2 + i), Reader(1), at + 20, at + 30);
    }
  }
  return clients;
}

TEST(SharedClientHistory, NoReaderOvertakesAnAttachedWriter) {
  EXPECT_THAT(OvertakenWriter(3).Broken(), UnorderedElementsAre("order"));
  EXPECT_EQ(OvertakenWriter(2).Broken(), None()) << "an agent may have lost its link";

  Clients retried = OvertakenWriter(3);
  retried.history().front().sent = At(250);
  EXPECT_EQ(retried.Broken(), None());

  Clients repeated = OvertakenWriter(3);
  repeated.Ask("writer", 450);
  EXPECT_EQ(repeated.Broken(), None());

  Clients came_first = OvertakenWriter(3);
  came_first.history()[3].invoked = At(205);
  EXPECT_EQ(came_first.Broken(), None());
}

TEST(SharedClientHistory, ARestoredHoldDidNotExistInTheLostLog) {
  Clients clients;
  clients.GrantShared(1, InSlot(0, 1, 1), 0, 10);
  clients.GrantShared(2, InSlot(0, 1, 2), 11'000, 11'010);
  clients.NotRenewed(1, core::Cause::kRevoking, 15'000, 15'010).remaining = Seconds(5);
  clients.GrantShared(1'000, InSlot(0, 1, 1'000), 30'000, 30'010);
  EXPECT_EQ(clients.Broken(), None());
}

TEST(SharedClientHistory, TheRulesForLeasesApplyToSharedOnes) {
  Clients stale;
  stale.GrantShared(1, InSlot(0, 1, 1), 0, 10);
  stale.GrantShared(2, InSlot(0, 1, 2), 11'000, 11'010);
  stale.Renew(1, 12'000, 12'010);
  stale.Write(1, true, 12'020, 12'030).checked = true;
  EXPECT_THAT(stale.Broken(), UnorderedElementsAre("I4", "I8"));

  Clients early;
  early.GrantShared(1, Reader(1), 0, 10);
  early.NotRenewed(1, core::Cause::kExpired, 20, 30);
  EXPECT_THAT(early.Broken(), UnorderedElementsAre("I7", "linearizable"));

  Clients moved;
  moved.GrantShared(1, InSlot(0, 2, 1), 0, 10);
  moved.GrantShared(1, InSlot(1, 2, 1), 20, 30);
  EXPECT_THAT(moved.Broken(), UnorderedElementsAre("I6"));
}

}  // namespace
}  // namespace holdfast::check
