// Reads a range of a table or index, one page at a time.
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

// A validated Query or Scan. It points into the catalog and the request. `table`, `filter` and
// `projection` must not be null.
struct RangeRead {
  const Table* table = nullptr;
  const Index* index = nullptr;  // null to read the table itself
  std::string begin = {};        // the first storage key, inclusive
  std::string end = {};          // the end of the range, exclusive
  bool backward = false;
  // A Query of a table without a sort key has only one page, whatever its limit.
  bool selects_one_item = false;
  bool consistent = false;
  const std::optional<expression::Condition>* filter = nullptr;
  const std::optional<std::vector<expression::Path>>* projection = nullptr;
  // Items are fetched from the table, because the index lacks a requested attribute.
  bool fetch_from_table = false;
  std::optional<std::uint32_t> limit = {};
};

// Reads until the range ends, the limit is reached, or kPageBytesMax bytes have been read.
Outcome<Page> ReadPage(const keyspace::View& view, const RangeRead& read);

}  // namespace holdfast::items
