// Prepares a server for CL.THROTTLE, so that the command works on a new server as it does on a new
// Redis. If a take fails because the feature level is too low or the namespace of the database is
// missing, this class fixes the cause and repeats the take. Such a take has spent nothing. It is a
// state machine without I/O: the caller sends its requests to the engine.
#pragma once

#include <cstdint>
#include <utility>

#include "service/core/command.h"
#include "service/engine/front.h"

namespace holdfast::resp {

class ThrottleSetup {
 public:
  // The caller must have checked its client's right to `take`. The other requests need no right of
  // their own. Only a single server may raise its level, because a cluster can have older nodes.
  ThrottleSetup(core::Command take, bool is_standalone)
      : take_(std::move(take)), may_raise_level_(is_standalone) {}

  // Returns the request to send next. The first one is the take.
  engine::Request BuildRequest() const;
  // Returns true if `reply` is the final result, which is the take's outcome or an error. Otherwise
  // the caller must send BuildRequest().
  bool OnReply(const engine::Reply& reply);

 private:
  enum class Step : std::uint8_t { kTake, kRaiseLevel, kCreateNamespace };

  const core::Command take_;
  Step step_ = Step::kTake;
  // Each fix is tried once.
  bool may_raise_level_;
  bool may_create_namespace_ = true;
};

}  // namespace holdfast::resp
