// A document path, such as a.b[3].c, which addresses a value inside an item.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "dynamodb/values/value.h"

namespace holdfast::expression {

struct Path {
  std::string attribute;                                        // the top-level attribute
  std::vector<std::variant<std::string, std::uint32_t>> steps;  // map keys and list indexes
  friend bool operator==(const Path&, const Path&) = default;
};

// Returns null if the item has no value at the path.
const values::Value* Find(const values::Map& item, const Path& path);

// Returns the item with only the values at the paths. Enclosing maps are kept, and the selected
// elements of a list become adjacent.
values::Map Project(const values::Map& item, const std::vector<Path>& paths);

}  // namespace holdfast::expression
