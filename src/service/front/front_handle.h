// What a server knows of a front with a thread and a loop of its own.
#pragma once

#include <cstddef>
#include <string>

#include "common/base/clock.h"
#include "common/base/time.h"
#include "service/api/auth.h"
#include "service/engine/runner.h"
#include "service/front/loop.h"

namespace holdfast::observe {
class AuditLog;
class Telemetry;
}  // namespace holdfast::observe

namespace holdfast::quota {
class CoordinatorThread;
}  // namespace holdfast::quota

namespace holdfast::front {

// All of it outlives the front.
struct FrontContext {
  engine::Runner& runner;
  Clock& clock;
  const api::Authenticator& authenticator;
  observe::AuditLog* audit;  // null without one
  observe::Telemetry* telemetry;
  quota::CoordinatorThread* quota;
  std::size_t max_calls = 0;
  AgentHooks* agent_hooks = nullptr;  // Null at a server.
};

class FrontHandle {
 public:
  virtual ~FrontHandle() = default;
  // Takes nothing new, answers those that wait with UNAVAILABLE, closes within `grace`. Idempotent.
  virtual void Stop(Duration grace) = 0;
  // Answers the requests that wait, and closes the open connections. New ones are still served.
  virtual void Drain() = 0;
  // Takes over a connection that an agent has accepted. Any thread may call it, before Stop.
  virtual void Adopt(const AcceptedConnection& arrival) = 0;
  virtual const std::string& address() const = 0;  // HOST:PORT with the real port
  virtual const char* name() const = 0;            // for logs and metrics: "resp"
  virtual observe::FrontCounters counters() const = 0;
  virtual const observe::RequestMeter& meter() const = 0;  // lives as long as the front
};

}  // namespace holdfast::front
