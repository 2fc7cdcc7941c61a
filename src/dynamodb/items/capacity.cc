#include "dynamodb/items/requests.h"

namespace holdfast::items {

HalfUnits Consumed::total() const {
  HalfUnits sum = of_table;
  for (const auto* indexes : {&of_global, &of_local}) {
    for (const auto& [name, units] : *indexes) {
      sum += units;
    }
  }
  return sum;
}

void Consumed::Add(const Consumed& other) {
  of_table += other.of_table;
  for (const auto& [name, units] : other.of_global) {
    of_global[name] += units;
  }
  for (const auto& [name, units] : other.of_local) {
    of_local[name] += units;
  }
}

}  // namespace holdfast::items
