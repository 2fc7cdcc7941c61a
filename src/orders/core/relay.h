// Delivers each event of the outbox at least once to each destination, and the events of one order
// in sequence (rules O10 and O23 in docs/internals/protocols/orders.md).
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "orders/core/channel.h"
#include "orders/core/metrics.h"
#include "orders/core/outbox.h"
#include "orders/core/poll_schedule.h"

namespace holdfast::orders {

// Polls the outbox for unsent events and delivers them.
class EventRelay {
 public:
  EventRelay(std::string region, StoreClient& store, PollSchedule& schedule, Metrics& metrics)
      : region_(std::move(region)),
        store_(store),
        schedule_(schedule),
        env_(store.env()),
        metrics_(metrics) {}

  // Delivers events to `destinations`, of which there must be one at least. The task never
  // finishes.
  Task<> RunForever(std::vector<Destination> destinations);
  // Does the same for one webhook with the default limits.
  Task<> RunForever(Sink& sink) { return RunForever({{"webhook", {}, &sink}}); }

 private:
  class Routes;
  class Worker;

  const std::string region_;
  StoreClient& store_;
  PollSchedule& schedule_;
  Environment& env_;
  Metrics& metrics_;
};

}  // namespace holdfast::orders
