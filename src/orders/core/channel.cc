// Admits deliveries to the window of a destination, and makes them.
#include "orders/core/channel.h"

#include <algorithm>
#include <utility>

#include "orders/core/json.h"

namespace holdfast::orders {

Channel::Channel(Destination destination, Duration first_pause, DestinationRegistry& registry,
                 Environment& env, Metrics& metrics)
    : destination_(std::move(destination)),
      window_(destination_.limits, first_pause),
      registry_(registry),
      env_(env),
      metrics_(metrics) {
  metrics_.deliveries.try_emplace(name());
}

Task<Channel::Ticket> Channel::Enter() {
  const Promise<Ticket> admitted = waiting_.emplace_back();
  Admit();
  return admitted.Wait();
}

Task<Delivery> Channel::Send(Ticket ticket, const OutgoingEvent& event, bool failed_before) {
  const BootTime started = env_.MonotonicNow();
  Delivery delivery = co_await destination_.sink->Deliver(event);
  ++metrics_.events[NameOf(delivery.code)];
  ++metrics_.deliveries[name()][static_cast<std::size_t>(delivery.code)];
  if (delivery.code == Delivery::Code::kAcknowledged) {
    metrics_.delivery.Record(std::max(env_.NowMillis() - event.committed, Duration(0)));
  } else if (delivery.gone) {
    co_await registry_.Stop(name(), delivery.text);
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
