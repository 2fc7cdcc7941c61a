// A hook between a node's fronts and its router, which sees every request and every reply. Only a
// node that is part of a region has one: region::RegionRouter. Whoever drives the engine::Member
// also drives the interceptor. Not thread-safe.
#pragma once

#include <cstdint>

#include "common/base/time.h"
#include "service/engine/engine.h"
#include "service/engine/status.h"

namespace holdfast::engine {

// Where a request comes from: a client of this node, another node of the same cluster, or a node of
// another region.
enum class Source : std::uint8_t { kClient, kPeerNode, kOtherRegion };

class RequestInterceptor {
 public:
  virtual ~RequestInterceptor() = default;
  // Takes each input in place of the router. It may pass the input on, forward it, or refuse it.
  virtual void HandleInput(EngineInput&& input, Source source, EngineOutput& output) = 0;
  // Does the work that is due. Call it before each Member::Advance.
  virtual void Advance() = 0;
  // Checks the replies that are about to leave the node. It may change, add and remove replies.
  virtual void FilterOutput(EngineOutput& output) = 0;
  // Returns when Advance must be called at the latest.
  virtual BootTime NextWake() const = 0;
  virtual RegionStats Stats() const = 0;
};

}  // namespace holdfast::engine
