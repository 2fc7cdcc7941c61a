#include "service/replication/log_trimmer.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

namespace {

// One deletion and its pause last about as long as nine appends, so deleting easily keeps up.
constexpr std::uint64_t kDeletedAtOnce = 128;
constexpr int kDeletePauseFactor = 8;
constexpr Duration kDeletePauseMax = Millis(200);

}  // namespace

Status LogTrimmer::Adopt(const etcd::KeyValue& record, std::uint64_t last_index) {
  HF_ASSIGN_OR_RETURN(const etcd::TrimRecord trim, etcd::DecodeRecord<etcd::TrimRecord>(record));
  if (record.mod_revision > record_revision_) {
    MoveFirstIndex(trim.first_index, last_index);
    record_revision_ = record.mod_revision;
  }
  return {};
}

// What is left of the log has about its share of the bytes.
void LogTrimmer::MoveFirstIndex(std::uint64_t first_index, std::uint64_t last_index) {
  const auto entries = [end = last_index + 1](std::uint64_t first) {
    return static_cast<double>(end - std::min(first, end));
  };
  if (first_index > first_index_) {
    const double left = entries(first_index) / std::max(entries(first_index_), 1.0);
    log_bytes_ = static_cast<std::uint64_t>(static_cast<double>(log_bytes_) * left);
  }
  first_index_ = first_index;
}

void LogTrimmer::BeginLeading(const etcd::Guard& epoch) {
  HF_CHECK(!leading_.has_value(), "the last leadership has ended");
  HF_CHECK(record_revision_ > 0, "a leader has read the trim record");
  leading_ = Leadership{epoch};
}

LogTrimmer::Request LogTrimmer::Plan(const Survey& survey, std::uint64_t last_index, BootTime now) {
  HF_CHECK(leading_.has_value(), "only a leader trims");
  const bool is_too_large = log_bytes_ > options_.log_bytes_max || survey.is_etcd_full;
  std::optional<BootTime>& since = leading_->too_large_since;
  since = is_too_large ? std::optional(since.value_or(now)) : std::nullopt;
  std::optional<TrimPlan> plan =
      PlanTrim(survey.nodes, {first_index_, last_index, survey.machines, is_too_large,
                              is_too_large && now - *since >= kOverdueAfter});
  if (!plan.has_value()) {
    return std::nullopt;
  }
  HF_CHECK(first_index_ < plan->first_index && plan->first_index <= last_index,
           "a trim advances, and keeps the last entry");
  etcd::Txn txn;
  for (const TrimPlan::Holder& holder : plan->holders) {
    HF_CHECK(holder.index + 1 >= plan->first_index, "the log will continue each snapshot");
    txn.then.emplace_back(etcd::Get{layout_.Slot(holder.index + 1), {}});
  }
  leading_->plan = std::move(*plan);
  leading_->planned_at = survey.revision;
  leading_->step = Step::kVerify;
  return txn;
}

Result<LogTrimmer::Request> LogTrimmer::OnResult(const etcd::TxnResult& result,
                                                 std::uint64_t last_index, BootTime now) {
  HF_CHECK(leading_.has_value() && leading_->step != Step::kNone, "a transaction is in flight");
  const Step step = std::exchange(leading_->step, Step::kNone);
  if (!result.succeeded) {
    if (const etcd::KeyValue* record = etcd::FirstOf(result, 0); record != nullptr) {
      HF_RETURN_IF_ERROR(Adopt(*record, last_index));
    }
    return Request();
  }
  switch (step) {
    case Step::kVerify:
      return OnVerified(result);
    case Step::kWriteRecord:
      MoveFirstIndex(leading_->plan.first_index, last_index);
      record_revision_ = result.revision;
      leading_->too_large_since.reset();
      return FindOldest();
    case Step::kFindOldest:
      return OnOldestFound(etcd::FirstOf(result, 0), now);
    case Step::kDelete:
      OnDeleted(now);
      break;
    case Step::kNone:
      break;
  }
  return Request();
}

