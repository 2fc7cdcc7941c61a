// Tracks the quality of the direct network link to one member, from the round trips of pings. A
// member can be alive although the link to it is down, because others still reach it. Agents
// therefore choose a node by link state, not only by member state. The API calls a link a "way".
// This class does no I/O and reads no clock.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/time.h"

namespace holdfast::gossip {

// A link is doubtful while an ack is overdue, and closed after a probe got no direct ack. The
// values match Member::Way in gossip.proto.
enum class LinkState : std::uint8_t { kUntried, kOpen, kDoubtful, kClosed };

class Link {
 public:
  void OnPing(BootTime now);
  void OnAck(Duration round_trip);
  // Records that a probe ended without a direct ack.
  void OnProbeFailed() { closed_ = true; }

  // Returns whether an ack should have arrived after this long. That is so when the phi accrual
  // value (common/base/phi.h), computed from the measured round trips, reaches 8.
  bool IsOverdue(Duration waited) const;
  LinkState StateAt(BootTime now) const;
  // Returns the average round trip, or nullopt before the first ack.
  std::optional<Duration> round_trip() const;

 private:
  // These are moving averages in seconds. The mean is 0 before the first ack.
  float mean_ = 0;
  float deviation_ = 0;
  BootTime unacked_since_ = BootTime::max();
  bool closed_ = false;
};

}  // namespace holdfast::gossip
