#include "service/replication/member.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/log.h"
#include "service/core/domains/domains.h"

namespace holdfast::engine {
namespace {

constexpr Duration kBackoffMin = Millis(20);
constexpr Duration kBackoffMax = Millis(500);
// Of an append: when etcd commits again, the standbys must hear the leader before they suspect it.
constexpr Duration kAppendBackoffMax = Millis(100);
constexpr Duration kPingInterval = Millis(50);
constexpr std::int64_t kSlowBytesPerMillisecond = 2000;
constexpr Duration kStandbyLooks = Millis(25);
// A standby that was not run for this long knows nothing about the leader's silence.
constexpr Duration kOwnPause = Millis(250);
constexpr std::size_t kPendingMax = 65'536;
constexpr std::size_t kFailuresLogged = 32;
constexpr Duration kFailureLoggedFor = Seconds(600);

}  // namespace

Member::Member(MemberHost& host, Clock& clock, const MemberOptions& options,
               NodeDirectory::State start, const Id128& log_id, const LogMemory& memory)
    : host_(host),
      clock_(clock),
      options_(options),
      layout_(options.prefix),
      log_id_(log_id),
      now_(clock.Now()),
      advanced_at_(now_),
      machine_(std::move(start.machine)),
      follower_(layout_, {{start.header.index, start.header.epoch, start.header.entry_hash},
                          start.header.time}),
      snapshots_(options.name, options.snapshot_bytes, start.header),
      trimmer_(layout_, {options.log_bytes_max, options.call_timeout}),
      rollback_(memory, start.header, options.confirmed_entry),
      entry_bytes_max_(options.engine.entry_bytes_max),
      etcd_monitor_(options.store_quota_bytes, options.store_checks, now_),
      detector_(options.detector) {
  replayer_.emplace(*machine_);
}

Route Member::RouteOf() const {
  switch (role_) {
    case Role::kLeading:
      return refusing_ || leading_->stepping_down ? Route::kNowhere : Route::kHere;
    case Role::kTakingOver:
      return refusing_ ? Route::kNowhere : Route::kHere;
    case Role::kStandby:
      return known_.epoch.vacant || known_.epoch.node == options_.name ||
                     FindTooOldNode() != nullptr
                 ? Route::kNowhere
                 : Route::kLeader;
    case Role::kJoining:
    case Role::kFailed:
      break;
  }
  return Route::kNowhere;
}

// Such a leader would not renew in the global tier, so the region would lose its domains.
bool Member::LacksRegionSettings() const {
  return !options_.engine.regional && machine().domains().IsRegion();
}

std::string Member::ExplainRegionSettings() const {
  return fmt::format(
      "this node cannot become leader because its log belongs to region {} and it has no [global] "
      "settings: restart it with global.region and global.etcd",
      machine().domains().region());
}

void Member::Accept(EngineInput&& input) {
  if (role_ == Role::kLeading) {
    std::optional<Error> why = WhyNot(input);
    if (HasOutdatedIdentities(input.proposal)) {
      why = UnavailableError("this node has missed a change of the identities; nothing was done");
    }
    if (why.has_value()) {
      output_.replies.emplace_back(input.front, Reply{input.proposal.tag, std::move(*why), 0});
      return;
    }
    if (!leading_->engine.AnswerGlance(input, clock_, output_)) {
      leading_->engine.Accept(std::move(input), output_);
    }
    return;
  }
  HF_CHECK(role_ == Role::kTakingOver, "only a leader takes requests");
  if (pending_.size() < kPendingMax || input.kind != EngineInput::Kind::kPropose) {
    pending_.push_back(std::move(input));
    return;
  }
  output_.replies.emplace_back(
      input.front,
      Reply{input.proposal.tag,
            Error{ErrorCode::kOverloaded,
                  "this node is still taking over as leader, and its request queue is full",
                  {},
                  {}},
            0});
}

// What the log could take and the cluster should not.
std::optional<Error> Member::WhyNot(const EngineInput& input) const {
  const auto* command = std::get_if<core::Command>(&input.proposal.request);
  if (command == nullptr || input.kind != EngineInput::Kind::kPropose) {
    return std::nullopt;
  }
  if (etcd_monitor_.is_full() && core::TakesSpace(*command)) {
    return Error{
        ErrorCode::kOverloaded,
        fmt::format(
            "etcd is nearly full: new grants are refused above 90 % of its quota of {} bytes",
            etcd_monitor_.quota_bytes()),
        "etcd.quota_bytes",
        {}};
  }
  return std::nullopt;
}

void Member::OnAnswer(CallId id, const etcd::Answer& answer) {
  now_ = clock_.Now();
  if (const auto* result = std::get_if<etcd::TxnResult>(&answer);
      id == stop_.call && result != nullptr && !stop_.why.empty()) {
    OnStopLog(*result);
    return;
  }
  if (role_ == Role::kFailed || !CheckCluster(answer)) {
    return;
  }
  const bool is_earlier_result = std::holds_alternative<etcd::TxnResult>(answer) &&
                                 std::ranges::count(main_.earlier_sends, id) > 0;
  if (std::ranges::count(main_.pings, id) > 0) {
    OnPing(answer);
  } else if (id == main_.call || is_earlier_result) {
    main_.call = 0;
    OnStep(answer);
  } else if (id == side_.call) {
    side_.call = 0;
    OnChore(answer);
  }
}

bool Member::CheckCluster(const etcd::Answer& answer) {
  const auto* result = std::get_if<etcd::TxnResult>(&answer);
  if (result == nullptr || etcd_cluster_id_ == 0 || result->cluster_id == etcd_cluster_id_) {
    return true;
  }
  FailCorrupt(
      fmt::format("etcd has cluster id {:x}, but this log was created on {:x}, so etcd was "
                  "restored or replaced; if it contains the right log, run `holdfast recover`",
                  result->cluster_id, etcd_cluster_id_));
  return false;
}

void Member::OnNews(EtcdWatchId id, const etcd::WatchNews& news) {
  if (id != watch_ || role_ != Role::kStandby) {
    return;
  }
  now_ = clock_.Now();
  if (const auto* changes = std::get_if<etcd::WatchChanges>(&news); changes != nullptr) {
    if (CheckCluster(etcd::TxnResult{changes->cluster_id, changes->revision, true, {}})) {
      OnChanges(*changes);
    }
    return;
  }
  log::Info("the etcd watch ended; reading the log again error=\"{}\"",
            std::get<etcd::WatchEnd>(news).error.message);
  ListAgain();
}

void Member::Advance() {
  now_ = clock_.Now();
  if (now_ > next_wake_ + kOwnPause && now_ > advanced_at_ + kOwnPause) {
    detector_.Restart(now_);
  }
  advanced_at_ = now_;
  next_wake_ = now_ + Seconds(1);
  if (role_ == Role::kFailed) {
    if (!stop_.why.empty() && now_ >= stop_.again_at) {
      SendStopLog();
    }
    return;
  }
  if (main_.step != Step::kNone && main_.call == 0 && now_ >= main_.retry_at) {
    SendStep();
  }
  switch (role_) {
    case Role::kJoining:
      if (main_.step != Step::kNone || joining_.fetches_snapshot) {
        break;  // an answer or a snapshot goes on with it
      }
      if (now_ >= joining_.not_before) {
        Begin(Step::kReadRecords);
      } else {
        WakeAt(joining_.not_before);
      }
      break;
    case Role::kStandby:
      WakeAt(now_ + kStandbyLooks);
      rollback_.OnEndOfLog(follower_.last().index, follower_.time(), known_.epoch);
      if (NeedsConfirmation() && !std::exchange(confirmation_logged_, true)) {
        log::Error("{}", ExplainConfirmation());
      }
      if (main_.step == Step::kNone && !leaving_) {
        ConsiderTakeover();
      }
      break;
    case Role::kLeading:
      RefuseIfSilent();
      DriveLeader();
      PingIfSlow();
      break;
    case Role::kTakingOver:
      RefuseIfSilent();
      break;
    case Role::kFailed:
      break;
  }
  if (main_.step != Step::kNone && main_.call == 0) {
    WakeAt(main_.retry_at);
  }
  Upkeep();
  RememberLog();
}

void Member::RememberLog() {
  if (role_ != Role::kJoining && role_ != Role::kFailed &&
      rollback_.Record({log_id_, NewestRevision(), follower_.last(), machine().last_token()})) {
    host_.Remember(rollback_.memory());
  }
}

void Member::ConsiderTakeover() {
  if (LacksRegionSettings()) {
    if (!std::exchange(region_settings_logged_, true)) {
      log::Error("{}", ExplainRegionSettings());
    }
    return;
  }
  if (FindTooOldNode() != nullptr) {
    if (!std::exchange(too_old_node_logged_, true)) {
      log::Error("{}", ExplainTooOldNode());
    }
    return;
  }
  const bool silent = known_.epoch.vacant || detector_.Suspects(now_);
  const bool too_early = now_ < takeover_pace_.not_before || !rollback_.MayTakeOver();
  counters_.takeovers_held_back += silent && too_early && !takeover_pace_.held_back ? 1 : 0;
  takeover_pace_.held_back = silent && too_early;
  if ((!silent && silence_.repetitions_left == 0) || too_early) {
    return;
  }
  if (known_.epoch.vacant) {
    TakeOver();
  } else {
    Begin(Step::kProbe);
  }
}

// The main lane: one step at a time, sent again until it is answered. What is sent is made from
// what this node knows, so sending again is always right; appends and takeovers keep their bytes.
void Member::Begin(Step step) {
  main_ = {.step = step, .began_at = now_};
  SendStep();
}

void Member::SendStep() {
  main_.call = next_call_++;
  if (main_.step == Step::kAppend) {
    main_.pings.clear();
    main_.ping_at = now_ + TimeToFirstPing();
    ++main_.tries;
    host_.Send(main_.call, TxnOf(main_.step), options_.append_timeout_max);
    return;
  }
  list_limit_.sent = list_limit_.next;
  // Every fourth try gets twice the time of the one four before it, for an etcd that is slow; the
  // others are quick, for a message that was lost, and because a member that has no leader sits on
  // what it is sent until the time is over. Each probe is a step of its own.
  const int failed_probes = silence_.repetitions_left > 0 ? 0 : silence_.failed_probes;
  const int tries = main_.step == Step::kProbe ? failed_probes : main_.tries++;
  const int doublings = main_.step == Step::kProbe ? (tries + 1) / 2
                        : tries % 2 == 0           ? 0
                                                   : (tries + 3) / 4;
  host_.Send(main_.call, TxnOf(main_.step),
             std::min(options_.append_timeout * (1 << std::min(doublings, 10)),
                      options_.append_timeout_max));
}

// The limit counts entries, what matters are bytes: of small ones more are asked for, so that a
// node far behind does not wait for a round trip with each 64 of them.
void Member::PlanNextList(const std::vector<etcd::KeyValue>& slots) {
  constexpr std::int64_t kSmallMax = 4 * ListLimit::kUsual;
  constexpr std::size_t kBytes = std::size_t{1} << 20U;
  std::size_t bytes = 0;
  for (const etcd::KeyValue& slot : slots) {
    bytes += slot.value.size();
  }
  const bool more = std::ssize(slots) == list_limit_.sent;
  list_limit_.next = more && bytes < kBytes ? std::min(2 * list_limit_.sent, kSmallMax)
                     : more                 ? std::min(list_limit_.sent, ListLimit::kUsual)
                                            : ListLimit::kUsual;
}

void Member::Again() {
  main_.backoff = std::clamp(main_.backoff * 2, kBackoffMin,
                             main_.step == Step::kAppend ? kAppendBackoffMax : kBackoffMax);
  main_.retry_at = now_ + main_.backoff;
}

// An append without a response may be slow, or lost: until an etcd member notices that its leader
// is dead, it forwards appends to that leader. To send a slow one again would only add to the load
// of etcd, so it keeps waiting. Small transactions through etcd's log tell the two cases apart.
//
// Every other ping has a short timeout, whose end moves the calls away from a silent endpoint. The
// others get as long as the append has waited, because etcd may be slow and have lost it too.
void Member::PingIfSlow() {
  if (main_.step != Step::kAppend || main_.call == 0) {
    return;
  }
  if (now_ >= main_.ping_at) {
    main_.ping_at = now_ + (refusing_ ? kAppendBackoffMax : kPingInterval);
    const Duration timeout = main_.pings.size() % 2 == 0 ? Duration::zero() : now_ - main_.began_at;
    main_.pings.push_back(next_call_++);
    host_.Send(main_.pings.back(), ThroughLog({}),
               std::clamp(timeout, options_.append_timeout, options_.append_timeout_max));
  }
  WakeAt(main_.ping_at);
}

// A ping can overtake a large entry on a slow network, and would then cause a needless copy of it.
// So a larger entry gets more time, and each copy twice as much as the one before.
Duration Member::TimeToFirstPing() const {
  const auto bytes = static_cast<std::int64_t>(leading_->batch->entry().payload.size());
  const Duration usual =
      std::max({kPingInterval, 4 * rhythm_.commit_time, Millis(bytes / kSlowBytesPerMillisecond)});
  return std::min(usual * (1 << std::min<std::size_t>(main_.earlier_sends.size(), 10)),
                  options_.call_timeout);
}

// etcd applies its log in order, so the append is probably lost if a later ping has a response.
void Member::OnPing(const etcd::Answer& answer) {
  if (const auto* failure = std::get_if<etcd::Failure>(&answer); failure != nullptr) {
    NoteFailure(failure->error);
  } else if (main_.call != 0) {
    ++counters_.unknown_appends;
    main_.earlier_sends.push_back(main_.call);
    SendStep();
  }
}

void Member::OnStep(const etcd::Answer& answer) {
  ExcuseLeader(std::holds_alternative<etcd::TxnResult>(answer));
  if (const auto* result = std::get_if<etcd::TxnResult>(&answer); result != nullptr) {
    last_failure_.clear();
    if (std::exchange(refusing_, false)) {
      log::Info("etcd is committing writes again after_ms={}", ToMillis(now_ - main_.began_at));
    }
    if (!CheckRevision(result->revision, seen_revision_, TxnWrites(main_.step))) {
      return;
    }
    if (result->revision < seen_revision_) {
      Again();
      return;
    }
    seen_revision_ = result->revision;
  } else {
    const auto& failure = std::get<etcd::Failure>(answer);
    NoteFailure(failure.error);
    if (failure.certainty == etcd::Certainty::kFatal) {
      Fail(failure.error);
      return;
    }
    if (main_.step == Step::kList || main_.step == Step::kTail) {
      // Perhaps it was too much for the time.
      list_limit_.next = std::max<std::int64_t>(list_limit_.next / 2, 1);
    }
  }
  switch (main_.step) {
    case Step::kProbe:
      OnProbe(answer);
      return;
    case Step::kTakeover:
      OnTakeover(answer);
      return;
    case Step::kAppend:
      OnAppend(answer);
      return;
    case Step::kNone:
    case Step::kReadRecords:
    case Step::kBootstrap:
    case Step::kList:
    case Step::kTail:
    case Step::kReserve:
    case Step::kHandOver:
      break;
  }
  if (std::holds_alternative<etcd::Failure>(answer)) {
    Again();
    return;
  }
  OnResult(std::exchange(main_, {}).step, std::get<etcd::TxnResult>(answer));
}

// The first of each kind is logged, again after a while: a login that is refused looks like a slow
// etcd otherwise. That time was over says less than what was said before.
void Member::NoteFailure(const Error& error) {
  if (error.code != ErrorCode::kDeadlineExceeded || last_failure_.empty()) {
    last_failure_ = error.message;
  }
  std::erase_if(failures_logged_,
                [&](const auto& logged) { return now_ - logged.second >= kFailureLoggedFor; });
  if (failures_logged_.size() < kFailuresLogged &&
      failures_logged_.emplace(error.message, now_).second) {
    log::Warning("an etcd request failed error=\"{}\"", error.message);
  }
}

// A read may be old: etcd below 3.4.42 can answer from an old state after a pause (its issue
// 20418). A transaction that could write goes through etcd's log: nothing that it saw can be
// undone, unless somebody has put older files in etcd's place.
bool Member::CheckRevision(etcd::Revision got, etcd::Revision seen, bool writes) {
  if (got >= seen || !writes) {
    return true;
  }
  StopLog(fmt::format("etcd went back from revision {} to {}: older files are in its place", seen,
                      got));
  return false;
}

bool Member::TxnWrites(Step step) {
  switch (step) {
    case Step::kReadRecords:
    case Step::kBootstrap:
    case Step::kProbe:
    case Step::kTakeover:
    case Step::kReserve:
    case Step::kAppend:
    case Step::kHandOver:
      return true;
    case Step::kNone:
    case Step::kList:
    case Step::kTail:
      break;
  }
  return false;
}

void Member::OnResult(Step step, const etcd::TxnResult& result) {
  switch (step) {
    case Step::kReadRecords:
      OnRecords(result);
      return;
    case Step::kBootstrap:
      return;  // somebody has done it: the records are read again
    case Step::kList:
      OnList(result);
      return;
    case Step::kTail:
      OnTail(result);
      return;
    case Step::kReserve:
      OnReserve(result);
      return;
    case Step::kHandOver:
      Resign("this node is handing over leadership");
      return;
    case Step::kNone:
    case Step::kProbe:
    case Step::kTakeover:
    case Step::kAppend:
      break;
  }
  HF_CHECK(false, "an answer without a step");
}

// What only the role before has needed ends here; Resign ends a leadership.
void Member::BecomeRole(Role role) {
  if (role_ == role) {
    return;
  }
  if (role_ == Role::kStandby) {
    EndWatch();
  }
  if (role_ == Role::kTakingOver && role != Role::kLeading) {
    RefusePending();
  }
  log::Info("role={} epoch={} index={}", RoleName(role), known_.epoch.epoch,
            follower_.last().index);
  role_ = role;
  host_.OnRole(role);
}

void Member::EndWatch() {
  if (std::exchange(watch_, 0) != 0) {
    host_.StopWatch();
  }
}

void Member::RefusePending() {
  for (const EngineInput& input : std::exchange(pending_, {})) {
    if (input.kind == EngineInput::Kind::kPropose) {
      output_.replies.emplace_back(
          input.front,
          Reply{
              input.proposal.tag,
              Error{
                  ErrorCode::kUnavailable, "this node is not the leader; nothing was done", {}, {}},
              0});
    }
  }
}

void Member::Fail(Error error) {
  if (role_ == Role::kLeading) {
    Resign("this node has failed");
  }
  error_ = std::move(error);
  log::Error("this node has failed and refuses all requests error=\"{}\"", error_.message);
  main_ = {};
  BecomeRole(Role::kFailed);
}

void Member::FailCorrupt(std::string what) {
  Fail(Error{ErrorCode::kCorrupt, std::move(what), {}, {}});
}

bool Member::StopLogUnless(const Status& checked) {
  if (!checked.ok()) {
    StopLog(checked.error().message);
  }
  return checked.ok();
}

// Other nodes may not have noticed, and would grant tokens a second time, so no node may continue
// this log. This marks the cluster record as stopped, and a new epoch deposes the leader.
void Member::StopLog(std::string why) {
  stop_ = {.why = options_.name + ": " + why};
  FailCorrupt(std::move(why));
  SendStopLog();
}

void Member::SendStopLog() {
  stop_.call = next_call_++;
  stop_.again_at = now_ + options_.call_timeout;
  etcd::Txn txn;
  // The guard protects a log that somebody has started meanwhile. If the whole log was deleted, a
  // new node must not start one.
  txn.guards = {{layout_.Cluster(), etcd::Guard::Of::kModified, known_.cluster_revision}};
  txn.otherwise = {etcd::Get{layout_.Cluster(), {}}};
  txn.then = {
      etcd::Put{layout_.Cluster(),
                etcd::EncodeRecord(etcd::ClusterRecord{etcd::kStoppedLog, log_id_, etcd_cluster_id_,
                                                       stop_.why, rollback_.memory().token})},
      etcd::Put{layout_.Epoch(), etcd::EncodeRecord(etcd::EpochRecord{
                                     known_.epoch.epoch + 1, options_.name, options_.address,
                                     clock_.NewId(), false, etcd::kNoSpareEntries})}};
  host_.Send(stop_.call, txn, options_.call_timeout);
}

void Member::OnStopLog(const etcd::TxnResult& result) {
  const bool gone = !result.succeeded && etcd::FirstOf(result, 0) == nullptr;
  if (gone && std::exchange(known_.cluster_revision, 0) != 0) {
    SendStopLog();
    return;
  }
  stop_ = {};
}

}  // namespace holdfast::engine
