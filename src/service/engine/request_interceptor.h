// What stands between the fronts and the router of a node that is part of a region
// (src/service/region). Whoever drives the member drives it: Take for each input, Advance before
// the member's, and Review on everything that is about to leave. Not thread-safe.
#pragma once

#include <cstdint>

#include "common/base/time.h"
#include "service/engine/engine.h"
#include "service/engine/status.h"

namespace holdfast::engine {

// Whose request it is: a client's at this node, or one that another node has passed on.
enum class Source : std::uint8_t { kClient, kSibling, kAbroad };

class Annex {
 public:
  virtual ~Annex() = default;
  virtual void Take(EngineInput&& input, Source source, EngineOutput& output) = 0;
  virtual void Advance() = 0;
  virtual void Review(EngineOutput& output) = 0;
  virtual BootTime NextWake() const = 0;
  virtual RegionStats Stats() const = 0;
};

}  // namespace holdfast::engine
