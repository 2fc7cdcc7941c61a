// Looks at the index of what is open. The index may be behind: whoever acts reads the record first.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

// Goes round and round in portions, each from where the last one ended, so that what cannot be
// finished hides nothing behind it.
class Sweep {
 public:
  Sweep(Shop& shop, Table table, const std::vector<std::string>& lanes);

  // The keys of up to so many records that are due by then.
  Task<Result<std::vector<std::string>>> Next(WallTime until, std::size_t limit);

 private:
  Shop& shop_;
  std::vector<Select> lanes_;
  std::size_t next_ = 0;
};

// Waits for a service's next look, and says how long overdue a record has to be for it. One that
// does not lead looks rarely, at what the leader should long have done: that one may be elected and
// not reach the store. `more`: the last look has left work.
Task<Duration> AwaitLook(Shop& shop, Duration every, bool more);

struct Open {
  std::string id;
  WallTime due{};
};
// The oldest of each lane, up to so many of each, oldest first. Gives up soon.
Task<Result<std::vector<Open>>> OldestOpen(Shop& shop, Table table,
                                           const std::vector<std::string>& lanes, std::size_t each);

}  // namespace holdfast::orders
