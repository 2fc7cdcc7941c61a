// The rules of one call of a job that runs once (rule C25): which check comes next, for how long
// the caller waits, and when its run is missed. No I/O, no clock; not thread-safe.
#pragma once

#include <optional>

#include "common/base/time.h"
#include "holdfast/run_once.h"

namespace holdfast::client {

class RunCall {
 public:
  // The call begins at `now`. Without `wait`, only its period limits it.
  RunCall(Once once, std::optional<Duration> wait, BootTime now);

  // What the next check asks. The first response that says "due" turns a period into its key.
  const Once& once() const { return once_; }
  Duration Elapsed(BootTime now) const { return now - began_; }
  void RecordDue(const DueRun& due);

  // Returns for how long the caller still waits, or nothing if that has no limit.
  std::optional<Duration> WaitLeft(BootTime now) const;
  // Whether it is too late to start the job.
  bool IsMissed(BootTime now) const { return now >= missed_at_; }
  // Whether the run is missed when the wait is over, because the caller would have waited longer.
  bool WaitsUntilMissed() const { return missed_at_ < wait_ends_; }

 private:
  Once once_;
  const BootTime began_;
  const BootTime wait_ends_;
  BootTime missed_at_;
};

}  // namespace holdfast::client
