#include "orders/core/stock.h"

#include <algorithm>

namespace holdfast::orders {
namespace {

constexpr Duration kItemMemory = Seconds(10);
constexpr std::size_t kItemsRemembered = 100'000;

Item Remember(Shop& shop, const std::string& name, const Record& shard_0) {
  Item item = ItemOf(name, shard_0);
  if (shop.known_items.size() >= kItemsRemembered) {
    shop.known_items.clear();
  }
  if (item.shards > 0) {
    shop.known_items[name] = {item, shop.world.Ticks()};
  }
  return item;
}

}  // namespace

Counts Stock::Sum() const {
  Counts sum;
  for (const Shard& shard : shards) {
    sum.Add(shard.counts);
  }
  return sum;
}

Task<Result<Item>> ReadItem(Errand& errand, Cause cause, const std::string& name) {
  const Result<Record> record = co_await errand.Read(cause, ShardKey(name, 0));
  if (!record.ok()) {
    co_return record.error();
  }
  co_return Remember(errand.shop(), name, *record);
}

Task<Result<Item>> RecallItem(Errand& errand, const std::string& name) {
  Shop& shop = errand.shop();
  const auto known = shop.known_items.find(name);
  if (known != shop.known_items.end() && shop.world.Ticks() - known->second.second < kItemMemory) {
    co_return known->second.first;
  }
  co_return co_await ReadItem(errand, Cause::kPlan, name);
}

Task<Result<Stock>> ReadStock(Errand& errand, Cause cause, const std::string& name) {
  const Result<Record> first = co_await errand.Read(cause, ShardKey(name, 0));
  if (!first.ok()) {
    co_return first.error();
  }
  Stock stock{.item = Remember(errand.shop(), name, *first)};
  stock.shards.push_back(ShardOf(*first));
  std::vector<Key> keys;
  for (std::int64_t shard = 1; shard < stock.item.shards; ++shard) {
    keys.push_back(ShardKey(name, shard));
  }
  const Result<std::vector<Record>> others = co_await errand.ReadAll(cause, keys);
  if (!others.ok()) {
    co_return others.error();
  }
  for (const Record& record : *others) {
    stock.shards.push_back(ShardOf(record));
  }
  co_return stock;
}

std::vector<Part> TakeFrom(const Stock& stock, std::int64_t quantity, std::int64_t first) {
  std::vector<Part> parts;
  for (std::size_t i = 0; i < stock.shards.size(); ++i) {
    const std::size_t shard = (static_cast<std::size_t>(first) + i) % stock.shards.size();
    parts.push_back({static_cast<std::int64_t>(shard),
                     std::min(quantity, stock.shards[shard].counts.available)});
  }
  std::stable_sort(parts.begin(), parts.end(),
                   [](const Part& a, const Part& b) { return a.quantity > b.quantity; });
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

std::vector<Part> Spread(std::int64_t quantity, std::int64_t shards, std::int64_t first) {
  std::vector<Part> parts;
  for (std::int64_t i = 0; i < std::min(shards, quantity); ++i) {
    parts.push_back({(first + i) % shards, quantity / shards + (i < quantity % shards ? 1 : 0)});
  }
  return parts;
}

bool NothingCameIn(const Stock& first, const Stock& second) {
  return std::equal(first.shards.begin(), first.shards.end(), second.shards.begin(),
                    second.shards.end(),
                    [](const Shard& a, const Shard& b) { return a.rev == b.rev; });
}

}  // namespace holdfast::orders
