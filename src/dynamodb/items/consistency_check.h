// Checks that the indexes, expiry records and table sizes in a keyspace match its items, and that
// its streams can be read. Tests use it, and so does `holdfast-dynamodb --check`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::items {

struct ConsistencyReport {
  std::uint64_t tables = 0;
  std::uint64_t items = 0;
  std::uint64_t entries = 0;          // index entries
  std::vector<std::string> findings;  // empty if the data is consistent
};

// Reads the whole keyspace in constant memory, and reports at most `findings_max` findings.
Result<ConsistencyReport> CheckConsistency(const keyspace::Keyspace& keyspace,
                                           std::size_t findings_max = 20);

}  // namespace holdfast::items
