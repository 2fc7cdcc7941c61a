// Where something lies within an item: a.b[3].c
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "dynamodb/values/value.h"

namespace holdfast::expression {

struct Path {
  std::string attribute;                                        // of the item
  std::vector<std::variant<std::string, std::uint32_t>> steps;  // into maps and lists
  friend bool operator==(const Path&, const Path&) = default;
};

// Null: nothing is there.
const values::Value* Find(const values::Map& item, const Path& path);

// The item with nothing but what lies at the paths: within their maps, and lists closed up.
values::Map Project(const values::Map& item, const std::vector<Path>& paths);

}  // namespace holdfast::expression
