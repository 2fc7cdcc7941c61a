#include "service/replication/trim_plan.h"

#include <algorithm>
#include <set>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::engine {

std::optional<TrimPlan> PlanTrim(const std::vector<PeerState>& nodes, const TrimLimits& limits) {
  HF_CHECK(limits.is_too_large || !limits.is_overdue, "only a large log is overdue");
  TrimPlan plan{limits.last_index, {}};
  std::set<std::string> zones;
  std::set<std::string> zones_with_copy;
  for (const PeerState& node : nodes) {
    const journal::etcd::NodeRecord& record = node.record;
    zones.insert(record.zone);
    if (node.alive && record.snapshot_index >= limits.first_index) {
      plan.holders.push_back({node.name, record.snapshot_index, record.snapshot_hash});
      plan.first_index = std::min(plan.first_index, record.snapshot_index + 1);
      zones_with_copy.insert(record.zone);
    } else if (node.alive && !limits.is_overdue && !Planted(Bug::kTrimsBeyondStandby)) {
      return std::nullopt;
    }
  }
  const std::size_t majority =
      Planted(Bug::kTrimsBehindTwoCopies) ? 2 : std::max(nodes.size(), limits.machines) / 2 + 1;
  const std::size_t copies_min = limits.is_too_large && limits.machines == 0 ? 1 : majority;
  const std::size_t zones_min = limits.is_too_large || zones.size() == 1 ? 1 : 2;
  if (plan.holders.size() < copies_min || zones_with_copy.size() < zones_min ||
      plan.first_index <= limits.first_index) {
    return std::nullopt;
  }
  return plan;
}

}  // namespace holdfast::engine
