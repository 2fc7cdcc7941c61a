// O9: the stock of an item in shards, and where units are taken from.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

// Each shard as it was when it was read, which is not one moment.
struct Stock {
  Item item = {};
  std::vector<Shard> shards = {};

  Counts Sum() const;
};

Task<Result<Item>> ReadItem(Errand& errand, Cause cause, const std::string& name);
// As it was read lately: it may have more shards by now. That there is none is never remembered.
Task<Result<Item>> RecallItem(Errand& errand, const std::string& name);
Task<Result<Stock>> ReadStock(Errand& errand, Cause cause, const std::string& name);

// From one shard if any has enough, looking from `first` on; else from as few as can be. None: they
// do not have that many.
std::vector<Part> TakeFrom(const Stock& stock, std::int64_t quantity, std::int64_t first);
// Evenly; what is left over goes to those from `first` on.
std::vector<Part> Spread(std::int64_t quantity, std::int64_t shards, std::int64_t first);

// Of two rounds of reads: no shard got units between its two reads. So between the rounds there was
// a moment at which the item had no more than the first one counts.
bool NothingCameIn(const Stock& first, const Stock& second);

}  // namespace holdfast::orders
