// Makes "out of stock" cheap to prove (rule O9 in docs/internals/protocols/orders.md). The proof
// needs two rounds of reads of an item's shards, but only the second must follow the request. The
// last round of each item is therefore kept, and concurrent requests share the next one.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "orders/core/stock.h"

namespace holdfast::orders {

class StockRounds {
 public:
  struct Round {
    std::shared_ptr<const Stock> stock;
    // A round that had ended when this one began. It is null if there was none.
    std::shared_ptr<const Stock> earlier;

    // Returns whether the item had fewer than `quantity` units when this round began.
    bool ProvesShortage(std::int64_t quantity) const;
  };

  explicit StockRounds(StockReader& reader) : reader_(reader) {}

  // Returns a round that begins after this call, so it shows every unit that was booked before.
  Task<Result<Round>> Read(RetryContext& retry, const std::string& item);
  // Returns whether the last round found fewer than `quantity` units. It may be of any age.
  bool WasShort(const std::string& item, std::int64_t quantity) const;
  StockReader& reader() const { return reader_; }

 private:
  struct ItemRounds {
    std::shared_ptr<const Stock> last;
    bool is_reading = false;
    // The callers that wait for the next round, and the earliest of their deadlines.
    std::vector<Promise<Result<Round>>> waiting;
    BootTime deadline{};
  };

  Task<> ReadWhileWanted(StoreClient& store, std::string item, ItemRounds& rounds);

  StockReader& reader_;
  std::unordered_map<std::string, ItemRounds> items_;
  // A round has a task of its own, because the caller that starts it may be cancelled.
  TaskGroup tasks_;
};

}  // namespace holdfast::orders
