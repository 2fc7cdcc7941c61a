// Decides which period a call of a periodic job belongs to, and for how long it may still start.
//
// The leader does this before it writes the check to the log, which gets only the result. Replicas
// therefore cannot diverge when their zone files differ. Not thread-safe.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "service/core/command.h"
#include "service/core/outcome.h"
#include "service/engine/time_zones.h"

namespace holdfast::engine {

class PeriodChecks {
 public:
  explicit PeriodChecks(TimeZoneLoader load_time_zone) : load_time_zone_(load_time_zone) {}

  // Fails if the command names an unknown time zone. Every command of a batch must have passed it.
  Status CheckTimeZone(const core::Command& command) const;
  // Replaces the CallPeriod of each check in the batch, whose stamps must be set.
  void Resolve(core::Batch& batch);
  // Completes the outcomes of the batch that was resolved last.
  void AddTimeLeft(std::vector<core::Outcome>& outcomes) const;

 private:
  // Returns the time that the caller has left.
  Duration Resolve(core::CheckRun& check) const;

  const TimeZoneLoader load_time_zone_;
  std::vector<std::pair<std::size_t, Duration>> time_left_;  // By position in the batch.
};

}  // namespace holdfast::engine
