// Reads a range of items, of a table or of one of its indexes, page by page.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::items {

constexpr std::size_t kPageBytesMax = std::size_t{1} << 20U;

struct Walk {
  const Table* table = nullptr;
  const Index* index = nullptr;  // null: the table itself
  std::string begin = {};        // keys in the keyspace: from here
  std::string end = {};          // up to below that
  bool backward = false;
  bool consistent = false;
  const std::optional<expression::Condition>* filter = nullptr;
  const std::optional<std::vector<expression::Path>>* projection = nullptr;
  bool fetches = false;  // the items from the table, since the index lacks something
  std::optional<std::uint32_t> limit = {};
};

Answer<Page> ReadPage(const keyspace::View& view, const Walk& walk);

}  // namespace holdfast::items
