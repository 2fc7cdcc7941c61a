// Decides how far the log may be trimmed, from what the nodes say about their snapshots.
//
// An entry may go when a synced snapshot contains it on every live node, on a majority of the
// nodes, and in two zones if there are two (I15). The snapshot of a silent node does not count,
// because its disk may be gone. TrimLimits says when these rules give way, so that etcd does not
// fill up.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/engine/status.h"

namespace holdfast::engine {

struct TrimPlan {
  std::uint64_t first_index = 0;  // The entries below it go.
  // A snapshot that the plan relies on. The log must confirm its hash first.
  struct Holder {
    std::string node;
    std::uint64_t index = 0;
    Id128 hash{};
  };
  std::vector<Holder> holders;
};

struct TrimLimits {
  std::uint64_t first_index = 1;
  std::uint64_t last_index = 0;  // This entry always stays.
  // If the machines run their own etcd, there are at least this many. It is 0 for an external etcd.
  std::size_t machines = 0;
  // The log no longer waits for a second zone. With an external etcd, where a single node can
  // serve, it does not wait for a majority either.
  bool is_too_large = false;
  // It has been too large for a while, and leaves behind the live nodes that store no snapshots.
  bool is_overdue = false;
};

std::optional<TrimPlan> PlanTrim(const std::vector<PeerState>& nodes, const TrimLimits& limits);

}  // namespace holdfast::engine
