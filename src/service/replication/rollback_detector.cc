#include "service/replication/rollback_detector.h"

#include <algorithm>
#include <limits>
#include <string>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/planted.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

namespace {

// etcd reads the two numbers of one response one after the other, while it keeps working.
constexpr std::int64_t kSpareMargin = 1000;
constexpr int kCompareTries = 40;  // After so many tries, no further member will respond.
// A node that has seen the log up to this long before its end was running until the end.
constexpr Duration kEndOfLog = Seconds(10);

Status RollbackError(const std::string& what) {
  return Planted(Bug::kForgetsTheLog) ? Status() : CorruptError(what + "; run `holdfast recover`");
}

}  // namespace

RollbackDetector::RollbackDetector(const LogMemory& memory, const journal::SnapshotHeader& start,
                                   std::uint64_t confirmed_entry)
    : memory_(memory), confirmed_entry_(confirmed_entry) {
  if (!IsZero(memory.log_id) && start.index == memory.last.index) {
    remembered_time_ = start.time;
  }
}

Status RollbackDetector::CheckRevision(const Id128& log_id, etcd::Revision revision) {
  if (memory_.log_id != log_id) {
    memory_ = {};  // The record is that of a log that was abandoned.
    remembered_time_.reset();
  }
  if (revision >= memory_.revision) {
    return {};
  }
  return RollbackError(
      fmt::format("etcd went back: it is at revision {}, this node has seen {}: it was restored "
                  "from a backup, or older files are in its place",
                  revision, memory_.revision));
}

Status RollbackDetector::CheckEntry(const journal::Position& entry, Timestamp time) {
  HF_CHECK(entry.index > 0, "entries are counted from 1");
  if (entry.index != memory_.last.index) {
    return {};
  }
  remembered_time_ = time;
  if (entry.hash == memory_.last.hash) {
    return {};
  }
  return RollbackError(fmt::format(
      "the log went back and was continued: entry {} is not the one that this node has seen",
      entry.index));
}

Status RollbackDetector::CheckEnd(std::uint64_t last_index, std::uint64_t last_token) const {
  if (last_index < memory_.last.index) {
    return RollbackError(
        fmt::format("the log went back: it ends with entry {}, this node has seen {}", last_index,
                    memory_.last.index));
  }
  if (last_token < memory_.token) {
    return RollbackError(
        fmt::format("the log went back: its last fencing token is {}, this node has seen {}",
                    last_token, memory_.token));
  }
  return {};
}

void RollbackDetector::BeginComparison(const etcd::EpochRecord& epoch, etcd::Revision revision) {
  HF_CHECK(revision > 0 && revision >= revision_wanted_, "the epoch record is the newest known");
  revision_wanted_ = revision;
  spare_wanted_ = etcd::RequiredSpareEntries(epoch);
}

Status RollbackDetector::Compare(const std::vector<etcd::EndpointHealth>& endpoints,
                                 const etcd::EpochRecord& epoch) {
  HF_CHECK(has_begun_comparing(), "the epoch record was read before the status");
  constexpr std::int64_t kUnknown = std::numeric_limits<std::int64_t>::min();
  std::int64_t spare = kUnknown;
  std::int64_t known = kUnknown;
  bool is_denied = false;
  bool is_current = false;
  for (const etcd::EndpointHealth& endpoint : endpoints) {
    is_denied = is_denied || endpoint.may_not_ask;
    // A member that is still catching up says nothing about the cluster. An earlier login gives a
    // lower bound, which can pass the comparison but not fail it.
    const bool behind = endpoint.revision < revision_wanted_;
    if (endpoint.has_position && (!behind || endpoint.may_not_ask)) {
      is_current = is_current || !behind;
      spare = std::max(spare, endpoint.spare_entries);
      known = std::max(known, endpoint.spare_entries_known);
    }
  }
  has_compared_ = has_compared_ || is_current || is_denied || ++tries_ >= kCompareTries;
  if (spare == kUnknown) {
    return {};
  }
  spare_entries_ = std::min(spare_entries_.value_or(spare), spare);
  // A leader that could not ask etcd has recorded no number. Only a restore makes it negative.
  const bool is_recorded = spare_wanted_ != etcd::kNoSpareEntries;
  // The first release recorded neither that number nor a history, and its logs must still open.
  const bool predates_check = !is_recorded && epoch.changes.empty();
  if (known >= (is_recorded ? spare_wanted_ : -kSpareMargin) || predates_check ||
      Planted(Bug::kForgetsTheLog)) {
    trusts_log_ = true;
  } else if (is_recorded && is_current) {
    return RollbackError(
        fmt::format("etcd was restored from a backup: its Raft log has started again, and {} "
                    "entries are missing from it",
                    spare_wanted_ - known));
  }
  return {};
}

void RollbackDetector::OnEndOfLog(std::uint64_t last_index, Timestamp time,
                                  const etcd::EpochRecord& epoch) {
  const bool saw_the_end = remembered_time_.has_value() && time - *remembered_time_ <= kEndOfLog;
  trusts_log_ = trusts_log_ || last_index == 0 || epoch.node == etcd::kRecoveryNode ||
                saw_the_end || last_index == confirmed_entry_ ||
                Planted(Bug::kUncheckedRestorePasses);
}

std::int64_t RollbackDetector::SpareEntriesAfter(const etcd::EpochRecord& previous) const {
  HF_CHECK(MayTakeOver(), "only a log that has not gone back is taken over");
  const std::int64_t required = etcd::RequiredSpareEntries(previous);
  return spare_entries_.has_value() ? std::max(*spare_entries_ - kSpareMargin, required) : required;
}

// A log that is not trusted is not recorded, because the record would be a reason to trust it after
// a restart.
bool RollbackDetector::Record(const LogMemory& seen) {
  HF_CHECK(IsZero(memory_.log_id) || memory_.log_id == seen.log_id, "the revision was checked");
  if (!trusts_log_ || seen.last.index <= memory_.last.index) {
    return false;
  }
  memory_ = {seen.log_id, std::max(memory_.revision, seen.revision), seen.last,
             std::max(memory_.token, seen.token)};
  return true;
}

}  // namespace holdfast::engine
