// Member as the leader: its engine's batches go into the log, one append at a time.
#include <algorithm>
#include <limits>
#include <ranges>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "service/replication/member.h"

namespace holdfast::engine {
namespace {

// Tokens are reserved in blocks; a batch grants far fewer than the margin. A recovery continues
// above the block, so a larger one would lift the tokens of a young log above the clock.
constexpr std::uint64_t kTokenMargin = 100'000;
constexpr std::uint64_t kTokenBlock = 1'000'000;
constexpr std::size_t kEntryBytesLeast = 4096;
constexpr std::size_t kCrowd = 8;          // clients that are worth a longer wait
constexpr std::size_t kLargeBatch = 1024;  // requests that are worth no wait for more
constexpr std::uint64_t kUniteEvery = 32;  // batches
// An outage says nothing about the usual time of a commit, so it counts only as this much.
constexpr Duration kCommitTimeMax = Millis(500);
// The cause in the epoch record, from which other nodes learn that a step-down has succeeded.
constexpr const char* kStepDown = "STEP_DOWN";

}  // namespace

void Member::Lead() {
  HF_CHECK(role_ == Role::kTakingOver && !leading_, "this node has just won the epoch");
  EngineOptions options = options_.engine;
  options.epoch = known_.epoch.epoch;
  options.entry_bytes_max = entry_bytes_max_;
  options.log_time = follower_.time();
  options.compresses = true;
  replayer_.reset();
  leading_.emplace(std::move(machine_), follower_.last(), options, now_);
  if (machine().index() == 0) {
    ConsiderRise(peers_ | std::views::values | std::ranges::to<std::vector>());
  } else if (machine().feature_level() < options_.feature_level_max) {
    beats_.next_at = BootTime{};  // The records that this node has may be out of date.
  }
  // The tail of the log may be what has told this node that the cluster is a region.
  leading_->stepping_down = leaving_ || LacksRegionSettings();
  BeginAppends(follower_.last_revision());
  trimmer_.BeginLeading(leading_->appender->guard());
  BecomeRole(Role::kLeading);
  for (EngineInput& input : std::exchange(pending_, {})) {
    Accept(std::move(input));
  }
  DriveLeader();
}

bool Member::HasOutdatedIdentities(const Proposal& proposal) {
  IdentityGate& gate = leading_->identity_gate;
  return proposal.identities_revision < gate.newest() && !Planted(Bug::kLeaderTrustsStandby) &&
         !gate.Admits(proposal.identities_revision, clock_.Now());
}

void Member::DriveLeader() {
  if (role_ != Role::kLeading || main_.step != Step::kNone) {
    return;
  }
  WakeAt(leading_->last_batch_at + options_.tick);
  if (leading_->engine.machine().last_token() + kTokenMargin > known_.floor.token_floor) {
    leading_->reserving = leading_->engine.machine().last_token() + kTokenBlock;
    Begin(Step::kReserve);
    return;
  }
  if (leading_->stepping_down && !leading_->engine.WantsBatch()) {
    Begin(Step::kHandOver);
    return;
  }
  if (ShouldSeal()) {
    rhythm_.first_queued_at = BootTime{};
    rhythm_.deferrable = leading_->engine.deferrable();
    leading_->batch.emplace(BatchInFlight{&leading_->engine.Seal(clock_), follower_});
    leading_->last_batch_at = now_;
    leading_->last_batch_bytes = 0;
    AppendNext();
  }
}

// Whoever was answered by the last batch usually asks again at once. To seal at the first of them
// would send a batch of one, and make all others wait for two commits; so a batch waits for them.
bool Member::ShouldSeal() {
  rhythm_.missing = 0;
  if (std::exchange(rhythm_.counts_queued, false)) {
    rhythm_.queued_when_answered = leading_->engine.queued();
  }
  if (leading_->engine.HasBacklog() || leading_->engine.RaisesLevelNext() ||
      now_ - leading_->last_batch_at >= options_.tick) {
    return true;
  }
  if (!leading_->engine.WantsBatch() && !leading_->engine.WantsReads()) {
    rhythm_.first_queued_at = BootTime{};
    return false;
  }
  const std::size_t queued = leading_->engine.queued();
  if (const BootTime due = leading_->last_batch_at + options_.deferred_interval;
      now_ < due && queued == leading_->engine.deferrable() && queued > 0 && queued < kLargeBatch &&
      !leading_->stepping_down) {
    WakeAt(due);
    return false;
  }
  if (rhythm_.first_queued_at == BootTime{}) {
    rhythm_.first_queued_at = now_;
  }
  const auto [requests, hold] = WorthWaitingFor();
  if (queued >= requests || now_ - rhythm_.first_queued_at >= hold) {
    return true;
  }
  WakeAt(rhythm_.first_queued_at + hold);
  rhythm_.missing = requests - queued;
  return false;
}

std::size_t Member::InputsWanted() const {
  if (role_ != Role::kLeading || refusing_) {
    return 1;
  }
  return main_.call != 0 ? std::numeric_limits<std::size_t>::max()
                         : std::max<std::size_t>(rhythm_.missing, 1);
}

// How many requests the next batch should have, and how long it waits for them.
//
// If almost nobody came while the last batch was on its way, all clients were in it, and all of
// them in the next one costs the fewest commits. Else there are several crowds that take turns,
// which one longer wait unites; or requests come evenly, which it does not change, so that it is
// tried rarely.
//
// Beyond some hundreds the commit costs little against the requests themselves: then what is there
// goes off while clients still read the last answers.
std::pair<std::size_t, Duration> Member::WorthWaitingFor() const {
  const bool in_one_batch = 8 * rhythm_.queued_when_answered <= rhythm_.last_answered;
  if (rhythm_.last_answered >= kCrowd && (in_one_batch || counters_.appends % kUniteEvery == 0)) {
    return {std::min(rhythm_.last_answered + rhythm_.queued_when_answered, kLargeBatch),
            std::min(2 * rhythm_.commit_time, options_.crowd_hold_max)};
  }
  return {std::min(rhythm_.last_answered, kLargeBatch),
          std::min(rhythm_.commit_time / 3, options_.hold_max)};
}

void Member::BeginAppends(etcd::Revision last_revision) {
  leading_->appender.emplace(layout_, known_.epoch_revision, follower_.last().index, last_revision);
}

void Member::AppendNext() {
  leading_->appender->Begin(leading_->batch->entry());
  Begin(Step::kAppend);
}

// etcd takes no entry of this size: the batch is given up, and the next ones go in smaller pieces.
void Member::SplitFiner(const Error& refusal) {
  const std::size_t size = leading_->batch->entry().payload.size();
  entry_bytes_max_ = std::max(size / 2, kEntryBytesLeast);
  log::Warning(
      "etcd rejects entries of this size, so larger batches will be split bytes={} error=\"{}\"",
      size, refusal.message);
  // A part of the batch is in the log, or an earlier send may be: members can have other limits.
  if (leading_->batch->next > 0 || main_.tries > 1) {
    Resign("etcd rejected an entry as too large");
    return;
  }
  leading_->engine.LimitEntries(entry_bytes_max_);
  leading_->engine.Failed(
      Error{ErrorCode::kUnavailable, refusal.message + "; nothing was done", {}, {}}, output_);
  leading_->batch.reset();
  BeginAppends(leading_->appender->last_revision());
  main_ = {};
}

void Member::OnAppend(const etcd::Answer& answer) {
  if (const auto* failure = std::get_if<etcd::Failure>(&answer);
      failure != nullptr && failure->certainty == etcd::Certainty::kTooLarge) {
    SplitFiner(failure->error);
    return;
  }
  const etcd::Appender::Verdict verdict = leading_->appender->OnAnswer(answer);
  switch (verdict) {
    case etcd::Appender::Verdict::kAgain:
      ++counters_.unknown_appends;
      Again();
      if (Planted(Bug::kRetriesWithNewBytes) && leading_->batch->next == 0) {
        leading_->engine.Failed(Error{ErrorCode::kUnavailable, "not done, as it seems", {}, {}},
                                output_);
        leading_->batch.reset();
        BeginAppends(leading_->appender->last_revision());
        main_ = {};
      }
      return;
    case etcd::Appender::Verdict::kDeposed:
      Resign("another node is the leader");
      return;
    case etcd::Appender::Verdict::kBroken:
      StopLog(leading_->appender->error().message);
      return;
    case etcd::Appender::Verdict::kCommitted:
      break;
  }
  etcd_monitor_.OnCommit(now_ - main_.began_at, now_);
  main_ = {};
  const journal::Entry& entry = leading_->batch->entry();
  follower_.Appended(entry);
  CountEntry(entry);
  ++counters_.appends;
  counters_.appended_bytes += entry.payload.size();
  leading_->last_batch_bytes += entry.payload.size();
  if (++leading_->batch->next < leading_->batch->entries->size()) {
    AppendNext();
    return;
  }
  leading_->batch.reset();
  rhythm_.commit_time +=
      (std::min(now_ - leading_->last_batch_at, kCommitTimeMax) - rhythm_.commit_time) / 8;
  leading_->engine.Committed();
  leading_->identity_gate.OnCommit(machine().identities_revision(), now_);
  traces_.Note({machine().index(), machine().trace()});
  host_.OnApplied(leading_->engine.last_batch(), leading_->engine.last_applied(),
                  leading_->engine.events());
  const std::size_t before = output_.replies.size();
  leading_->engine.Answer(output_);
  leading_->engine.AnswerSealedReads(now_, output_);
  const std::size_t answered = output_.replies.size() - before;
  rhythm_.last_answered = answered - std::min(answered, rhythm_.deferrable);
  rhythm_.counts_queued = true;  // Advance seals the next one, when it has all that came meanwhile
}

// The record has a guard of its own: a send whose outcome was unknown may be done much later, and
// must not lower it then.
void Member::OnReserve(const etcd::TxnResult& result) {
  const etcd::KeyValue* epoch = etcd::FirstOf(result, 0);
  const etcd::KeyValue* floor = etcd::FirstOf(result, 1);
  if (result.succeeded) {
    known_.floor.token_floor = leading_->reserving;
    known_.floor_revision = result.revision;
  } else if (epoch == nullptr || floor == nullptr) {
    StopLog(kRecordGone);
    return;
  } else if (epoch->mod_revision != known_.epoch_revision) {
    Resign("another node is the leader");
    return;
  } else if (!AdoptFloor(*floor)) {
    return;
  }
  DriveLeader();
}

// Nobody waits for ever: what is queued was not done, what is on its way may be. Also of a node
// that has won the epoch and cannot read the log.
void Member::RefuseIfSilent() {
  if (main_.step == Step::kNone) {
    return;
  }
  if (now_ - main_.began_at >= options_.refuse_after) {
    if (!std::exchange(refusing_, true)) {
      log::Error("etcd is not committing writes, so requests are refused since_ms={} error=\"{}\"",
                 ToMillis(now_ - main_.began_at), last_failure_);
    }
    if (leading_) {
      leading_->engine.GiveUp(output_);
      if (now_ - main_.began_at >= options_.refuse_waiters_after) {
        leading_->engine.GiveUpWaiters(output_);
      } else {
        WakeAt(main_.began_at + options_.refuse_waiters_after);
      }
    }
    RefusePending();
  } else {
    WakeAt(main_.began_at + options_.refuse_after);
  }
}

// The state goes back to what the log is known to have; the rest is read from there.
void Member::Resign(const char* why) {
  HF_CHECK(role_ == Role::kLeading && leading_, "only a leader resigns");
  log::Warning("this node is no longer the leader epoch={} reason=\"{}\"", known_.epoch.epoch, why);
  if (leading_->batch && !Planted(Bug::kForgetsFragments)) {
    follower_ = leading_->batch->before;
  }
  if (leading_->stepping_down) {
    takeover_pace_.not_before = now_ + options_.stand_back;
  }
  idle_stats_ = leading_->engine.Stats();
  machine_ = leading_->engine.Resign(output_);
  leading_.reset();
  trimmer_.EndLeading();
  refusing_ = false;
  main_ = {};
  if (side_.chore == Chore::kTrim) {
    side_ = {};  // its answer is of no more use
  }
  replayer_.emplace(*machine_);
  last_checked_ = false;
  BecomeRole(Role::kJoining);
  WakeAt(now_);
}

void Member::StepDown(StepDownFor how, const std::string& principal, const std::string& reason) {
  leaving_ = leaving_ || how == StepDownFor::kGood;
  if (leading_ && !std::exchange(leading_->stepping_down, true)) {
    leading_->hand_over = {how == StepDownFor::kGood ? "SHUTDOWN" : kStepDown, principal, reason};
  }
  now_ = clock_.Now();
  takeover_pace_.not_before = std::max(takeover_pace_.not_before, now_ + options_.stand_back);
  WakeAt(now_);
}

bool Member::EndedByStepDown(std::uint64_t epoch) const {
  const etcd::EpochRecord& record = known_.epoch;
  if (record.epoch == epoch) {
    return record.vacant && record.hand_over.name == kStepDown;
  }
  return std::any_of(record.changes.begin(), record.changes.end(), [epoch](const auto& change) {
    return change.epoch == epoch + 1 && change.cause.name == kStepDown;
  });
}

}  // namespace holdfast::engine
