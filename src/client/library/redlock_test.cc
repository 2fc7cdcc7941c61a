// Redlock in virtual time: clients that are paused, masters that restart, messages that are late.
#include <map>

#include <gtest/gtest.h>

#include "client/library/redis_wire.h"
#include "client/library/seeded_random.h"
#include "common/base/planted.h"
#include "holdfast/v1/locks.pb.h"

namespace holdfast::client {
namespace {

class RedlockLife {
 public:
  RedlockLife(std::uint64_t seed, bool clocks_jump) : dice_(seed), clocks_jump_(clocks_jump) {}

  // The first rule that is broken.
  std::string Run() {
    for (; now_ < BootTime(Seconds(30)) && broken_.empty(); now_ += Millis(5)) {
      Master& master = masters_.at(dice_.Next() % masters_.size());
      if (dice_.OneIn(200)) {
        master = {.started = clocks_jump_ ? master.started : now_};
      }
      while (!due_.empty() && due_.begin()->first <= now_) {
        due_.extract(due_.begin()).mapped()();
      }
      for (Contender& contender : contenders_) {
        Turn(contender);
      }
    }
    return highest_held_ == 0 ? "nobody got it" : broken_;
  }

 private:
  struct Master {
    BootTime started{};
    std::string value = {};
    BootTime until{};
  };
  struct Contender {
    std::shared_ptr<RedlockFlow> flow;
    BootTime paused_until{};
  };

  void Soon(const std::function<void()>& act) {
    due_.emplace(now_ + dice_.Between({}, Millis(dice_.OneIn(20) ? 600 : 20)), act);
  }

  Vote Decide(std::size_t number, const Ballot& ballot) {
    Master& master = masters_.at(number);
    const bool yes = ballot.is == Ballot::Is::kTake
                         ? master.until <= now_
                         : master.until > now_ && master.value == ballot.value;
    if (yes) {
      master.value = ballot.value;
      master.until = ballot.is == Ballot::Is::kGiveBack ? now_ : now_ + ballot.ttl;
    }
    return {.yes = yes, .run_id = std::to_string(number), .started_by = master.started};
  }

  void Begin(Contender& contender) {
    const auto ask = [this, &contender](const Ballot& ballot) {
      for (std::size_t number = 0; number < masters_.size(); ++number) {
        Soon([this, number, ballot, flow = contender.flow] {
          Soon([=, vote = Decide(number, ballot)] { flow->OnVote(ballot.round, vote); });
        });
      }
    };
    LockGoal goal;
    goal.acquire.resource = "k";
    goal.acquire.wait = Seconds(2);
    contender.flow = std::make_shared<RedlockFlow>(
        shared_, goal, RedlockFlow::Options{{{"a", "b", "c"}, Seconds(1)}, {}, ask},
        [this](const LockUpdate& update) { Judge(update); }, now_);
  }

  void Turn(Contender& contender) {
    if (now_ < contender.paused_until) {
      return;
    }
    if (contender.flow == nullptr || contender.flow->Done()) {
      Begin(contender);
    } else if (dice_.OneIn(150)) {
      contender.flow->Release(now_);
    }
    std::vector<Outgoing> out;
    contender.flow->Advance(now_, out);
    for (const Outgoing& outgoing : out) {
      Soon([this, id = outgoing.attempt.id, flow = contender.flow] {
        v1::AllotTokenResponse response;
        response.set_fencing_token(++tokens_);
        flow->OnReply(id, RawReply{response.SerializeAsString()}, now_);
      });
    }
    contender.paused_until = now_ + Millis(dice_.OneIn(out.empty() ? 2000 : 10) ? 1500 : 0);
  }

  void Judge(const LockUpdate& update) {
    if (update.state != LockState::kHeld) {
      return;
    }
    for (const Contender& other : contenders_) {
      const LockUpdate& its = other.flow->current();
      if (&its != &update && its.state == LockState::kHeld && now_ < its.deadline) {
        broken_ = its.grant->fencing_token == update.grant->fencing_token ? "one token twice"
                                                                          : "two holders";
      }
    }
    if (std::exchange(highest_held_, update.grant->fencing_token) > update.grant->fencing_token &&
        broken_.empty()) {
      broken_ = "a later holder has a lower token";
    }
  }

  SeededRandom dice_;
  const bool clocks_jump_;
  CallShared shared_{dice_, 1};
  BootTime now_{};
  std::array<Master, 3> masters_;
  std::array<Contender, 3> contenders_;
  std::multimap<BootTime, std::function<void()>> due_;
  std::uint64_t tokens_ = 0;
  std::uint64_t highest_held_ = 0;
  std::string broken_;
};

std::string FirstBrokenRule(bool clocks_jump = false) {
  std::string broken;
  for (std::uint64_t seed = 1; seed <= 300 && broken.empty(); ++seed) {
    broken = RedlockLife(seed, clocks_jump).Run();
  }
  return broken;
}

TEST(RedlockLives, HaveOneHolderAtATimeWithRisingTokens) {
  EXPECT_EQ(FirstBrokenRule(), "");
#ifdef HOLDFAST_PLANTED_BUGS
  for (const Bug bug : {Bug::kRedlockTrustsItsMajority, Bug::kRedlockCountsYoungMasters}) {
    const PlantBug planted(bug);
    EXPECT_NE(FirstBrokenRule(), "") << static_cast<int>(bug);
  }
#endif
}

TEST(RedlockLives, WithClocksThatJumpHaveTwoHoldersWhoseTokensDiffer) {
  EXPECT_EQ(FirstBrokenRule(true), "two holders");
}

TEST(RedisWire, UrlsAsPeopleTypeThem) {
  const Result<RedisUrl> url = ParseRedisUrl(" REDIS://me:p%2Fa@ss@[::1]:7000/3 ");
  EXPECT_EQ(
      url->user + ' ' + url->password + ' ' + url->host + ' ' + url->port + ' ' + url->database,
      "me p/a@ss ::1 7000 3");
  EXPECT_EQ(ParseRedisUrl("cache")->port, "6379");
  for (const char* wrong : {"", "rediss://a", "a:0", "a:x", "a/b", "["}) {
    EXPECT_FALSE(ParseRedisUrl(wrong).ok()) << wrong;
  }
}

TEST(RedisWire, AnswersComeInAnyPieces) {
  std::string in;
  std::string texts;
  for (const char c : std::string_view("+OK\r\n$-1\r\n$4\r\na\r\nb\r\n:1\r\n")) {
    const auto answer = TakeRedisAnswer(in += c);
    texts += answer.has_value() ? answer->text + '|' : "";
  }
  EXPECT_EQ(texts, "OK|-1|a\r\nb|1|");
  EXPECT_EQ(TakeRedisAnswer(in = "HTTP")->kind, 0);
}

}  // namespace
}  // namespace holdfast::client
