// Computes the backlog from the oldest entries in the index of unfinished work.
#include "orders/core/backlog.h"

#include <algorithm>

#include "orders/core/destinations.h"
#include "orders/core/open_index.h"
#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kCounted = 1000;

Task<Result<std::vector<OpenRecord>>> ReadCounted(StoreClient& store, Table table,
                                                  std::vector<std::string> lanes) {
  co_return co_await ReadOldestOpen(store, table, lanes,
                                    (kCounted + lanes.size() - 1) / lanes.size());
}

std::int64_t AgeOfOldest(const std::vector<OpenRecord>& open, WallTime now) {
  return open.empty() ? 0 : std::max<std::int64_t>(0, ToMillis(now - open.front().due));
}

DestinationBacklog::State GetDestinationState(const Destinations& stored,
                                              const std::vector<std::string>& configured,
                                              const std::string& name) {
  if (stored.stopped.contains(name)) {
    return DestinationBacklog::State::kStopped;
  }
  if (std::find(configured.begin(), configured.end(), name) == configured.end()) {
    return DestinationBacklog::State::kUnconfigured;
  }
  return stored.Serves(name, configured) ? DestinationBacklog::State::kActive
                                         : DestinationBacklog::State::kUnregistered;
}

}  // namespace

Task<Result<Backlog>> BacklogReader::Read() {
  // These are the places of the reads.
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
    reads.push_back(ReadCounted(store_, table, lanes));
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
  backlog.lag_ms = AgeOfOldest(*open[kEvents], now);
  // Delivery records are read after the events, so that one which is being distributed is not
  // missed.
  const Status added = co_await AddDestinations(backlog);
  if (!added.ok()) {
    co_return added.error();
  }
  co_return backlog;
}

// Adds the destinations to a backlog that has only the events themselves so far.
Task<Status> BacklogReader::AddDestinations(Backlog& backlog) {
  RetryContext retry(store_, Seconds(1));
  const Result<Destinations> stored = co_await ReadDestinations(retry);
  if (!stored.ok()) {
    co_return stored.error();
  }
  for (const std::string& name : stored->Names(configured_)) {
    backlog.destinations.push_back({name, GetDestinationState(*stored, configured_, name),
                                    backlog.unsent, backlog.refused, backlog.lag_ms});
  }
  for (DestinationBacklog& destination : backlog.destinations) {
    if (!stored->registered.contains(destination.name)) {
      continue;
    }
    const std::vector<std::string> review(1, DeliveryPrefix(destination.name) + kReviewLane);
    const auto read_refused = ReadCounted(store_, Table::kEvents, review);
    const auto unsent = co_await ReadCounted(store_, Table::kEvents,
                                             DeliveryLanes(store_.seal(), destination.name));
    const auto refused = co_await read_refused;
    if (!unsent.ok() || !refused.ok()) {
      co_return unsent.ok() ? refused.error() : unsent.error();
    }
    destination.unsent += std::ssize(*unsent);
    destination.refused += std::ssize(*refused);
    destination.lag_ms = std::max(destination.lag_ms, AgeOfOldest(*unsent, env_.NowMillis()));
    backlog.unsent += std::ssize(*unsent);
    backlog.refused += std::ssize(*refused);
    backlog.lag_ms = std::max(backlog.lag_ms, destination.lag_ms);
  }
  co_return Status();
}

}  // namespace holdfast::orders