// A snapshot counts only if it ends with the entry that the log has there.
LogTrimmer::Request LogTrimmer::OnVerified(const etcd::TxnResult& result) {
  const TrimPlan& plan = leading_->plan;
  for (std::size_t i = 0; i < plan.holders.size(); ++i) {
    const etcd::KeyValue* next = etcd::FirstOf(result, i);
    if (next == nullptr) {
      return std::nullopt;  // The snapshot ends where the log ends, so it is checked later.
    }
    const Result<journal::Entry> entry = etcd::DecodeEntry(layout_, *next);
    if (!entry.ok() || entry->previous_hash != plan.holders[i].hash) {
      log::Error(
          "a node's snapshot does not belong to this log, so the log is not trimmed node={} "
          "index={}",
          plan.holders[i].node, plan.holders[i].index);
      return std::nullopt;
    }
  }
  // A send whose outcome was unknown must not lower the record later.
  etcd::Txn txn;
  txn.guards = {leading_->epoch, {layout_.Trim(), etcd::Guard::Of::kModified, record_revision_}};
  // The holders may no longer be a majority once a node has joined, or one of them has left.
  if (!Planted(Bug::kTrimIgnoresNewNode)) {
    txn.guards.push_back(
        {layout_.Nodes(), etcd::Guard::Of::kAllCreatedBefore, leading_->planned_at + 1});
  }
  for (const TrimPlan::Holder& holder : plan.holders) {
    txn.guards.push_back({layout_.Node(holder.node), etcd::Guard::Of::kCreatedAfter, 0});
  }
  txn.then = {etcd::Put{layout_.Trim(), etcd::EncodeRecord(etcd::TrimRecord{plan.first_index})}};
  txn.otherwise = {etcd::Get{layout_.Trim(), {}}};
  leading_->step = Step::kWriteRecord;
  return txn;
}

// This also finds the entries that an earlier leader did not live to delete.
LogTrimmer::Request LogTrimmer::FindOldest() {
  etcd::Txn txn;
  txn.then = {etcd::Get{layout_.Slot(0), layout_.Slot(first_index_), 1, true}};
  leading_->step = Step::kFindOldest;
  return txn;
}

LogTrimmer::Request LogTrimmer::OnOldestFound(const etcd::KeyValue* oldest, BootTime now) {
  leading_->deletion.reset();
  if (oldest != nullptr) {
    // If the key is not that of a trimmed entry, one request deletes everything.
    const std::uint64_t index = layout_.IndexOfSlot(oldest->key).value_or(first_index_);
    leading_->deletion =
        index < first_index_ ? Deletion{index, index + kDeletedAtOnce} : Deletion{0, first_index_};
  }
  return TakeDeletion(now);
}

BootTime LogTrimmer::NextWake() const {
  return leading_.has_value() && leading_->deletion.has_value() ? leading_->deletion->next_at
                                                                : BootTime::max();
}

// etcd applies one request at a time, so appends wait for each of these. They are therefore small,
// and take only a small share of etcd's time. A range must not begin earlier than it has to,
// because etcd also walks over the deleted keys in it that it has not compacted yet.
LogTrimmer::Request LogTrimmer::TakeDeletion(BootTime now) {
  if (now < NextWake()) {
    return std::nullopt;
  }
  Deletion& deletion = *leading_->deletion;
  deletion.to = std::min(deletion.to, first_index_);
  deletion.sent_at = now;
  deletion.next_at = now + options_.call_timeout;  // This is for the case that it fails.
  etcd::Txn txn;
  txn.guards = {leading_->epoch};
  txn.then = {etcd::Delete{layout_.Slot(deletion.from), layout_.Slot(deletion.to)}};
  leading_->step = Step::kDelete;
  return txn;
}

void LogTrimmer::OnDeleted(BootTime now) {
  Deletion& deletion = *leading_->deletion;
  deletion.from = std::exchange(deletion.to, deletion.to + kDeletedAtOnce);
  deletion.next_at = now + std::min(kDeletePauseFactor * (now - deletion.sent_at), kDeletePauseMax);
  if (deletion.from >= first_index_) {
    log::Info("the log was trimmed first_index={}", first_index_);
    leading_->deletion.reset();
  }
}

}  // namespace holdfast::engine
