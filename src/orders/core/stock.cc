// Reads of items and shards, the item cache, and the choice of shards.
#include "orders/core/stock.h"

#include <algorithm>

namespace holdfast::orders {
namespace {

constexpr Duration kItemCacheTtl = Seconds(10);
constexpr std::size_t kCachedItemsMax = 100'000;

}  // namespace

Item StockReader::ParseAndCache(const std::string& name, const Record& shard_0) {
  Item item = ParseItem(name, shard_0);
  if (cache_.size() >= kCachedItemsMax) {
    cache_.clear();
  }
  if (item.exists()) {
    cache_[name] = {item, env_.MonotonicNow()};
  } else {
    cache_.erase(name);
  }
  return item;
}

Counts Stock::Sum() const {
  Counts sum;
  for (const Shard& shard : shards) {
    sum.Add(shard.counts);
  }
  return sum;
}

Task<Result<Item>> StockReader::ReadItem(RetryContext& retry, Cause cause,
                                         const std::string& name) {
  const Result<Record> record = co_await retry.Read(cause, ShardKey(name, 0));
  if (!record.ok()) {
    co_return record.error();
  }
  co_return ParseAndCache(name, *record);
}

Task<Result<Item>> StockReader::ReadCachedItem(RetryContext& retry, const std::string& name,
                                               std::string_view currency) {
  const auto cached = cache_.find(name);
  if (cached != cache_.end() && env_.MonotonicNow() - cached->second.read_at < kItemCacheTtl &&
      (currency.empty() || cached->second.item.currency.empty() ||
       cached->second.item.currency == currency)) {
    co_return cached->second.item;
  }
  co_return co_await ReadItem(retry, Cause::kPlan, name);
}

Task<Result<Stock>> StockReader::ReadStock(RetryContext& retry, Cause cause,
                                           const std::string& name) {
  const Result<Record> first = co_await retry.Read(cause, ShardKey(name, 0));
  if (!first.ok()) {
    co_return first.error();
  }
  Stock stock{.item = ParseAndCache(name, *first)};
  stock.shards.push_back(ParseShard(*first));
  std::vector<Key> keys;
  for (std::int64_t shard = 1; shard < stock.item.shards; ++shard) {
    keys.push_back(ShardKey(name, shard));
  }
  const Result<std::vector<Record>> others = co_await retry.ReadAll(cause, keys);
  if (!others.ok()) {
    co_return others.error();
  }
  for (const Record& record : *others) {
    stock.shards.push_back(ParseShard(record));
  }
  co_return stock;
}

std::vector<Allocation> AllocateUnits(const Stock& stock, std::int64_t quantity,
                                      std::int64_t first) {
  HF_CHECK(first >= 0 && first < std::ssize(stock.shards),
           "the search starts at a shard that was read");
  std::vector<Allocation> parts;
  for (std::size_t i = 0; i < stock.shards.size(); ++i) {
    const std::size_t shard = (static_cast<std::size_t>(first) + i) % stock.shards.size();
    parts.push_back({static_cast<std::int64_t>(shard),
                     std::min(quantity, stock.shards[shard].counts.available)});
  }
  std::stable_sort(parts.begin(), parts.end(), [](const Allocation& a, const Allocation& b) {
    return a.quantity > b.quantity;
  });
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (parts[i].quantity >= quantity) {
      parts[i].quantity = quantity;
      parts.resize(i + 1);
      return parts;
    }
    quantity -= parts[i].quantity;
  }
  return {};
}

std::vector<Allocation> SpreadUnits(std::int64_t quantity, std::int64_t shards,
                                    std::int64_t first) {
  HF_CHECK(first >= 0 && first < shards, "the remainder starts at an existing shard");
  std::vector<Allocation> parts;
  for (std::int64_t i = 0; i < std::min(shards, quantity); ++i) {
    parts.push_back({(first + i) % shards, quantity / shards + (i < quantity % shards ? 1 : 0)});
  }
  return parts;
}

bool NoUnitsAdded(const Stock& first, const Stock& second) {
  return std::equal(first.shards.begin(), first.shards.end(), second.shards.begin(),
                    second.shards.end(),
                    [](const Shard& a, const Shard& b) { return a.rev == b.rev; });
}

}  // namespace holdfast::orders
