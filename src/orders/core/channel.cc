// Admits deliveries to the window of a destination, and makes them.
#include "orders/core/channel.h"

#include <algorithm>
#include <utility>

#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

// Returns the limits that suit all of `destinations`.
DeliveryLimits CombineLimits(const std::vector<Destination>& destinations) {
  HF_CHECK(!destinations.empty(), "a channel has a destination");
  DeliveryLimits limits = destinations.front().limits;
  for (const Destination& destination : destinations) {
    limits.timeout = std::min(limits.timeout, destination.limits.timeout);
    limits.concurrency = std::min(limits.concurrency, destination.limits.concurrency);
  }
  return limits;
}

}  // namespace

Channel::Channel(std::vector<Destination> destinations, Duration first_pause,
                 DestinationRegistry& registry, Environment& env, Metrics& metrics)
    : destinations_(std::move(destinations)),
      window_(CombineLimits(destinations_), first_pause),
      registry_(registry),
      env_(env),
      metrics_(metrics) {
  for (const Destination& destination : destinations_) {
    name_ += (name_.empty() ? "" : ",") + destination.name;
    metrics_.deliveries.try_emplace(destination.name);
  }
}

bool Channel::IsStopped() const {
  return std::any_of(destinations_.begin(), destinations_.end(),
                     [&](const Destination& one) { return registry_.IsStopped(one.name); });
}

Task<Channel::Ticket> Channel::Enter() {
  const Promise<Ticket> admitted = waiting_.emplace_back();
  Admit();
  return admitted.Wait();
}

Task<Delivery> Channel::Send(Ticket ticket, const OutgoingEvent& event, bool failed_before) {
  const BootTime started = env_.MonotonicNow();
  // In lockstep, the destinations behind one that fails are spared the duplicates of its retries.
  Delivery delivery;
  for (const Destination& destination : destinations_) {
    delivery = co_await SendTo(destination, event);
    if (delivery.code != Delivery::Code::kAcknowledged) {
      delivery.text.insert(0, destinations_.size() > 1 ? destination.name + ": " : "");
      break;
    }
  }
  const BootTime now = env_.MonotonicNow();
  window_.Finish(ticket, delivery,
                 {now, now - started, failed_before && !IsRateLimited(delivery), env_.Random()});
  Admit();
  co_return delivery;
}

void Channel::Cancel() {
  window_.Cancel();
  Admit();
}

void Channel::EndPause() {
  window_.EndPause();
  Admit();
}

Task<Delivery> Channel::SendTo(const Destination& destination, const OutgoingEvent& event) {
  Delivery delivery = co_await destination.sink->Deliver(event);
  ++metrics_.events[NameOf(delivery.code)];
  ++metrics_.deliveries[destination.name][static_cast<std::size_t>(delivery.code)];
  if (delivery.code == Delivery::Code::kAcknowledged) {
    metrics_.delivery.Record(std::max(env_.NowMillis() - event.committed, Duration(0)));
  } else if (delivery.gone) {
    co_await registry_.Stop(destination.name, delivery.text);
  }
  co_return delivery;
}

void Channel::Admit() {
  // An admitted task runs within Keep(), and may call this function again.
  if (std::exchange(admitting_, true)) {
    return;
  }
  BootTime now = env_.MonotonicNow();
  for (; !waiting_.empty() && window_.CanStart(now); now = env_.MonotonicNow()) {
    const Promise<Ticket> next = waiting_.front();
    waiting_.pop_front();
    next.Keep(window_.Start(now));
  }
  admitting_ = false;
  if (window_.paused_until() > now && !std::exchange(timer_set_, true)) {
    timers_.Add(AdmitAfter(window_.paused_until() - now));
  }
}

Task<> Channel::AdmitAfter(Duration pause) {
  co_await env_.Pause(pause);
  timer_set_ = false;
  Admit();
  co_return Done();
}

}  // namespace holdfast::orders
