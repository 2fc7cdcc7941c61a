// An immutable snapshot of all table and stream definitions, which the Store publishes for its
// readers.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "dynamodb/items/clock_advances.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/stream.h"

namespace holdfast::items {

class Catalog {
 public:
  std::map<std::string, std::shared_ptr<const Table>, std::less<>> tables;
  StreamList streams;
  ClockAdvances clock;
  // The storage keys of items that are locked by held transactions (see Store::Hold).
  std::set<std::string, std::less<>> held;

  // Returns null if the table does not exist.
  const Table* Find(std::string_view name) const {
    const auto found = tables.find(name);
    return found == tables.end() ? nullptr : found->second.get();
  }
};

}  // namespace holdfast::items
