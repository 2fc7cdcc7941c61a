// Computes and sums capacity units.
#include "dynamodb/items/capacity.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::items {
namespace {

constexpr std::size_t kWriteUnitBytes = 1024;
constexpr std::size_t kReadUnitBytes = 4096;

}  // namespace

HalfUnits WriteUnits(std::size_t bytes) {
  return 2 * static_cast<HalfUnits>(
                 std::max<std::size_t>(1, (bytes + kWriteUnitBytes - 1) / kWriteUnitBytes));
}

HalfUnits ReadUnits(std::size_t bytes, bool consistent) {
  const std::size_t blocks =
      std::max<std::size_t>(1, (bytes + kReadUnitBytes - 1) / kReadUnitBytes);
  return (consistent ? 2 : 1) * static_cast<HalfUnits>(blocks);
}

HalfUnits ConsumedCapacity::total() const {
  HalfUnits sum = table_units;
  for (const auto* indexes : {&global_index_units, &local_index_units}) {
    for (const auto& [name, units] : *indexes) {
      sum += units;
    }
  }
  return sum;
}

void ConsumedCapacity::Add(const ConsumedCapacity& other) {
  HF_CHECK(table == other.table && writes == other.writes,
           "capacity is summed per table, and reads separately from writes");
  table_units += other.table_units;
  for (const auto& [name, units] : other.global_index_units) {
    global_index_units[name] += units;
  }
  for (const auto& [name, units] : other.local_index_units) {
    local_index_units[name] += units;
  }
}

}  // namespace holdfast::items
