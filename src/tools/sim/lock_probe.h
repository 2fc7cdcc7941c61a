// A liveness check that keeps requesting a lock, to see whether it can be acquired at all.
#pragma once

#include <optional>
#include <string>

#include "common/base/time.h"
#include "service/core/command.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// This is long enough for a lease, its grace period after a failover, and a queue of waiters.
constexpr Duration kLockWithin = Seconds(60);

struct ProbedLock {
  std::optional<core::Token> token;  // It is empty if the lock was not granted.
  std::string last_response = "no response";
};

// Advances time until the lock is granted or `within` has passed. It sends to any running node, and
// retries after a refusal with a new request id. All its request ids start with `id`.
ProbedLock ProbeLock(Site& site, const std::string& resource, const std::string& id,
                     Duration within);

}  // namespace holdfast::sim
