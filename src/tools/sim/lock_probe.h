// Asks for a lock as somebody who has all the time, to see whether it can be had at all.
#pragma once

#include <optional>
#include <string>

#include "common/base/time.h"
#include "service/core/command.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// Enough for a lease, its grace after a failover, and a queue.
constexpr Duration kLockWithin = Seconds(60);

struct ProbedLock {
  std::optional<core::Token> token;
  std::string said = "no answer";  // if it was not had
};

// Lets time run until the lock is had, at most `within`. Asks at any node that runs, again after a
// refusal, under request ids that begin with `id`.
ProbedLock ProbeLock(Site& site, const std::string& resource, const std::string& id,
                     Duration within);

}  // namespace holdfast::sim
