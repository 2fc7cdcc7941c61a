// Reads of items and shards, the item cache, and the choice of shards.
#include "orders/core/stock.h"

#include <algorithm>

#include "common/base/errors.h"

namespace holdfast::orders {
namespace {

constexpr Duration kItemCacheTtl = Seconds(10);
constexpr std::size_t kCachedItemsMax = 100'000;

BatchRead MakeShardsRead(const std::string& item, std::int64_t first, std::int64_t end) {
  BatchRead batch{Table::kStock};
  for (std::int64_t shard = first; shard < end; ++shard) {
    batch.ids.push_back(ShardKey(item, shard).id);
  }
  return batch;
}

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
  const auto cached = cache_.find(name);
  Stock stock{.item = cached == cache_.end() ? Item{.shards = 1} : cached->second.item};
  // Shard 0 may say that there are more shards than the cache knew.
  while (std::ssize(stock.shards) < stock.item.shards) {
    const std::int64_t first = std::ssize(stock.shards);
    BatchRead batch = MakeShardsRead(name, first, stock.item.shards);
    stock.shards.resize(static_cast<std::size_t>(stock.item.shards));
    const Result<std::vector<Record>> records = co_await retry.ReadBatch(cause, std::move(batch));
    if (!records.ok()) {
      co_return records.error();
    }
    const Record missing;
    const Record* shard_0 = &missing;
    for (const Record& record : *records) {
      const auto number = static_cast<std::size_t>(SplitKey(GetText(record, kId)).second);
      if (number >= stock.shards.size()) {
        co_return UnavailableError("the store returned a record that was not requested");
      }
      stock.shards[number] = ParseShard(record);
      shard_0 = number == 0 ? &record : shard_0;
    }
    if (first == 0) {
      stock.item = ParseAndCache(name, *shard_0);
    }
  }
  stock.shards.resize(static_cast<std::size_t>(std::max<std::int64_t>(1, stock.item.shards)));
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

}  // namespace holdfast::orders
