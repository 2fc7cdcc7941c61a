// Reads the stock of an item, which is divided into shards, and chooses the shards that an
// operation takes units from (rule O9 in docs/internals/protocols/orders.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "orders/core/records.h"
#include "orders/core/retry_context.h"

namespace holdfast::orders {

// An item with its shards. They are read one by one, so this is not a snapshot of a single moment.
struct Stock {
  Item item = {};
  std::vector<Shard> shards = {};

  Counts Sum() const;
  // Returns whether readers see the item. On a mirror, a removed one can have units, because
  // events arrive in any order and a restore of the home may have lost the removal.
  bool IsVisible() const { return item.exists() || Sum() != Counts(); }
};

// Reads items and their stock, and caches the item definitions. An item that does not exist is
// returned with a shard count of zero.
class StockReader {
 public:
  explicit StockReader(Environment& env) : env_(env) {}

  // Reads the definition of an item from the store.
  Task<Result<Item>> ReadItem(RetryContext& retry, Cause cause, const std::string& name);
  // Like ReadItem(), but may use the cache, so the item may have more shards by now. The absence of
  // an item is never cached. Neither is a currency other than `currency`, unless that is empty, so
  // that a request is not refused because of a currency that has been replaced.
  Task<Result<Item>> ReadCachedItem(RetryContext& retry, const std::string& name,
                                    std::string_view currency);
  // Reads an item and all of its shards from the store, in one request if it knows their number.
  Task<Result<Stock>> ReadStock(RetryContext& retry, Cause cause, const std::string& name);
  // Removes an item from the cache.
  void Invalidate(const std::string& name) { cache_.erase(name); }

 private:
  struct CachedItem {
    Item item;
    BootTime read_at{};
  };

  Item ParseAndCache(const std::string& name, const Record& shard_0);

  Environment& env_;
  std::unordered_map<std::string, CachedItem> cache_;
};

// Chooses where to take `quantity` units from. It prefers a single shard, searching from shard
// `first`, and otherwise uses as few as possible. The result is empty if there are not enough
// units.
std::vector<Allocation> AllocateUnits(const Stock& stock, std::int64_t quantity,
                                      std::int64_t first);
// Divides `quantity` evenly among the shards. The remainder goes to the shards from `first` on.
std::vector<Allocation> SpreadUnits(std::int64_t quantity, std::int64_t shards, std::int64_t first);

}  // namespace holdfast::orders
