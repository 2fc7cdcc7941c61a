// The way to one member without a detour, as this one has measured it. Others may reach a member
// that we do not, so it is alive all the same: routes go by this. No I/O, no clock.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/time.h"

namespace holdfast::gossip {

enum class WayState : std::uint8_t { kUntried, kOpen, kDoubtful, kClosed };

class Way {
 public:
  void OnPing(BootTime now);
  void OnAck(Duration round_trip);
  // A probe has ended without a direct answer.
  void OnSilence() { closed_ = true; }

  // Phi (common/base/phi.h) of so long a wait, over the round trips that were seen, is above 8.
  bool IsOverdue(Duration waited) const;
  WayState StateAt(BootTime now) const;
  std::optional<Duration> round_trip() const;

 private:
  // Seconds, moving averages. The mean is 0 before the first answer.
  float mean_ = 0;
  float deviation_ = 0;
  BootTime unanswered_since_ = BootTime::max();
  bool closed_ = false;
};

}  // namespace holdfast::gossip
