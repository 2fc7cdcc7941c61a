// At most one round of an item is in flight, so the reads of a sale follow the store's speed and
// not the number of buyers.
#include "orders/core/stock_rounds.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kItemsMax = 10'000;

bool IsShort(const Stock& stock, std::int64_t quantity) {
  // A shard can be below zero after a promotion, which does not stop the others from selling.
  for (const Shard& shard : stock.shards) {
    quantity -= std::max<std::int64_t>(0, shard.counts.available);
  }
  return quantity > 0;
}

}  // namespace

// If no shard gained units between its two reads, then at the moment between the rounds it had no
// more than the earlier one found.
bool StockRounds::Round::ProvesShortage(std::int64_t quantity) const {
  return earlier != nullptr && IsShort(*earlier, quantity) &&
         std::equal(earlier->shards.begin(), earlier->shards.end(), stock->shards.begin(),
                    stock->shards.end(),
                    [](const Shard& a, const Shard& b) { return a.rev == b.rev; });
}

bool StockRounds::WasShort(const std::string& item, std::int64_t quantity) const {
  const auto found = items_.find(item);
  return found != items_.end() && found->second.last != nullptr &&
         IsShort(*found->second.last, quantity);
}

Task<Result<StockRounds::Round>> StockRounds::Read(RetryContext& retry, const std::string& item) {
  if (items_.size() >= kItemsMax && !items_.contains(item)) {
    std::erase_if(items_, [](const auto& one) { return !one.second.is_reading; });
  }
  ItemRounds& rounds = items_[item];
  const Promise<Result<Round>> next;
  if (Planted(Bug::kSoldOutFromMemory) && WasShort(item, 1)) {
    next.Keep(Round{rounds.last, rounds.last});
    return next.Wait();
  }
  rounds.deadline =
      rounds.waiting.empty() ? retry.deadline() : std::min(rounds.deadline, retry.deadline());
  rounds.waiting.push_back(next);
  if (!std::exchange(rounds.is_reading, true)) {
    tasks_.Add(ReadWhileWanted(retry.store(), item, rounds));
  }
  return next.Wait();
}

Task<> StockRounds::ReadWhileWanted(StoreClient& store, std::string item, ItemRounds& rounds) {
  while (!rounds.waiting.empty()) {
    const std::vector<Promise<Result<Round>>> callers = std::exchange(rounds.waiting, {});
    RetryContext retry(store, rounds.deadline - store.env().MonotonicNow());
    Result<Stock> stock = co_await reader_.ReadStock(retry, Cause::kPlan, item);
    Round round{.stock = nullptr, .earlier = rounds.last};
    if (stock.ok()) {
      round.stock = rounds.last = std::make_shared<const Stock>(std::move(*stock));
    }
    for (const Promise<Result<Round>>& caller : callers) {
      caller.Keep(round.stock != nullptr ? Result<Round>(round) : stock.error());
    }
  }
  rounds.is_reading = false;
  co_return Done();
}

}  // namespace holdfast::orders
