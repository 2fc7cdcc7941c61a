// Counts and logs the refusals of Redis commands. It is used only on the thread of its front.
#pragma once

#include <array>
#include <cstdint>

#include "common/base/log_throttle.h"
#include "service/redis_locks/refusal.h"

namespace holdfast::observe {
class Telemetry;
}

namespace holdfast::resp {

class RefusalReporter {
 public:
  // `telemetry` may be null, and must otherwise outlive the reporter.
  explicit RefusalReporter(observe::Telemetry* telemetry);

  void Report(const redis_locks::RefusalNote& note, const redis_locks::RefusedClient& client);

 private:
  // Each reason is throttled on its own, so that a frequent one cannot hide the others.
  struct ReasonLog {
    log::Throttle throttle;
    std::uint64_t unlogged = 0;
  };

  observe::Telemetry* telemetry_;
  std::array<ReasonLog, redis_locks::kRefusalNames.size()> logs_;
};

}  // namespace holdfast::resp
