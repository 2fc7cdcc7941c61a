// The way to a destination: it paces the deliveries, counts them, and notices a 410 Gone.
#pragma once

#include <deque>
#include <string>

#include "orders/core/delivery_window.h"
#include "orders/core/destination_registry.h"
#include "orders/core/metrics.h"
#include "orders/core/sink.h"

namespace holdfast::orders {

// A destination to which this service sends events.
struct Destination {
  std::string name = {};
  DeliveryLimits limits = {};
  Sink* sink = nullptr;
};

class Channel {
 public:
  using Ticket = DeliveryWindow::Ticket;

  // `first_pause` is as for DeliveryWindow. The other references must outlive this object.
  Channel(Destination destination, Duration first_pause, DestinationRegistry& registry,
          Environment& env, Metrics& metrics);

  const std::string& name() const { return destination_.name; }
  bool IsStopped() const { return registry_.IsStopped(name()); }

  // Waits for a place in the delivery window, in the order of arrival. The ticket must be passed to
  // Send(), or released with Cancel().
  Task<Ticket> Enter();
  // Makes one attempt to deliver an event. `failed_before` says that it is not the first.
  Task<Delivery> Send(Ticket ticket, const OutgoingEvent& event, bool failed_before);
  void Cancel();

 private:
  void Admit();
  Task<> AdmitAfter(Duration pause);

  const Destination destination_;
  DeliveryWindow window_;
  DestinationRegistry& registry_;
  Environment& env_;
  Metrics& metrics_;
  std::deque<Promise<Ticket>> waiting_;
  bool admitting_ = false;
  bool timer_set_ = false;
  TaskGroup timers_;
};

// A rate limit is never the fault of the event that runs into it.
inline bool IsRateLimited(const Delivery& delivery) {
  return delivery.status == 429;
}

}  // namespace holdfast::orders
