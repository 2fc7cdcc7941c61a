#include "service/cluster/marker.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::cluster {

MarkerStep PlanMarker(const std::optional<std::string>& marker, bool may_have_run,
                      const Machines& machines, const Observation& seen) {
  HF_CHECK(!machines.empty(), "a cluster has machines");
  if (marker.has_value() && marker->empty()) {
    return {MarkerStep::Kind::kDone};
  }
  // A founder that has recorded its intent needs no further permit.
  const bool is_used = std::ranges::any_of(seen.contacts, [](const Contact& contact) {
    return contact.report.has_value() && contact.report->membership.phase != Phase::kEmpty;
  });
  if (is_used || may_have_run) {
    return {MarkerStep::Kind::kStore};
  }
  const std::string volumes = seen.DescribeEmptyVolumes(machines);
  if (volumes.empty()) {
    return {MarkerStep::Kind::kWait};
  }
  if (!marker.has_value()) {
    return {MarkerStep::Kind::kStore, volumes};
  }
  // With other volumes, nobody can tell what has happened on those of the marker.
  return volumes == *marker || Planted(Bug::kMarkerIgnoresVolumes)
             ? MarkerStep{MarkerStep::Kind::kGrantPermit, volumes}
             : MarkerStep{MarkerStep::Kind::kDone};
}

}  // namespace holdfast::cluster
