// What a Member does beside the log: it writes its node record, and connects its snapshots, trims
// and health checks to the host. These calls have their own lane, so that no append waits for them
// here.
#include <algorithm>
#include <set>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "service/replication/member.h"

namespace holdfast::engine {
namespace {

// Health checks come sooner while the log is unknown, and while a takeover waits for one.
constexpr Duration kCheckAgain = Seconds(1);
constexpr Duration kCompareAgain = Millis(250);

}  // namespace

etcd::NodeRecord Member::MyRecord() const {
  etcd::NodeRecord record;
  record.address = options_.address;
  record.zone = options_.zone;
  record.applied =
      role_ == Role::kLeading ? leading_->engine.machine().index() : follower_.last().index;
  record.snapshot_index = snapshots_.last().index;
  record.snapshot_hash = snapshots_.last().entry_hash;
  record.beat = beats_.count;
  record.incarnation = options_.incarnation;
  record.feature_level_max = options_.feature_level_max;
  record.client_address = options_.client_address;
  record.state_index = machine().index();
  record.state_trace = machine().trace();
  record.damaged_members = etcd_monitor_.damaged_members();
  record.damaged_snapshots = snapshots_.DamagedSnapshots(now_);
  record.file_identities = options_.file_identities ? options_.file_identities() : Id128{};
  record.identities_revision = machine().identities_revision();
  record.alarms = options_.alarms ? options_.alarms() : record.alarms;
  record.upgrade_backup = StateOf(options_.upgrade_backup);
  return record;
}

void Member::Upkeep() {
  if (role_ == Role::kFailed) {
    return;
  }
  ConsiderHealthCheck();  // also before it has read the log: why can it not?
  if (IsZero(log_id_)) {
    return;
  }
  ConsiderSnapshot();
  if (side_.chore == Chore::kNone && now_ >= beats_.next_at) {
    Beat();
  }
  if (side_.chore == Chore::kNone) {
    SendChore(Chore::kCheckCompaction, etcd_monitor_.TakeCompactionRead(layout_));
  }
  if (side_.chore == Chore::kNone) {
    SendChore(Chore::kTrim, trimmer_.TakeDeletion(now_));
  }
  if (side_.chore == Chore::kNone) {
    WakeAt(std::min(beats_.next_at, trimmer_.NextWake()));
  }
}

void Member::Beat() {
  beats_.next_at = now_ + options_.beat;
  ++beats_.count;
  beats_.first_index = trimmer_.first_index();
  etcd::Txn txn;
  txn.then = {etcd::Get{layout_.Node(options_.name), {}},
              etcd::Put{layout_.Node(options_.name), etcd::EncodeRecord(MyRecord())},
              etcd::Get{layout_.Nodes(), etcd::PrefixEnd(layout_.Nodes())}};
  SendChore(Chore::kBeat, txn);
}

void Member::SendChore(Chore chore, const std::optional<etcd::Txn>& txn) {
  HF_CHECK(side_.chore == Chore::kNone, "the background lane has one call at a time");
  if (txn.has_value()) {
    side_ = {chore, next_call_++, seen_revision_, !etcd::IsReadOnly(*txn)};
    host_.Send(side_.call, *txn, options_.call_timeout);
  }
}

void Member::OnChore(const etcd::Answer& answer) {
  const SideLane done = std::exchange(side_, {});
  if (done.chore == Chore::kCheckCompaction) {
    etcd_monitor_.OnCompactionRead(answer, NewestRevision(), now_);
    return;
  }
  const auto* result = std::get_if<etcd::TxnResult>(&answer);
  if (result == nullptr) {
    if (const auto& failure = std::get<etcd::Failure>(answer);
        failure.certainty == etcd::Certainty::kFatal) {
      Fail(failure.error);
    }
    return;  // the next beat begins anew
  }
  if (!CheckRevision(result->revision, done.seen_before, done.writes)) {
    return;
  }
  if (done.chore == Chore::kBeat) {
    OnBeat(*result);
    return;
  }
  const Result<LogTrimmer::Request> next = trimmer_.OnResult(*result, follower_.last().index, now_);
  if (next.ok()) {
    SendChore(Chore::kTrim, *next);
  } else {
    Fail(next.error());
  }
}

// A node that is met for the first time lives until this node has seen it silent. A record that
// does not decode is left out.
void Member::NotePeer(const etcd::KeyValue& pair) {
  Result<etcd::NodeRecord> record = etcd::DecodeRecord<etcd::NodeRecord>(pair);
  if (!record.ok()) {
    return;
  }
  const std::string name = pair.key.substr(layout_.Nodes().size());
  const auto [found, is_new] = peers_.try_emplace(name);
  PeerState& peer = found->second;
  if (is_new || peer.record.beat != record->beat ||
      peer.record.incarnation != record->incarnation) {
    peer.name = name;
    peer.seen_at = now_;
    peer.alive = true;
  }
  peer.record = std::move(*record);
  peer.is_behind = !peer.record.IsWholeCopy(beats_.first_index);
  const std::size_t damaged = etcd_monitor_.damaged_members().size();
  etcd_monitor_.AdoptDamage(peer.record.damaged_members);
  // The first beat after a restart has erased this from the node's own record. A quick rolling
  // restart must not leave all records without it, or `cluster replace` would see no damage.
  if (etcd_monitor_.damaged_members().size() > damaged) {
    beats_.next_at = BootTime{};
  }
}

void Member::RemoveNode(const std::string& name) {
  log::Info("removing a node from the cluster node={}", name);
  peers_.erase(name);
  etcd::Txn txn;
  txn.then = {etcd::Delete{layout_.Node(name), {}}};
  host_.Send(next_call_++, txn, options_.call_timeout);  // its answer is of no interest
}

void Member::CompareStates() {
  std::optional<StateTrace> leader;
  std::vector<StateTrace> others;
  for (const auto& [name, peer] : peers_) {
    const StateTrace state{peer.record.state_index, peer.record.state_trace};
    if (name == options_.name) {
      continue;
    }
    if (name == known_.epoch.node) {
      leader = state;
    } else if (peer.alive) {
      others.push_back(state);
    }
  }
  if (traces_.Outvoted(leader, others)) {
    FailCorrupt(
        "this node's state differs from that of the other nodes (invariant I10): empty its data "
        "directory, and report a bug unless its RAM is faulty");
  }
}

// Of two processes with one name, the leader keeps it, or else the older one.
void Member::CheckOwnRecord(const etcd::KeyValue* replaced) {
  if (replaced == nullptr) {
    return;
  }
  const Result<etcd::NodeRecord> record = etcd::DecodeRecord<etcd::NodeRecord>(*replaced);
  if (!record.ok()) {
    return;
  }
  const bool was_known = name_conflict_.exists();
  name_conflict_.OnReplaced(*record, options_.incarnation);
  if (!name_conflict_.exists()) {
    return;
  }
  const std::string why = fmt::format(
      "the node name is in use: another process, at {}, also runs as node {}; give each node its "
      "own node.name and its own data directory",
      name_conflict_.other_address(), options_.name);
  const bool leads = role_ == Role::kLeading || role_ == Role::kTakingOver;
  const bool other_leads = role_ == Role::kStandby && known_.epoch.node == options_.name &&
                           now_ - silence_.heard_at < options_.refuse_after;
  if (!leads && (other_leads || name_conflict_.IsOtherOlder(beats_.count))) {
    Fail(Error{ErrorCode::kInvalidArgument, why, "node.name", {}});
  } else if (!was_known) {
    log::Error("{}", why);
  }
}

void Member::OnBeat(const etcd::TxnResult& result) {
  std::set<std::string> known;
  for (const etcd::KeyValue& pair : result.gets[2]) {
    NotePeer(pair);
    known.insert(pair.key.substr(layout_.Nodes().size()));
  }
  std::erase_if(peers_, [&](const auto& peer) { return !known.contains(peer.first); });
  CompareStates();
  if (role_ != Role::kFailed) {
    CheckOwnRecord(etcd::FirstOf(result, 0));
  }
  if (role_ == Role::kFailed) {
    return;
  }
  LogTrimmer::Survey survey{{}, result.revision, 0, etcd_monitor_.is_full()};
  if (options_.has_own_etcd) {
    survey.machines = std::max(known.size(), etcd_monitor_.CountRespondingMembers());
  }
  for (auto& [name, peer] : peers_) {
    peer.alive = now_ - peer.seen_at < options_.alive_for;
    // A snapshot of another state must neither be copied nor count as a copy.
    const bool is_ignored = traces_.Differs({peer.record.state_index, peer.record.state_trace}) ||
                            (name == options_.name && Planted(Bug::kLeaderKeepsNoCopy));
    survey.nodes.emplace_back(peer).alive = peer.alive && !is_ignored;
  }
  if (role_ == Role::kLeading) {
    // A record that does not decode may be that of an older node.
    if (survey.nodes.size() == known.size()) {
      ConsiderRise(survey.nodes);
    }
    SendChore(Chore::kTrim, trimmer_.Plan(survey, follower_.last().index, now_));
  }
  snapshots_.OnRecords(std::move(survey.nodes));
}

// The entries of an idle cluster have hardly any payload, but fill etcd all the same.
void Member::CountEntry(const journal::Entry& entry) {
  const std::uint64_t bytes = entry.payload.size() + options_.entry_overhead_bytes;
  trimmer_.CountEntry(bytes);
  snapshots_.CountEntry(bytes);
}

void Member::ConsiderSnapshot() {
  const journal::Position& last = follower_.last();
  const bool is_between_batches = machine().index() == last.index;
  if ((role_ != Role::kLeading && role_ != Role::kStandby) || !is_between_batches) {
    return;
  }
  const std::optional<SnapshotSchedule::Job> job = snapshots_.BeginIfDue(
      {role_ == Role::kLeading, machine().feature_level(), trimmer_.first_index(), last.index},
      now_);
  if (job.has_value() && job->source.has_value()) {
    host_.CopySnapshot(*job->source);
  } else if (job.has_value()) {
    host_.SaveSnapshot({last.index, last.epoch, last.hash, machine().now()}, machine());
  }
}

void Member::OnSnapshotSaved(const Result<journal::SnapshotHeader>& saved) {
  snapshots_.End(saved.ok() ? &*saved : nullptr, clock_.Now());
  if (saved.ok()) {
    beats_.next_at = BootTime{};  // The next trim waits for this news.
  }
}

void Member::OnSnapshotDamaged(std::uint64_t index) {
  snapshots_.OnDamaged(index, clock_.Now());
  beats_.next_at = BootTime{};  // The next trim must not count on it.
}

void Member::ConsiderHealthCheck() {
  const bool knows_epoch = known_.epoch_revision != 0;
  if (knows_epoch && !rollback_.has_begun_comparing()) {
    etcd_monitor_.ScheduleCheck(now_);
  }
  if (etcd_monitor_.BeginCheckIfDue(now_)) {
    if (knows_epoch) {
      rollback_.BeginComparison(known_.epoch, known_.epoch_revision);
    }
    host_.CheckStore();
  }
  WakeAt(etcd_monitor_.NextWake());
}

void Member::OnStoreHealth(std::vector<etcd::EndpointHealth>&& store) {
  now_ = clock_.Now();
  etcd_monitor_.EndCheck(std::move(store), seen_revision_ != 0, now_);
  if (!rollback_.has_begun_comparing()) {
    etcd_monitor_.ScheduleCheck(now_ + kCheckAgain);
  } else if (StopLogUnless(rollback_.Compare(etcd_monitor_.endpoints(), known_.epoch)) &&
             !rollback_.has_compared()) {
    etcd_monitor_.ScheduleCheck(now_ + kCompareAgain);
  }
}

}  // namespace holdfast::engine
