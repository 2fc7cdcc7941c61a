// Computes the backlog from the oldest entries in the index of unfinished work.
#include "orders/core/backlog.h"

#include "orders/core/open_index.h"
#include "orders/core/records.h"

namespace holdfast::orders {

Task<Result<Backlog>> BacklogReader::Read() {
  constexpr std::size_t kCounted = 1000;
  // These are the places of the reads. A local enum in a coroutine can crash g++ 12.
  constexpr std::size_t kOperations = 0;
  constexpr std::size_t kEvents = 1;
  constexpr std::size_t kOperationsInReview = 2;
  constexpr std::size_t kEventsInReview = 3;
  constexpr std::size_t kOrdersInReview = 4;
  constexpr std::size_t kRestored = 5;
  const std::vector<std::string> lanes = store_.seal().Lanes();
  const std::vector<std::string> review(1, kReviewLane);
  std::vector<Task<Result<std::vector<OpenRecord>>>> reads;
  for (const Table table : {Table::kOperations, Table::kEvents}) {
    reads.push_back(
        ReadOldestOpen(store_, table, lanes, (kCounted + lanes.size() - 1) / lanes.size()));
  }
  for (const Table table : {Table::kOperations, Table::kEvents, Table::kOrders}) {
    reads.push_back(ReadOldestOpen(store_, table, review, kCounted));
  }
  const std::vector<std::string> restored(1, kRestoredLane);
  reads.push_back(ReadOldestOpen(store_, Table::kOperations, restored, kCounted));
  const std::vector<Result<std::vector<OpenRecord>>> open = co_await All(reads);
  for (const auto& read : open) {
    if (!read.ok()) {
      co_return read.error();
    }
  }
  const WallTime now = env_.NowMillis();
  Backlog backlog{
      .attention = std::ssize(*open[kOperationsInReview]) + std::ssize(*open[kOrdersInReview]),
      .unsent = std::ssize(*open[kEvents]),
      .refused = std::ssize(*open[kEventsInReview]),
      .restored = std::ssize(*open[kRestored])};
  backlog.attention += backlog.restored;
  for (const auto operations : {kOperations, kOperationsInReview}) {
    for (const OpenRecord& operation : *open[operations]) {
      ++(now - operation.due >= reconcile_after_ ? backlog.reconciling : backlog.pending);
      backlog.oldest_ms = std::max(backlog.oldest_ms, ToMillis(now - operation.due));
    }
  }
  if (backlog.unsent > 0) {
    backlog.lag_ms = std::max<std::int64_t>(0, ToMillis(now - open[kEvents]->front().due));
  }
  co_return backlog;
}

}  // namespace holdfast::orders
