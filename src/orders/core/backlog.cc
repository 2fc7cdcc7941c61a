#include "orders/core/backlog.h"

#include "orders/core/open_index.h"

namespace holdfast::orders {

Task<Result<Survey>> TakeSurvey(Shop& shop) {
  constexpr std::size_t kCounted = 1000;
  enum { kOperations, kEvents, kOperationsAside, kEventsAside, kOrdersAside };
  const std::vector<std::string> aside(1, kAside);
  std::vector<Task<Result<std::vector<Open>>>> reads;
  for (const Table table : {Table::kOperations, Table::kEvents}) {
    reads.push_back(OldestOpen(shop, table, Lanes(), kCounted / Lanes().size()));
  }
  for (const Table table : {Table::kOperations, Table::kEvents, Table::kOrders}) {
    reads.push_back(OldestOpen(shop, table, aside, kCounted));
  }
  const std::vector<Result<std::vector<Open>>> open = co_await All(reads);
  for (const auto& read : open) {
    if (!read.ok()) {
      co_return read.error();
    }
  }
  const WallTime now = shop.Now();
  Survey survey{.attention = std::ssize(*open[kOperationsAside]) + std::ssize(*open[kOrdersAside]),
                .unsent = std::ssize(*open[kEvents]),
                .refused = std::ssize(*open[kEventsAside])};
  for (const auto operations : {kOperations, kOperationsAside}) {
    for (const Open& operation : *open[operations]) {
      ++(now - operation.due >= shop.settings.reconcile_after ? survey.reconciling
                                                              : survey.pending);
      survey.oldest_ms = std::max(survey.oldest_ms, ToMillis(now - operation.due));
    }
  }
  if (survey.unsent > 0) {
    survey.lag_ms = std::max<std::int64_t>(0, ToMillis(now - open[kEvents]->front().due));
  }
  co_return survey;
}

}  // namespace holdfast::orders
