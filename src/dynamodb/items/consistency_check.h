// Looks at everything that a keyspace holds and says what does not fit together: items against
// their indexes, times to live and the sizes of their tables. For tests, and for operators after a
// repair.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::items {

struct Checked {
  std::uint64_t tables = 0;
  std::uint64_t items = 0;
  std::uint64_t entries = 0;          // of indexes
  std::vector<std::string> findings;  // empty: all is well
};

// Reads all of it, in memory that does not grow with it. At most `findings_max` are listed.
Result<Checked> CheckAll(const keyspace::Keyspace& keyspace, std::size_t findings_max = 20);

}  // namespace holdfast::items
