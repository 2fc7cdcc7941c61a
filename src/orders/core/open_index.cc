// Paging through the index of unfinished work.
#include "orders/core/open_index.h"

#include <algorithm>

#include "orders/core/records.h"

namespace holdfast::orders {

Task<Result<std::vector<std::string>>> OpenIndexCursor::Next(WallTime until, std::size_t limit) {
  // An operator may have added lanes.
  while (std::ssize(lanes_) < (review_ ? 1 : store_.seal().lanes)) {
    lanes_.push_back(
        {.table = table_,
         .index = Index::kOpen,
         .partition = prefix_ + (review_ ? kReviewLane : std::to_string(lanes_.size()))});
  }
  std::vector<std::string> ids;
  for (std::size_t i = 0; i < lanes_.size() && ids.size() < limit; ++i) {
    PageQuery& lane = lanes_[next_++ % lanes_.size()];
    if (lane.after.empty()) {
      // The bound is fixed for a whole pass over the lane. Otherwise a pass would never end under
      // load.
      lane.until = values::Number(ToEpochMillis(until));
    }
    lane.limit = limit - ids.size();
    Result<StoreResponse> page = co_await ReadPage(store_, Cause::kSweep, lane);
    if (!page.ok()) {
      if (ids.empty()) {
        co_return page.error();
      }
      break;
    }
    lane.after = std::move(page->next);
    for (const Record& record : page->records) {
      ids.push_back(GetText(record, kId));
    }
  }
  co_return ids;
}

Task<Result<std::vector<OpenRecord>>> ReadOldestOpen(StoreClient& store, Table table,
                                                     const std::vector<std::string>& lanes,
                                                     std::size_t per_lane) {
  RetryContext retry(store, Seconds(1));
  std::vector<StoreRequest> requests;
  for (const std::string& lane : lanes) {
    requests.emplace_back(
        PageQuery{.table = table, .index = Index::kOpen, .partition = lane, .limit = per_lane});
  }
  std::vector<Task<StoreResult>> reads;
  for (const StoreRequest& request : requests) {
    reads.push_back(retry.Send(Cause::kSweep, request));
  }
  const std::vector<StoreResult> pages = co_await All(reads);
  std::vector<OpenRecord> open;
  for (const StoreResult& page : pages) {
    if (!page.done()) {
      co_return page.error();
    }
    for (const Record& record : page.response.records) {
      open.push_back({GetText(record, kId), GetTime(record, kDue)});
    }
  }
  std::stable_sort(open.begin(), open.end(),
                   [](const OpenRecord& a, const OpenRecord& b) { return a.due < b.due; });
  co_return open;
}

}  // namespace holdfast::orders
