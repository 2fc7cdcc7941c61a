// All tables at one moment, for those who read: it never changes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "dynamodb/items/schema.h"
#include "dynamodb/items/write_buffer.h"

namespace holdfast::items {

class Catalog {
 public:
  std::map<std::string, std::shared_ptr<const Table>, std::less<>> tables;
  // Keys in the keyspace of items that a transaction holds, which is between its decision and its
  // commit.
  std::set<std::string, std::less<>> held;

  const Table* Find(std::string_view name) const {
    const auto found = tables.find(name);
    return found == tables.end() ? nullptr : found->second.get();
  }
};

}  // namespace holdfast::items
