// Member as a standby: joining the log, following it, and taking it over.
#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/id.h"
#include "common/base/log.h"
#include "service/replication/member.h"

namespace holdfast::engine {
namespace {

// A call that took longer shows that etcd was slow, not that the leader is gone.
constexpr Duration kPromptMax = Millis(250);
// Between two takeovers that this node sees. It doubles with each that was not a hand-over, beyond
// two in ten seconds, so that bad links do not make nodes depose each other for ever.
constexpr Duration kGapMin = Millis(250);
constexpr Duration kGapMax = Seconds(8);
constexpr Duration kGapWindow = Seconds(10);
constexpr std::size_t kFreeTakeovers = 2;
constexpr Duration kFetchAgain = Millis(500);
// An etcd that always takes longer must not keep a dead leader in office.
constexpr int kSlowAnswersMax = 3;
// When a machine dies with its etcd member, a watch on that member may have missed the last entry.
// Finding it restarts the detector, so that should happen as soon as another member responds.
constexpr int kProbeRepetitions = 4;

}  // namespace

etcd::Txn Member::TxnOf(Step step) const {
  etcd::Txn txn;
  const std::string next = layout_.Slot(follower_.last().index + 1);
  const std::string end = etcd::PrefixEnd(layout_.Slots());
  switch (step) {
    case Step::kReadRecords:
      return ThroughLog({etcd::Get{layout_.Cluster(), {}}, etcd::Get{layout_.Epoch(), {}},
                         etcd::Get{layout_.Trim(), {}},
                         etcd::Get{layout_.Nodes(), etcd::PrefixEnd(layout_.Nodes())},
                         etcd::Get{layout_.Floor(), {}}});
    case Step::kBootstrap:
      txn.guards = {{layout_.Cluster(), etcd::Guard::Of::kCreated, 0}};
      txn.then = {etcd::Put{layout_.Cluster(), etcd::EncodeRecord(etcd::ClusterRecord{
                                                   1, clock_.NewId(), etcd_cluster_id_, {}, 0})},
                  etcd::Put{layout_.Epoch(), etcd::EncodeRecord(etcd::EpochRecord{
                                                 0, {}, {}, {}, true, etcd::kNoSpareEntries})},
                  etcd::Put{layout_.Trim(), etcd::EncodeRecord(etcd::TrimRecord{})},
                  etcd::Put{layout_.Floor(), etcd::EncodeRecord(etcd::FloorRecord{})}};
      break;
    case Step::kList:
    case Step::kTail:
      txn.then = {etcd::Get{layout_.Epoch(), {}},
                  etcd::Get{layout_.Trim(), {}},
                  etcd::Get{layout_.Floor(), {}},
                  etcd::Get{layout_.Slot(follower_.last().index), {}},
                  etcd::Get{next, end, list_limit_.next},
                  etcd::Get{layout_.Cluster(), {}}};
      if (step == Step::kList &&
          (!last_checked_ || follower_.last().index < rollback_.memory().last.index)) {
        return ThroughLog(std::move(txn.then));
      }
      break;
    case Step::kProbe:
      txn.then = {etcd::Put{layout_.Node(options_.name), etcd::EncodeRecord(MyRecord())},
                  etcd::Get{layout_.Epoch(), {}}, etcd::Get{next, end, 1, true}};
      break;
    case Step::kTakeover:
      return bid_->takeover.txn();
    case Step::kAppend:
      return leading_->appender->txn();
    case Step::kReserve:
      txn.guards = {leading_->appender->guard(),
                    {layout_.Floor(), etcd::Guard::Of::kModified, known_.floor_revision}};
      txn.then = {
          etcd::Put{layout_.Floor(), etcd::EncodeRecord(etcd::FloorRecord{leading_->reserving})}};
      txn.otherwise = {etcd::Get{layout_.Epoch(), {}}, etcd::Get{layout_.Floor(), {}}};
      break;
    case Step::kHandOver: {
      etcd::EpochRecord vacant = known_.epoch;
      vacant.vacant = true;
      vacant.hand_over = leading_->hand_over;
      txn.guards = {leading_->appender->guard()};
      txn.then = {etcd::Put{layout_.Epoch(), etcd::EncodeRecord(vacant)}};
      break;
    }
    case Step::kNone:
      break;
  }
  return txn;
}

// Reads that may convict etcd of having lost something must not be answered from an old state: one
// that could write goes through etcd's log (see CheckRevision). Its guard never holds.
etcd::Txn Member::ThroughLog(std::vector<etcd::Operation> reads) const {
  etcd::Txn txn;
  txn.guards = {{layout_.Cluster(), etcd::Guard::Of::kCreated, -1}};
  txn.then = {etcd::Put{layout_.Node(options_.name), {}}};
  txn.otherwise = std::move(reads);
  return txn;
}

void Member::OnRecords(const etcd::TxnResult& result) {
  const etcd::KeyValue* cluster = etcd::FirstOf(result, 0);
  if (cluster == nullptr) {
    if (follower_.last().index > 0 || !IsZero(log_id_) || !IsZero(rollback_.memory().log_id)) {
      known_.cluster_revision = 0;
      StopLog("the log that this node has followed is gone from etcd");
      return;
    }
    if (const Status allowed = options_.check_new_log ? options_.check_new_log() : Status();
        !allowed.ok()) {
      Fail(allowed.error());
      return;
    }
    etcd_cluster_id_ = result.cluster_id;
    Begin(Step::kBootstrap);
    return;
  }
  const Result<etcd::ClusterRecord> record = etcd::DecodeRecord<etcd::ClusterRecord>(*cluster);
  if (!record.ok()) {
    Fail(record.error());
    return;
  }
  if (record->format == etcd::kStoppedLog) {
    FailCorrupt("the log was stopped by node " + record->stopped);
    return;
  }
  if (record->format != etcd::ClusterRecord{}.format) {
    Fail(Error{ErrorCode::kUnsupported,
               fmt::format("the log in etcd has format {}, but this build supports only {}",
                           record->format, etcd::ClusterRecord{}.format),
               {},
               {}});
    return;
  }
  if (!IsZero(log_id_) && log_id_ != record->log_id) {
    FailCorrupt("this node's data directory belongs to a different log than the one in etcd");
    return;
  }
  known_.cluster_revision = cluster->mod_revision;
  log_id_ = record->log_id;
  etcd_cluster_id_ = record->etcd_cluster_id;
  if (!CheckCluster(result) || !StopLogUnless(rollback_.CheckRevision(log_id_, result.revision))) {
    return;
  }
  for (const etcd::KeyValue& pair : result.gets[3]) {
    NotePeer(pair);
  }
  const etcd::KeyValue* epoch = etcd::FirstOf(result, 1);
  const etcd::KeyValue* trim = etcd::FirstOf(result, 2);
  if (epoch == nullptr || trim == nullptr) {
    StopLog(kRecordGone);
    return;
  }
  if (AdoptEpoch(*epoch) && AdoptTrim(*trim)) {
    if (trimmer_.first_index() > follower_.last().index + 1) {
      NeedSnapshot();
    } else {
      Begin(Step::kList);
    }
  }
}

void Member::NeedSnapshot() {
  BecomeRole(Role::kJoining);
  joining_ = {.fetches_snapshot = true};
  std::vector<std::string> addresses;
  for (const auto& [name, peer] : peers_) {
    if (name != options_.name && peer.record.IsWholeCopy(trimmer_.first_index())) {
      addresses.push_back(peer.record.address);
    }
  }
  log::Info(
      "the log was trimmed past this node's position; fetching a snapshot index={} first_index={}",
      follower_.last().index, trimmer_.first_index());
  host_.FetchSnapshot(trimmer_.first_index() - 1, addresses);
}

void Member::OnSnapshotInstalled(const journal::SnapshotHeader& header,
                                 std::unique_ptr<core::Machine> machine) {
  if (!joining_.fetches_snapshot) {
    return;
  }
  joining_ = {};
  machine_ = std::move(machine);
  replayer_.emplace(*machine_);
  follower_ =
      etcd::Follower(layout_, {{header.index, header.epoch, header.entry_hash}, header.time});
  last_checked_ = false;
  snapshots_.OnInstalled(header);
  beats_.next_at = BootTime{};  // Until the next beat, this node counts as behind.
  CheckFeatureLevel();
}

void Member::OnSnapshotFailed() {
  joining_ = {.not_before = clock_.Now() + kFetchAgain};
}

bool Member::AdoptEpoch(const etcd::KeyValue& pair) {
  if (pair.mod_revision <= known_.epoch_revision) {
    return true;
  }
  Result<etcd::EpochRecord> record = etcd::DecodeRecord<etcd::EpochRecord>(pair);
  if (!record.ok()) {
    Fail(record.error());
    return false;
  }
  const bool met_just_now = known_.epoch_revision == 0;
  if (record->epoch != known_.epoch.epoch && !met_just_now) {
    NoteTakeover();
  }
  known_.epoch = std::move(*record);
  known_.epoch_revision = pair.mod_revision;
  detector_.Restart(now_);
  return true;
}

// The epoch has changed.
void Member::NoteTakeover() {
  if (!known_.epoch.vacant) {
    takeover_pace_.seen.push_back(now_);
  }
  while (!takeover_pace_.seen.empty() && now_ - takeover_pace_.seen.front() > kGapWindow) {
    takeover_pace_.seen.pop_front();
  }
  Duration gap = kGapMin;
  for (std::size_t i = kFreeTakeovers; i < takeover_pace_.seen.size(); ++i) {
    gap = std::min(gap * 2, kGapMax);
  }
  takeover_pace_.not_before = std::max(takeover_pace_.not_before, now_ + gap);
}

bool Member::AdoptTrim(const etcd::KeyValue& pair) {
  const Status adopted = trimmer_.Adopt(pair, follower_.last().index);
  if (!adopted.ok()) {
    Fail(adopted.error());
  }
  return adopted.ok();
}

bool Member::AdoptFloor(const etcd::KeyValue& pair) {
  const Result<etcd::FloorRecord> record = etcd::DecodeRecord<etcd::FloorRecord>(pair);
  if (!record.ok()) {
    Fail(record.error());
    return false;
  }
  if (pair.mod_revision > known_.floor_revision) {
    known_.floor = *record;
    known_.floor_revision = pair.mod_revision;
  }
  return true;
}

// Once after each join: the entry that this node ends with must be the log's entry there.
bool Member::CheckLast(const std::vector<etcd::KeyValue>& found) {
  if (last_checked_ || follower_.last().index == 0) {
    return true;
  }
  if (found.empty()) {
    if (follower_.last().index >= trimmer_.first_index()) {
      StopLog(fmt::format("this node has entry {}, etcd does not: its log went back",
                          follower_.last().index));
      return false;
    }
  } else if (!follower_.Confirm(found.front())) {
    StopLog(follower_.error().message);
    return false;
  }
  last_checked_ = true;
  return true;
}

// False if the step cannot go on: the node has failed, or needs a snapshot.
bool Member::TakeSlots(const std::vector<etcd::KeyValue>& slots) {
  journal::Entry entry;
  for (const etcd::KeyValue& slot : slots) {
    switch (follower_.Take(slot, entry)) {
      case etcd::Follower::Verdict::kNext:
        if (!Apply(entry)) {
          return false;
        }
        break;
      case etcd::Follower::Verdict::kKnown:
        break;
      case etcd::Follower::Verdict::kGap:
        if (follower_.last().index + 1 >= trimmer_.first_index()) {
          FailCorrupt(fmt::format("entry {} is missing from etcd", follower_.last().index + 1));
        } else {
          NeedSnapshot();
        }
        return false;
      case etcd::Follower::Verdict::kBroken:
        Fail(follower_.error());
        return false;
    }
  }
  return true;
}

bool Member::Apply(const journal::Entry& entry) {
  if (Status fed = replayer_->Feed(entry); !fed.ok()) {
    Fail(fed.error().WithContext(fmt::format("entry {}", entry.index)));
    return false;
  }
  if (!StopLogUnless(rollback_.CheckEntry(follower_.last(), follower_.time()))) {
    return false;
  }
  CountEntry(entry);
  if (replayer_->completed()) {
    ++idle_stats_.batches;
    idle_stats_.commands += replayer_->last_batch().commands.size();
    idle_stats_.index = machine_->index();
    idle_stats_.epoch = machine_->epoch();
    traces_.Note({machine_->index(), machine_->trace()});
    host_.OnApplied(replayer_->last_batch(), replayer_->last_applied(), replayer_->events());
    return CheckFeatureLevel();
  }
  return true;
}

// Somebody may have stopped it, or begun another one: then the records are read again.
bool Member::IsStillTheLog(const etcd::TxnResult& result) {
  const etcd::KeyValue* cluster = etcd::FirstOf(result, 5);
  if (cluster != nullptr && cluster->mod_revision == known_.cluster_revision) {
    return true;
  }
  BecomeRole(Role::kJoining);
  return false;
}

void Member::OnList(const etcd::TxnResult& result) {
  const etcd::KeyValue* epoch = etcd::FirstOf(result, 0);
  const etcd::KeyValue* trim = etcd::FirstOf(result, 1);
  if (epoch == nullptr || trim == nullptr || result.gets.size() < 6) {
    StopLog(kRecordGone);
    return;
  }
  if (!IsStillTheLog(result)) {
    return;
  }
  if (!AdoptEpoch(*epoch) || !AdoptTrim(*trim) || !CheckLast(result.gets[3]) ||
      !TakeSlots(result.gets[4])) {
    return;
  }
  PlanNextList(result.gets[4]);
  if (std::ssize(result.gets[4]) == list_limit_.sent) {
    Begin(Step::kList);
    return;
  }
  if (!StopLogUnless(rollback_.CheckEnd(follower_.last().index, machine_->last_token()))) {
    return;
  }
  watch_ = next_watch_++;
  host_.Watch(watch_, result.revision + 1);
  if (role_ != Role::kStandby) {
    detector_.Restart(now_);
    silence_.heard_at = now_;
    BecomeRole(Role::kStandby);
  } else if (!result.gets[4].empty()) {
    Heard();
  }
}

// The order of etcd's revisions is the order of the log, but nothing here depends on it.
void Member::OnChanges(const etcd::WatchChanges& changes) {
  journal::Entry entry;
  for (const etcd::Change& change : changes.changes) {
    const std::string& key = change.pair.key;
    if (change.deleted || role_ != Role::kStandby) {
      continue;
    }
    // Somebody may have stopped the log, or the member of this watch may be damaged.
    const bool is_record = key == layout_.Epoch() || key == layout_.Trim();
    if (key == layout_.Cluster() || (is_record && !etcd::Unseal(change.pair).ok())) {
      ListAgain();
      return;
    }
    if (key == layout_.Epoch()) {
      if (!AdoptEpoch(change.pair)) {
        return;
      }
    } else if (key == layout_.Trim()) {
      if (!AdoptTrim(change.pair)) {
        return;
      }
    } else if (key.starts_with(layout_.Slots())) {
      const etcd::Follower::Verdict verdict = follower_.Take(change.pair, entry);
      if (verdict == etcd::Follower::Verdict::kNext) {
        if (!Apply(entry)) {
          return;
        }
        Heard();
        if (entry.epoch > known_.epoch.epoch) {
          ListAgain();  // the watch has left out the record of its leader
          return;
        }
      } else if (verdict != etcd::Follower::Verdict::kKnown) {
        ListAgain();  // which tells a fault of the watch from one of the log
        return;
      }
    }
  }
}

void Member::Heard() {
  rollback_.OnLeaderHeard();
  silence_ = {.heard_at = now_};
  detector_.Heard(now_);
}

// While etcd did not answer this node, it did not commit for the leader either: the silence says
// nothing.
void Member::ExcuseLeader(bool answered) {
  const bool slow = now_ - main_.began_at > kPromptMax + 2 * options_.round_trip;
  if (!answered || (slow && ++silence_.slow_answers < kSlowAnswersMax)) {
    detector_.Restart(now_);
  }
}

void Member::ListAgain() {
  ++counters_.relists;
  last_checked_ = false;  // etcd may have gone back meanwhile
  EndWatch();
  // What the main lane is at, a probe or a takeover, must not be lost.
  if (main_.step == Step::kNone || main_.step == Step::kProbe) {
    Begin(Step::kList);
  }
}

void Member::OnProbe(const etcd::Answer& answer) {
  main_ = {};
  if (role_ != Role::kStandby) {
    return;
  }
  const auto* result = std::get_if<etcd::TxnResult>(&answer);
  if (result == nullptr) {
    if (silence_.repetitions_left > 0) {
      --silence_.repetitions_left;
    } else if (++silence_.failed_probes == 1) {
      silence_.repetitions_left = kProbeRepetitions;
    }
    return;
  }
  silence_.repetitions_left = 0;
  const etcd::KeyValue* epoch = etcd::FirstOf(*result, 1);
  if (epoch == nullptr) {
    StopLog(kRecordGone);
  } else if (epoch->mod_revision != known_.epoch_revision || etcd::FirstOf(*result, 2) != nullptr) {
    ListAgain();  // the watch is silent, not the leader
  } else if (detector_.Suspects(now_)) {
    log::Warning(
        "the leader has stopped writing; this node is taking over leader={} phi={:.1f} index={}",
        known_.epoch.node, detector_.Phi(now_), follower_.last().index);
    TakeOver();
  }
}

void Member::TakeOver() {
  HF_CHECK(role_ == Role::kStandby, "only a node that has read the log takes it over");
  const etcd::EpochRecord mine{
      .epoch = known_.epoch.epoch + 1,
      .node = options_.name,
      .address = options_.address,
      .attempt = clock_.NewId(),
      .spare_entries = rollback_.SpareEntriesAfter(known_.epoch),
      .changes = etcd::ChangesAfterTakeover(known_.epoch, options_.name, clock_.Wall())};
  bid_.emplace(Bid{mine, etcd::Takeover(layout_, mine, known_.epoch_revision)});
  Begin(Step::kTakeover);
}

void Member::OnTakeover(const etcd::Answer& answer) {
  switch (bid_->takeover.OnAnswer(answer)) {
    case etcd::Takeover::Verdict::kWon:
      break;
    case etcd::Takeover::Verdict::kAgain:
      Again();
      return;
    case etcd::Takeover::Verdict::kLost:
      bid_.reset();
      main_ = {};
      ListAgain();
      return;
    case etcd::Takeover::Verdict::kBroken:
      Fail(bid_->takeover.error());
      return;
  }
  NoteTakeover();
  known_.epoch = bid_->mine;
  known_.epoch_revision = bid_->takeover.epoch_revision();
  bid_.reset();
  ++counters_.takeovers;
  BecomeRole(Role::kTakingOver);
  Begin(Step::kTail);
}

// The tail cannot grow any more: every append that comes now carries an older epoch.
void Member::OnTail(const etcd::TxnResult& result) {
  const etcd::KeyValue* epoch = etcd::FirstOf(result, 0);
  const etcd::KeyValue* trim = etcd::FirstOf(result, 1);
  const etcd::KeyValue* floor = etcd::FirstOf(result, 2);
  if (epoch == nullptr || trim == nullptr || floor == nullptr || result.gets.size() < 6) {
    StopLog(kRecordGone);
    return;
  }
  if (!IsStillTheLog(result)) {
    return;
  }
  if (epoch->mod_revision != known_.epoch_revision) {
    BecomeRole(Role::kJoining);  // deposed already
    return;
  }
  if (!AdoptTrim(*trim) || !AdoptFloor(*floor) || !TakeSlots(result.gets[4])) {
    return;
  }
  PlanNextList(result.gets[4]);
  if (std::ssize(result.gets[4]) == list_limit_.sent) {
    Begin(Step::kTail);
    return;
  }
  if (StopLogUnless(rollback_.CheckEnd(follower_.last().index, machine_->last_token()))) {
    Lead();
  }
}

}  // namespace holdfast::engine
