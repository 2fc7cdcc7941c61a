// Reads the index of unfinished work: pending operations, held orders and unsent events. The index
// may lag behind its table, so a caller must read a record before it acts on it.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

// Cycles through some lanes (partitions) of the index. Each call continues where the last one
// stopped, so records that cannot be finished do not hide the ones behind them.
class OpenIndexCursor {
 public:
  // With `review`, the cursor reads the lane for manual review, and otherwise all others. `prefix`
  // selects the lanes of a destination.
  OpenIndexCursor(StoreClient& store, Table table, bool review, std::string prefix = {})
      : store_(store), table_(table), review_(review), prefix_(std::move(prefix)) {}

  // Returns the ids of up to `limit` records that are due by `until`.
  Task<Result<std::vector<std::string>>> Next(WallTime until, std::size_t limit);

 private:
  StoreClient& store_;
  const Table table_;
  const bool review_;
  const std::string prefix_;
  std::vector<PageQuery> lanes_;
  std::size_t next_ = 0;
};

// One entry of the index.
struct OpenRecord {
  std::string id;
  WallTime due{};
};
// Returns the `per_lane` oldest entries of each lane, merged oldest first. It retries for one
// second only.
Task<Result<std::vector<OpenRecord>>> ReadOldestOpen(StoreClient& store, Table table,
                                                     const std::vector<std::string>& lanes,
                                                     std::size_t per_lane);

}  // namespace holdfast::orders
