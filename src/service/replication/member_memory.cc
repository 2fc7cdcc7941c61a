// How a Member notices that the log in etcd has gone back, because etcd was restored from a backup
// or from older files. The node compares the log with what it has seen itself, also before a
// restart. It also compares etcd with what etcd reported at the last takeover. A rollback that
// neither comparison shows cannot be detected (docs/reference/faults.md, "When the log goes back").
#include <algorithm>
#include <limits>
#include <utility>

#include <fmt/core.h>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "service/replication/member.h"

namespace holdfast::engine {
namespace {

constexpr const char* kWhatToDo = "; run `holdfast recover --etcd ... --token-floor N`";
// etcd reads the two numbers of one response one after the other, while it keeps working.
constexpr std::int64_t kSpareMargin = 1000;
constexpr Duration kCompareAgain = Millis(250);
constexpr int kCompareTries = 40;  // After so many tries, no further member will respond.
// A node that has seen the log up to this long before its end was running until the end.
constexpr Duration kEndOfLog = Seconds(10);

}  // namespace

// Called once in each turn, before its replies leave this node. A log that it does not trust is not
// recorded, because the record would be a reason to trust it after a restart.
void Member::RememberLog() {
  const etcd::Revision revision = std::max(seen_revision_, follower_.last_revision());
  if (role_ == Role::kJoining || role_ == Role::kFailed || !comparison_.trusts_log ||
      follower_.last().index <= memory_.last.index) {
    return;
  }
  memory_ = {log_id_, std::max(memory_.revision, revision), follower_.last(),
             std::max(memory_.token, machine().last_token())};
  host_.Remember(memory_);
}

// Checks that etcd's revision is not below the recorded one, if this is the recorded log. etcd
// responds in the order of its log.
bool Member::CheckRevisionOfMemory(etcd::Revision revision) {
  if (memory_.log_id != log_id_) {
    memory_ = {};  // The record is that of a log that was abandoned.
    comparison_.remembered_time.reset();
  }
  if (revision >= memory_.revision || Planted(Bug::kForgetsTheLog)) {
    return true;
  }
  StopLog(
      fmt::format("etcd went back: it is at revision {}, this node has seen {}: it was "
                  "restored from a backup, or older files are in its place{}",
                  revision, memory_.revision, kWhatToDo));
  return false;
}

bool Member::CheckEntryOfMemory() {
  if (follower_.last().index == memory_.last.index) {
    comparison_.remembered_time = follower_.time();
  }
  if (follower_.last().index != memory_.last.index || follower_.last().hash == memory_.last.hash ||
      Planted(Bug::kForgetsTheLog)) {
    return true;
  }
  StopLog(
      fmt::format("the log went back and was continued: entry {} is not the one that this "
                  "node has seen{}",
                  memory_.last.index, kWhatToDo));
  return false;
}

// Called when the node has read to the end of the log.
bool Member::CheckEndOfMemory() {
  if (Planted(Bug::kForgetsTheLog)) {
    return true;
  }
  if (follower_.last().index < memory_.last.index) {
    StopLog(fmt::format("the log went back: it ends with entry {}, this node has seen {}{}",
                        follower_.last().index, memory_.last.index, kWhatToDo));
    return false;
  }
  if (machine_->last_token() < memory_.token) {
    StopLog(
        fmt::format("the log went back: its last fencing token is {}, this node has seen "
                    "{}{}",
                    machine_->last_token(), memory_.token, kWhatToDo));
    return false;
  }
  return true;
}

// Compares etcd's current status with the epoch record as it was when the status was requested.
void Member::CompareWithEpoch() {
  constexpr std::int64_t kUnknown = std::numeric_limits<std::int64_t>::min();
  std::int64_t spare = kUnknown;
  std::int64_t known = kUnknown;
  bool is_denied = false;
  bool is_current = false;
  for (const etcd::EndpointHealth& endpoint : store_.endpoints) {
    is_denied = is_denied || endpoint.may_not_ask;
    // A member that is still catching up says nothing about the cluster. An earlier login gives a
    // lower bound, which can pass the comparison but not fail it.
    const bool behind = endpoint.revision < store_check_.revision_wanted;
    if (endpoint.has_position && (!behind || endpoint.may_not_ask)) {
      is_current = is_current || !behind;
      spare = std::max(spare, endpoint.spare_entries);
      known = std::max(known, endpoint.spare_entries_known);
    }
  }
  comparison_.done =
      comparison_.done || is_current || is_denied || ++comparison_.tries >= kCompareTries;
  if (!comparison_.done) {
    store_check_.at = now_ + kCompareAgain;
  }
  if (spare == kUnknown) {
    return;
  }
  comparison_.spare_entries = std::min(comparison_.spare_entries.value_or(spare), spare);
  // A leader that could not ask etcd has recorded no number. Only a restore makes it negative.
  const bool is_recorded = store_check_.spare_wanted != etcd::kNoSpareEntries;
  // The first release recorded neither that number nor a history, and its logs must still open.
  const bool predates_check = !is_recorded && known_.epoch.changes.empty();
  if (known >= (is_recorded ? store_check_.spare_wanted : -kSpareMargin) || predates_check ||
      Planted(Bug::kForgetsTheLog)) {
    comparison_.trusts_log = true;
  } else if (is_recorded && is_current) {
    StopLog(
        fmt::format("etcd was restored from a backup: its Raft log has started again, and {} "
                    "entries are missing from it{}",
                    store_check_.spare_wanted - known, kWhatToDo));
  }
}

// A comparison that could not run has not passed. A standby, which has read to the end of the log,
// then needs another reason to continue it.
void Member::UpdateTrust() {
  if (comparison_.trusts_log) {
    return;
  }
  const std::uint64_t last = follower_.last().index;
  const bool saw_the_end = comparison_.remembered_time.has_value() &&
                           follower_.time() - *comparison_.remembered_time <= kEndOfLog;
  comparison_.trusts_log = last == 0 || known_.epoch.node == etcd::kRecoveryNode || saw_the_end ||
                           last == options_.confirmed_entry ||
                           Planted(Bug::kUncheckedRestorePasses);
  if (NeedsConfirmation() && !std::exchange(comparison_.confirmation_logged, true)) {
    log::Error("{}", ExplainConfirmation());
  }
}

bool Member::NeedsConfirmation() const {
  return role_ == Role::kStandby && comparison_.done && !comparison_.trusts_log &&
         now_ - silence_.heard_at >= options_.refuse_after;
}

std::string Member::ExplainConfirmation() const {
  return fmt::format(
      "this node cannot become leader, because it has not seen the end of the log and cannot check "
      "whether etcd was restored from a backup: start the node that ran last, or if etcd was not "
      "restored, restart this one with etcd.confirm_entry={}; if it was, run `holdfast recover`",
      follower_.last().index);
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
                                                       stop_.why, memory_.token})},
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

std::int64_t Member::SpareEntriesForEpoch() const {
  const std::int64_t required = etcd::RequiredSpareEntries(known_.epoch);
  return comparison_.spare_entries.has_value()
             ? std::max(*comparison_.spare_entries - kSpareMargin, required)
             : required;
}

}  // namespace holdfast::engine
