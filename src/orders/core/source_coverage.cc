// Operations are looked up in the store, so a second run over the same sources has the same doubts.
#include "orders/core/source_coverage.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/status_macros.h"

namespace holdfast::orders {

std::vector<std::string> ImportedEvents::ListDoubts() const {
  std::vector<std::string> doubts;
  if (gaps > 0) {
    doubts.push_back(fmt::format(
        "events are missing in {} place{}: pass every rotated file, and the files of all instances",
        gaps, gaps == 1 ? "" : "s"));
  }
  if (unconnected) {
    doubts.emplace_back(
        "nothing shows that the source begins before the backup ends: add an older file, which has "
        "an event from before the backup");
  }
  if (too_early > 0) {
    doubts.push_back(fmt::format(
        "{} of the events cannot be applied without an earlier event of the order", too_early));
  }
  if (last_line_unfinished) {
    doubts.emplace_back("a file ends within an event");
  }
  return doubts;
}

Task<Status> SourceCoverage::Begin(StoreClient& store) {
  const PageQuery any{.table = Table::kLedger, .limit = 1};
  const Result<StoreResponse> page = co_await ReadPage(store, Cause::kMirror, any);
  HF_CO_RETURN_IF_ERROR(page);
  overlaps_ = page->records.empty() && page->next.empty();
  co_return Status();
}

// A repeated event may also be a second copy of one that a roll forward has brought. Its operation
// then has `ended` but no `by`. That is also true of all that a mirror has applied.
Task<Status> SourceCoverage::LookForOverlap(RetryContext& retry, const LedgerEntry& repeated) {
  const Seal& seal = retry.store().seal();
  if (seal.role == Role::kMirror || seal.promoted != 0) {
    first_repeated_ = std::min(first_repeated_, repeated.at);
  } else if (!overlaps_) {
    const Result<Record> record =
        co_await retry.Read(Cause::kMirror, OperationKey(repeated.operation));
    HF_CO_RETURN_IF_ERROR(record);
    overlaps_ = record->Find("by") != nullptr || record->Find("ended") == nullptr;
  }
  co_return Status();
}

Task<Status> SourceCoverage::Add(StoreClient& store, const Event& event, ApplyResult result,
                                 Source source) {
  const LedgerEntry& entry = event.payload;
  RetryContext retry(store);
  counts_.last_event = std::max(counts_.last_event, entry.at);
  wanted_.erase(entry.operation);
  if (result == ApplyResult::kApplied) {
    ++counts_.applied;
    counts_.unverified += source == Source::kFile && !event.follows.has_value() ? 1 : 0;
    first_applied_ = std::min(first_applied_, entry.at);
  } else if (result == ApplyResult::kDuplicate) {
    ++counts_.repeated;
    const Status looked = co_await LookForOverlap(retry, entry);
    HF_CO_RETURN_IF_ERROR(looked);
  } else {
    ++(result == ApplyResult::kTooEarly ? counts_.too_early : counts_.superseded);
    not_applied_.insert(entry.operation);
  }
  has_unchained_event_ = has_unchained_event_ || !event.follows.has_value();
  const std::vector<std::string> follows = event.follows.value_or(std::vector<std::string>());
  for (const std::string& earlier : follows) {
    if (!IsId(earlier) || not_applied_.contains(earlier)) {
      continue;
    }
    const Result<Record> stored = co_await retry.Read(Cause::kMirror, LedgerKey(earlier));
    HF_CO_RETURN_IF_ERROR(stored);
    if (stored->empty()) {
      wanted_.insert(earlier);
    }
  }
  co_return Status();
}

ImportedEvents SourceCoverage::GetReport() const {
  ImportedEvents report = counts_;
  report.gaps = std::ssize(wanted_);
  const bool overlaps = overlaps_ || first_repeated_ < first_applied_;
  const bool has_events = counts_.last_event != WallTime();
  report.unconnected = !has_events || (has_unchained_event_ && !overlaps);
  return report;
}

}  // namespace holdfast::orders
