// Decides how many deliveries may be in flight, and when all of them pause. It has no clock and
// does no I/O.
#pragma once

#include <cstdint>

#include "common/base/time.h"
#include "orders/core/sink.h"

namespace holdfast::orders {

// Returns the delay after `failures` failures in a row. Its upper bound starts at `first` and
// doubles up to one minute, and `random` selects a value from the upper half.
Duration RetryDelay(Duration first, std::int64_t failures, std::uint64_t random);

// The limit follows TCP's congestion window. It doubles with each round of deliveries until the
// sink shows strain, and grows by one per round after that. It shrinks as soon as responses slow
// down, because a request that times out is usually still processed and then arrives twice.
class DeliveryWindow {
 public:
  // Identifies a delivery. Later deliveries have higher tickets.
  using Ticket = std::int64_t;
  // What the sender knows about a finished delivery, besides its result.
  struct Context {
    BootTime now = {};
    Duration latency = {};
    // True if this event has failed before, so it may be at fault instead of the sink.
    bool suspect = false;
    std::uint64_t random = 0;
  };

  // `first_pause` is the longest that the first pause lasts, unless the sink asks for more.
  DeliveryWindow(const DeliveryLimits& limits, Duration first_pause);

  bool CanStart(BootTime now) const { return in_flight_ < limit_ && now >= paused_until_; }
  // Takes a place in the window. It must be released with Finish() or Cancel().
  Ticket Start(BootTime now);
  void Finish(Ticket ticket, const Delivery& delivery, const Context& context);
  // Releases a place that was not used for a delivery.
  void Cancel();

  std::int64_t limit() const { return limit_; }
  BootTime paused_until() const { return paused_until_; }

 private:
  bool RanAlone(Ticket ticket) const {
    return ticket == last_started_alone_ && ticket == last_started_;
  }
  void HandleAcknowledgement(Ticket ticket, Duration latency);
  void HandleOverload(Ticket ticket, Delivery::Load load, const Context& context);

  const std::int64_t limit_max_;
  const Duration timeout_;
  const Duration first_pause_;

  std::int64_t limit_;
  std::int64_t in_flight_ = 0;
  // Below this limit each acknowledgement adds a place. From here on it takes a whole round.
  std::int64_t doubles_below_;
  std::int64_t acknowledged_in_round_ = 0;
  // The latency of the sink when nothing is queued in it.
  Duration base_latency_;

  Ticket last_started_ = 0;
  Ticket last_started_alone_ = 0;
  Ticket last_acknowledged_ = 0;
  // Deliveries up to this one began before the last reduction, so they do not cause another.
  Ticket reduced_at_ = 0;

  std::int64_t pauses_ = 0;  // The number of pauses since the last acknowledgement.
  BootTime paused_until_ = {};
  BootTime last_finished_ = {};
};

}  // namespace holdfast::orders
