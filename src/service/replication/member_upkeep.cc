// What a Member does beside the log: it says that it lives, makes snapshots, and as the leader
// trims the log. All of it is on a lane of its own, so that no append is queued behind it here.
#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include <fmt/core.h>

#include "common/base/log.h"
#include "service/core/limits.h"
#include "service/engine/snapshots.h"
#include "service/replication/member.h"

namespace holdfast::engine {
namespace {

// One deletion and its pause last about as long as nine appends, so deleting easily keeps up.
constexpr std::uint64_t kDeletedAtOnce = 128;
constexpr int kDeletePauseFactor = 8;
constexpr Duration kDeletePauseMax = Millis(200);
constexpr Duration kStoreAgain = Seconds(1);  // after a look before the log was known

}  // namespace

etcd::NodeRecord Member::MyRecord() const {
  etcd::NodeRecord record;
  record.address = options_.address;
  record.zone = options_.zone;
  record.applied =
      role_ == Role::kLeading ? leading_->engine.machine().index() : follower_.last().index;
  record.snapshot_index = snapshots_.last.index;
  record.snapshot_hash = snapshots_.last.entry_hash;
  record.beat = beats_.count;
  record.incarnation = options_.incarnation;
  record.feature_level_max = options_.feature_level_max;
  record.client_address = options_.client_address;
  record.state_index = machine().index();
  record.state_trace = machine().trace();
  return record;
}

void Member::Upkeep() {
  if (role_ == Role::kFailed) {
    return;
  }
  ConsiderStore();  // also before it has read the log: why can it not?
  if (IsZero(log_id_)) {
    return;
  }
  ConsiderSnapshot();
  if (side_.chore == Chore::kNone && now_ >= beats_.next_at) {
    Beat();
  }
  if (side_.chore == Chore::kNone && store_.compaction_check_due) {
    CheckCompaction();
  }
  const bool deletes = leading_ && leading_->deletion.has_value();
  if (side_.chore == Chore::kNone && deletes && now_ >= leading_->deletion->next_at) {
    DeleteTrimmed();
  }
  if (side_.chore == Chore::kNone) {
    WakeAt(deletes ? std::min(beats_.next_at, leading_->deletion->next_at) : beats_.next_at);
  }
}

void Member::Beat() {
  beats_.next_at = now_ + options_.beat;
  ++beats_.count;
  etcd::Txn txn;
  txn.then = {etcd::Get{layout_.Node(options_.name), {}},
              etcd::Put{layout_.Node(options_.name), etcd::EncodeRecord(MyRecord())},
              etcd::Get{layout_.Nodes(), etcd::PrefixEnd(layout_.Nodes())}};
  SendChore(Chore::kBeat, txn);
}

void Member::SendChore(Chore chore, const etcd::Txn& txn) {
  side_ = {chore, next_call_++, seen_revision_};
  host_.Send(side_.call, txn, options_.call_timeout);
}

void Member::OnChore(const etcd::Answer& answer) {
  const SideLane done = std::exchange(side_, {});
  if (done.chore == Chore::kCheckCompaction) {
    OnCompactionChecked(answer);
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
  const bool writes = done.chore != Chore::kVerifyTrim && done.chore != Chore::kFindTrimmed;
  if (!CheckRevision(result->revision, done.seen_before, writes)) {
    return;
  }
  if (done.chore == Chore::kBeat) {
    OnBeat(*result);
    return;
  }
  if (!result->succeeded) {
    leading_->trim_plan.reset();
    if (done.chore == Chore::kTrimRecord && !result->gets.empty() && !result->gets[0].empty()) {
      AdoptTrim(result->gets[0].front());
    }
    return;
  }
  switch (done.chore) {
    case Chore::kVerifyTrim:
      OnVerifyTrim(*result);
      break;
    case Chore::kTrimRecord:
      MoveFirstIndex(leading_->trim_plan->first_index);
      known_.trim_revision = result->revision;
      FindTrimmed();
      break;
    case Chore::kFindTrimmed:
      OnFindTrimmed(*result);
      break;
    case Chore::kDeleteTrimmed:
      OnDeleteTrimmed();
      break;
    case Chore::kNone:
    case Chore::kBeat:
    case Chore::kCheckCompaction:
      break;
  }
}

// A node that is met for the first time lives until this node has seen it silent. Its record is
// never needed for safety: one that does not decode is left out.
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
  std::vector<PeerState> nodes;
  for (auto& [name, peer] : peers_) {
    peer.alive = now_ - peer.seen_at < options_.alive_for;
    nodes.push_back(peer);
  }
  // The leader leaves snapshots to the others as long as they make enough to trim the log.
  if (const auto plan = PlanTrim(nodes, snapshots_.covered_by_others, follower_.last().index, true,
                                 options_.name);
      plan.has_value()) {
    snapshots_.covered_by_others = plan->first_index;
    snapshots_.bytes_since = role_ == Role::kLeading ? 0 : snapshots_.bytes_since;
  }
  if (role_ == Role::kLeading) {
    ConsiderTrim();
  }
}

void Member::ConsiderTrim() {
  std::vector<PeerState> nodes;
  for (const auto& [name, peer] : peers_) {
    nodes.push_back(peer);
  }
  leading_->trim_plan = PlanTrim(nodes, known_.trim.first_index, follower_.last().index,
                                 log_bytes_ > options_.log_bytes_max);
  if (!leading_->trim_plan.has_value()) {
    return;
  }
  etcd::Txn txn;
  for (const TrimPlan::Holder& holder : leading_->trim_plan->holders) {
    txn.then.emplace_back(etcd::Get{layout_.Slot(holder.index + 1), {}});
  }
  SendChore(Chore::kVerifyTrim, txn);
}

// A snapshot counts only if it ends with the entry that the log has there.
void Member::OnVerifyTrim(const etcd::TxnResult& result) {
  for (std::size_t i = 0; i < leading_->trim_plan->holders.size(); ++i) {
    const TrimPlan::Holder& holder = leading_->trim_plan->holders[i];
    if (i >= result.gets.size() || result.gets[i].empty()) {
      leading_->trim_plan.reset();  // it ends where the log ends: later
      return;
    }
    const Result<journal::Entry> entry = etcd::DecodeEntry(layout_, result.gets[i].front());
    if (!entry.ok() || entry->previous_hash != holder.hash) {
      log::Error(
          "a node's snapshot does not belong to this log, so the log is not trimmed node={} "
          "index={}",
          holder.node, holder.index);
      leading_->trim_plan.reset();
      return;
    }
  }
  // As with the floor, a send whose outcome was unknown must not lower it later.
  etcd::Txn txn;
  txn.guards = {leading_->appender->guard(),
                {layout_.Trim(), etcd::Guard::Of::kModified, known_.trim_revision}};
  txn.then = {etcd::Put{layout_.Trim(),
                        etcd::EncodeRecord(etcd::TrimRecord{leading_->trim_plan->first_index})}};
  txn.otherwise = {etcd::Get{layout_.Trim(), {}}};
  SendChore(Chore::kTrimRecord, txn);
}

// The entries of an idle cluster have hardly any payload, but fill etcd all the same.
void Member::CountEntry(const journal::Entry& entry) {
  const std::uint64_t bytes = entry.payload.size() + options_.entry_overhead_bytes;
  log_bytes_ += bytes;
  snapshots_.bytes_since += bytes;
}

// What is left of the log has about its share of the bytes.
void Member::MoveFirstIndex(std::uint64_t first_index) {
  const std::uint64_t end = follower_.last().index + 1;
  const auto entries = [end](std::uint64_t first) {
    return static_cast<double>(end - std::min(first, end));
  };
  if (first_index > known_.trim.first_index) {
    const double left = entries(first_index) / std::max(entries(known_.trim.first_index), 1.0);
    log_bytes_ = static_cast<std::uint64_t>(static_cast<double>(log_bytes_) * left);
  }
  known_.trim.first_index = first_index;
}

// The record stands before anything is deleted; what a dead leader left behind is found here too.
void Member::FindTrimmed() {
  etcd::Txn txn;
  txn.then = {etcd::Get{layout_.Slot(0), layout_.Slot(known_.trim.first_index), 1, true}};
  SendChore(Chore::kFindTrimmed, txn);
}

void Member::OnFindTrimmed(const etcd::TxnResult& found) {
  const etcd::KeyValue* oldest = etcd::FirstOf(found, 0);
  leading_->trim_plan.reset();
  if (oldest == nullptr) {
    leading_->deletion.reset();
    return;
  }
  // If the key is not that of an entry, one request deletes everything.
  const std::optional<std::uint64_t> index = layout_.IndexOfSlot(oldest->key);
  leading_->deletion = {
      .from = index.value_or(0),
      .to = index.has_value() ? *index + kDeletedAtOnce : known_.trim.first_index};
  DeleteTrimmed();
}

// etcd applies one request at a time, so appends wait for each of these. They are therefore small,
// and take only a small share of etcd's time. A range must not begin earlier than it has to,
// because etcd also walks over the deleted keys in it that it has not compacted yet.
void Member::DeleteTrimmed() {
  Deletion& deletion = *leading_->deletion;
  deletion.to = std::min(deletion.to, known_.trim.first_index);
  deletion.sent_at = now_;
  deletion.next_at = now_ + options_.call_timeout;  // This is for the case that it fails.
  etcd::Txn txn;
  txn.guards = {leading_->appender->guard()};
  txn.then = {etcd::Delete{layout_.Slot(deletion.from), layout_.Slot(deletion.to)}};
  SendChore(Chore::kDeleteTrimmed, txn);
}

void Member::OnDeleteTrimmed() {
  Deletion& deletion = *leading_->deletion;
  deletion.from = std::exchange(deletion.to, deletion.to + kDeletedAtOnce);
  deletion.next_at =
      now_ + std::min(kDeletePauseFactor * (now_ - deletion.sent_at), kDeletePauseMax);
  if (deletion.from >= known_.trim.first_index) {
    log::Info("the log was trimmed first_index={}", known_.trim.first_index);
    leading_->deletion.reset();
  }
}

// Standbys make the snapshots: saving holds up whoever does it. A leader that has no standby, or
// only dead ones, makes them itself, but later.
void Member::ConsiderSnapshot() {
  if (snapshots_.saving || snapshots_.bytes_since < SnapshotInterval()) {
    return;
  }
  if (role_ == Role::kLeading) {
    bool others = false;
    for (const auto& [name, peer] : peers_) {
      others = others || (name != options_.name && peer.alive);
    }
    if (others && snapshots_.bytes_since < 4 * options_.snapshot_bytes) {
      return;
    }
  } else if (role_ != Role::kStandby) {
    return;
  }
  if (machine().index() != follower_.last().index) {
    return;  // in the middle of a batch
  }
  journal::SnapshotHeader header;
  header.index = follower_.last().index;
  header.epoch = follower_.last().epoch;
  header.entry_hash = follower_.last().hash;
  header.time = machine().now();
  snapshots_.saving = true;
  host_.SaveSnapshot(header, machine());
}

// Incremental snapshots cost a standby little, so it takes them often, which keeps the log in etcd
// short. A leader has to rebuild its whole state for each one.
//
// The first snapshot of each node comes at another moment, and so do all that follow: a standby
// that makes one cannot take over meanwhile, and takes CPU from whoever shares its machine.
std::uint64_t Member::SnapshotInterval() const {
  const std::uint64_t interval =
      role_ == Role::kStandby && machine().feature_level() >= core::kCompactStorageLevel
          ? IncrementalSnapshotInterval(options_.snapshot_bytes, snapshots_.last)
          : options_.snapshot_bytes;
  if (snapshots_.made_one || peers_.empty()) {
    return interval;
  }
  const auto rank = std::distance(peers_.begin(), peers_.find(options_.name));
  return interval + interval * static_cast<std::uint64_t>(rank) / peers_.size();
}

void Member::ConsiderStore() {
  const bool can_compare_now = !store_check_.compares && known_.epoch_revision != 0;
  if (!store_check_.running && (now_ >= store_check_.at || can_compare_now)) {
    store_check_.running = true;
    store_check_.compares = known_.epoch_revision != 0;
    store_check_.revision_wanted = known_.epoch_revision;
    store_check_.spare_wanted = etcd::RequiredSpareEntries(known_.epoch);
    host_.CheckStore();
  }
  if (!store_check_.running) {
    WakeAt(store_check_.at);
  }
}

// The members grow alike; the fullest of them is the first that stops all writes.
void Member::OnStoreHealth(std::vector<etcd::EndpointHealth>&& store) {
  now_ = clock_.Now();
  store_check_.running = false;
  store_check_.at = now_ + options_.store_checks;
  for (std::size_t i = 0; i < store.size(); ++i) {
    if (store[i].skipped && (i >= store_.endpoints.size() || !store_.endpoints[i].skipped)) {
      log::Error("an etcd endpoint is skipped endpoint={} reason=\"{}\"", store[i].endpoint,
                 store[i].problem);
    }
  }
  store_.endpoints = std::move(store);
  store_.compaction_check_due = seen_revision_ != 0;
  JudgeSpace();
  if (store_check_.compares) {
    CompareWithEpoch();
  } else {
    store_check_.at = now_ + kStoreAgain;
  }
}

// Free pages within the file are used again, so what counts is what is in use. The file itself only
// grows; when it reaches the quota etcd refuses all writes, pages or not.
void Member::JudgeSpace() {
  bool no_space = false;
  std::uint64_t in_use = 0;
  std::uint64_t file = 0;
  std::uint64_t quota = options_.store_quota_bytes;
  for (const etcd::EndpointHealth& endpoint : store_.endpoints) {
    in_use = std::max(in_use, endpoint.db_bytes_in_use);
    file = std::max(file, endpoint.db_bytes);
    no_space = no_space || endpoint.no_space;
    quota = endpoint.quota_bytes > 0 ? endpoint.quota_bytes : quota;
  }
  store_.quota_bytes = quota;
  const std::uint64_t nearly_full = quota / 10 * 9;
  if (in_use > 0) {
    compaction_.OnSize(in_use, nearly_full, now_);
  }
  const bool full = no_space || in_use >= nearly_full;
  if (full != std::exchange(store_.full, full)) {
    if (full) {
      log::Error(
          "etcd is nearly full, so new grants are refused bytes_in_use={} db_bytes={} "
          "quota_bytes={} nospace={}",
          in_use, file, quota, no_space);
    } else {
      log::Info("etcd has space again bytes_in_use={}", in_use);
    }
  }
  const bool large = !full && file >= nearly_full;
  if (large && !std::exchange(store_.file_large, large)) {
    log::Warning(
        "etcd's database file is near its quota but has free pages: defragment its members one at "
        "a time db_bytes={} bytes_in_use={} quota_bytes={}",
        file, in_use, quota);
  }
  store_.file_large = large;
}

void Member::CheckCompaction() {
  store_.compaction_check_due = false;
  etcd::Txn txn;
  txn.then = {etcd::Get{layout_.Cluster(), {}, 0, true, compaction_.NextRevision()}};
  SendChore(Chore::kCheckCompaction, txn);
}

void Member::OnCompactionChecked(const etcd::Answer& answer) {
  const auto* failure = std::get_if<etcd::Failure>(&answer);
  if (failure != nullptr && failure->certainty != etcd::Certainty::kCompacted) {
    return;
  }
  compaction_.OnRead(failure != nullptr, std::max(seen_revision_, follower_.last_revision()), now_);
  store_.compaction_check_due = compaction_.IsSearching();
  if (compaction_.Status().never && !std::exchange(store_.compaction_logged, true)) {
    log::Info(
        "etcd has not compacted its history yet, which is normal while it is new; an external etcd "
        "needs --auto-compaction-retention");
  }
}

void Member::OnSnapshotSaved(const journal::SnapshotHeader& header, bool saved) {
  snapshots_.saving = false;
  if (!saved) {
    snapshots_.bytes_since /= 2;  // again after some more log
    return;
  }
  snapshots_.bytes_since = 0;
  snapshots_.made_one = true;
  snapshots_.last = header;
  beats_.next_at = BootTime{};  // the leader waits for it
}

}  // namespace holdfast::engine
