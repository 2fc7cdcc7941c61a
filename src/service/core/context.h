// What one batch brings to the parts while it is applied, and where a query looks from.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "common/base/time.h"
#include "service/core/event.h"
#include "service/core/grace.h"
#include "service/core/limits.h"
#include "service/core/old_rules.h"
#include "service/core/terms.h"
#include "service/core/timers.h"

namespace holdfast::core {

struct Context {
  Timestamp now{};
  Timestamp previous{};  // state time of the batch before
  WallTime wall{};       // That of the batch. It may fall, so it is only for display.
  std::uint64_t index = 0;
  Timers& timers;
  const EpochFloors& floors;
  Applied& out;
  std::size_t due_left = 0;     // how much more may be expired, drained and forgotten in this batch
  bool grants_blocked = false;  // by a RecoverState
  std::uint32_t feature_level = 0;  // That at the start of the batch.
  WallTime highest_wall{};          // The highest wall time of any batch so far.
  std::size_t hand_overs_left = kHandOversPerBatchMax;

  bool Follows(OldRule rule) const { return FollowsOldRule(rule, feature_level); }
};

// Whose command it is, and the namespace that it goes to, which exists; 0 if it has none.
struct Origin {
  NamespaceId name_space = 0;
  const std::string& principal;
};

struct Look {
  const EpochFloors& floors;
  Timestamp as_of{};  // the present for durations
  NamespaceId name_space = 0;
  WallTime highest_wall{};  // As in Context. Only a query has it.
};

}  // namespace holdfast::core
