// What stands between the fronts and the router of a node that is part of a region (src/region).
// Whoever drives the member drives it: Take for each input, Advance before the member's, and Review
// on everything that is about to leave. Not thread-safe.
#pragma once

#include <cstdint>

#include "base/time.h"
#include "engine/engine.h"

namespace holdfast::engine {

// Whose request it is: a client's at this node, or one that another node has passed on.
enum class Source : std::uint8_t { kClient, kSibling, kAbroad };

// What is said of the tier and of validity is the leader's; on a standby it is zero.
struct RegionStats {
  std::uint64_t domains_owned = 0;
  std::uint64_t domains_served = 0;
  std::uint64_t domains_in_failsafe = 0;
  std::uint64_t alarms = 0;
  Duration validity_left{};
  std::uint64_t renewals = 0;
  std::uint64_t promotions = 0;
  std::uint64_t sent_abroad = 0;
  std::uint64_t answers_withheld = 0;  // since they had committed too late
};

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
