// DynamoDB's capacity units. The store reports what each request consumes, but never throttles.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

namespace holdfast::items {

// Capacity is counted in half units, because an eventually consistent read costs half a unit.
using HalfUnits = std::int64_t;

// Returns the cost of a write: one unit per started KiB, and at least one.
HalfUnits WriteUnits(std::size_t bytes);
// Returns the cost of a read: one unit per started 4 KiB, and at least one. It is halved unless the
// read is consistent.
HalfUnits ReadUnits(std::size_t bytes, bool consistent);

// The capacity that a request consumed on one table and its indexes.
struct ConsumedCapacity {
  std::string table = {};
  bool writes = false;  // true for write units, false for read units
  HalfUnits table_units = 0;
  std::map<std::string, HalfUnits> global_index_units = {};  // keyed by index name
  std::map<std::string, HalfUnits> local_index_units = {};

  HalfUnits total() const;
  // `other` must have the same `table` and `writes`.
  void Add(const ConsumedCapacity& other);
};

}  // namespace holdfast::items
