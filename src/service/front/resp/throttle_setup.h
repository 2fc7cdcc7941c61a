// Prepares a server for CL.THROTTLE, so that the command works on a new server as it does on a new
// Redis. If a take fails because the namespace of the database is missing, this class creates it
// and repeats the take. Such a take has spent nothing. It is a state machine without I/O: the
// caller sends its requests to the engine.
#pragma once

#include <cstdint>
#include <utility>

#include "service/core/command.h"
#include "service/engine/front.h"

namespace holdfast::resp {

class ThrottleSetup {
 public:
  // The caller must have checked its client's right to `take`. The other requests need no right of
  // their own.
  explicit ThrottleSetup(core::Command take) : take_(std::move(take)) {}

  // Returns the request to send next. The first one is the take.
  engine::Request BuildRequest() const;
  // Returns true if `reply` is the final result, which is the take's outcome or an error. Otherwise
  // the caller must send BuildRequest().
  bool OnReply(const engine::Reply& reply);

 private:
  enum class Step : std::uint8_t { kTake, kCreateNamespace };

  const core::Command take_;
  Step step_ = Step::kTake;
  bool may_create_namespace_ = true;  // It is tried once.
};

}  // namespace holdfast::resp
