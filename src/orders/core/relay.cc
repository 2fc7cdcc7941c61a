// Delivers stored events. An event is marked as sent only after the sink has acknowledged it, and
// the next event of its order waits for that mark. A refused event moves to the review list
// together with the later events of its order. With several destinations, the workers of the events
// only distribute them, and each destination has workers of its own for its delivery records.
#include "orders/core/relay.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "common/json/writer.h"
#include "orders/core/delivery_window.h"
#include "orders/core/destination_registry.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kOrdersAtOnce = DeliveryLimits::kConcurrencyMax;
// Events that await manual review are retried too, because an operator may have fixed the cause.
constexpr Duration kReviewInterval = Seconds(60);
// An event that fails this often while the sink accepts others is treated as refused.
constexpr int kStrikesMax = 20;
constexpr std::size_t kSuspectsMax = 100'000;
constexpr std::size_t kErrorBytesMax = 1000;

// Returns the delay before the first retry.
Duration FirstRetryDelay(const PollSchedule& schedule) {
  return std::min(schedule.interval(), Seconds(1));
}

}  // namespace

// Decides where the events of an outbox go.
class EventRelay::Routes {
 public:
  Routes(EventRelay& relay, const std::vector<Destination>& destinations,
         DestinationRegistry& registry)
      : registry_(registry) {
    const Duration pause = FirstRetryDelay(relay.schedule_);
    for (const Destination& destination : destinations) {
      channels_.try_emplace(destination.name, destination, pause, registry, relay.env_,
                            relay.metrics_);
    }
  }

  DestinationRegistry& registry() { return registry_; }
  // Returns the channel for the outbox of `destination`. For the events themselves it is null if
  // they are to be distributed, and otherwise it is null if the destination is not registered.
  Channel* FindChannel(const std::string& destination) {
    const std::set<std::string>& registered = registry_.registered();
    if (!destination.empty()) {
      return registered.contains(destination) ? &channels_.at(destination) : nullptr;
    }
    if (registered.empty()) {
      // If an operator has dropped all of several destinations, the events wait for the next one.
      return channels_.size() == 1 ? &channels_.begin()->second : nullptr;
    }
    const auto only =
        registered.size() == 1 ? channels_.find(*registered.begin()) : channels_.end();
    return only == channels_.end() ? nullptr : &only->second;
  }

 private:
  DestinationRegistry& registry_;
  std::map<std::string, Channel> channels_;
};

// Delivers the events of one outbox that are in one state. Each order has its own task, so a slow
// one does not delay the others.
class EventRelay::Worker {
 public:
  // `destination` selects the outbox. Events that this worker distributes are offered to `next`.
  Worker(EventRelay& relay, Routes& routes, const std::string& destination, EventState state,
         std::vector<Worker*> next = {})
      : relay_(relay),
        routes_(routes),
        destination_(destination),
        outbox_(relay.region_, destination, relay.store_),
        state_(state),
        next_(std::move(next)) {}

  // Polls `every` so often. The task never finishes.
  Task<> Run(Duration every);

 private:
  // Maps an order to the highest sequence number to send.
  using InFlight = std::map<std::string, std::int64_t>;
  // An event whose last delivery failed.
  struct Suspect {
    std::int64_t seq = 0;
    BootTime retry_at = {};
    int strikes = 0;          // The failures that count against the event itself.
    std::int64_t marked = 0;  // The value of `marked_` at the last strike.
    WallTime struck = {};
  };

  bool IsIdle();
  Task<Result<std::vector<EventRef>>> FindDue(Duration overdue, std::size_t limit);
  void Offer(const EventRef& event);
  void StartOrders(const std::vector<EventRef>& events);
  Task<> RunOrder(InFlight::iterator order);
  Task<> SendOrder(const std::string& order, std::int64_t up_to);
  Task<bool> Distribute(const EventRef& event, const StoredEvent& stored);
  Task<Delivery> SendEvent(Channel& channel, Channel::Ticket ticket, const EventRef& event,
                           const StoredEvent& stored);
  Task<bool> Settle(const EventRef& event, const StoredEvent& stored, const Delivery& delivery);
  Suspect& ScheduleRetry(const EventRef& event, std::int64_t failures, Duration retry_after);
  bool RecordStrike(Suspect& suspect);

  EventRelay& relay_;
  Routes& routes_;
  const std::string destination_;
  Outbox outbox_;
  const EventState state_;
  const std::vector<Worker*> next_;
  InFlight in_flight_;
  // Run() waits for this until no more than `wake_at_` orders are in flight.
  Promise<> room_;
  std::size_t wake_at_ = 0;
  std::int64_t marked_ = 0;                  // Events that were marked as sent or distributed.
  std::int64_t failed_ = 0;                  // Deliveries that failed temporarily.
  std::map<std::string, Suspect> suspects_;  // By order.
  std::string last_failure_;                 // Log fields, which the next poll writes and clears.
  TaskGroup tasks_;
};

Task<> EventRelay::Worker::Run(Duration every) {
  for (bool more_work = true;;) {
    const Duration overdue = co_await relay_.schedule_.WaitForNextPoll(every, more_work);
    const std::size_t room = kOrdersAtOnce - std::min(kOrdersAtOnce, in_flight_.size());
    const std::int64_t marked = marked_;
    const std::int64_t failed = failed_;
    const Result<std::vector<EventRef>> events = co_await FindDue(overdue, room);
    const std::size_t before = in_flight_.size();
    if (events.ok()) {
      StartOrders(*events);
    }
    // Polling resumes when about half of the new orders are done, so that orders which hang do not
    // delay the rest.
    const std::size_t half = std::max<std::size_t>(1, (in_flight_.size() - before) / 2);
    wake_at_ = std::max(kOrdersAtOnce / 2 + half, in_flight_.size()) - half;
    const bool full = events.ok() && events->size() == room;
    room_ = Promise<>();
    if (in_flight_.size() > kOrdersAtOnce / 2 ||
        (full && marked_ == marked && !in_flight_.empty())) {
      relay_.env_.After(every, [promise = room_] { promise.Keep(); });
      co_await room_.Wait();
    }
    // The next poll comes at once only if most deliveries succeed, so a failing sink is not
    // flooded.
    more_work = full && marked_ - marked > failed_ - failed;
    if (!last_failure_.empty()) {
      log::Warning("cannot deliver events, will retry {}", std::exchange(last_failure_, ""));
    }
  }
}

// Returns whether the events of this outbox must stay where they are.
bool EventRelay::Worker::IsIdle() {
  const Channel* channel = routes_.FindChannel(destination_);
  return channel != nullptr ? channel->IsStopped()
                            : !destination_.empty() || relay_.store_.seal().role != Role::kHome;
}

Task<Result<std::vector<EventRef>>> EventRelay::Worker::FindDue(Duration overdue,
                                                                std::size_t limit) {
  Result<std::vector<EventRef>> events = std::vector<EventRef>();
  if (!IsIdle()) {
    // The extra second includes events from a service whose clock is slightly ahead.
    events =
        co_await outbox_.FindDue(state_, relay_.env_.NowMillis() + Seconds(1) - overdue, limit);
  }
  // The names are read after the events were found, so they include every destination that was
  // registered when those were committed.
  if (destination_.empty()) {
    const Status refreshed = co_await routes_.registry().Refresh();
    if (!refreshed.ok()) {
      last_failure_ = "why=" + Quoted(refreshed.error().message);
      co_return refreshed.error();
    }
  }
  co_return events;
}

// Saves an event that has just been distributed the wait for the next poll. Half of the places are
// left to the polls, so that new events do not starve a backlog.
void EventRelay::Worker::Offer(const EventRef& event) {
  if (in_flight_.size() < kOrdersAtOnce / 2) {
    StartOrders({event});
  }
}

// Starts a task for each order of `events` that does not have one yet and is not backing off.
void EventRelay::Worker::StartOrders(const std::vector<EventRef>& events) {
  InFlight found;
  for (const EventRef& event : events) {
    const auto suspect = suspects_.find(event.order);
    if (suspect == suspects_.end() || suspect->second.retry_at <= relay_.env_.MonotonicNow()) {
      found[event.order] = std::max(found[event.order], event.seq);
    }
  }
  for (const auto& order : found) {
    if (const auto [place, is_new] = in_flight_.insert(order); is_new) {
      tasks_.Add(RunOrder(place));
    }
  }
}

Task<> EventRelay::Worker::RunOrder(InFlight::iterator order) {
  co_await SendOrder(order->first, order->second);
  in_flight_.erase(order);
  if (in_flight_.size() <= wake_at_) {
    room_.Keep();
  }
  co_return Done();
}

// Sends the unsent events of one order in sequence, and stops at the first temporary failure.
Task<> EventRelay::Worker::SendOrder(const std::string& order, std::int64_t up_to) {
  // Why an earlier event blocks this order. The later events follow it to the review list.
  std::string blocker;
  // Without a channel, the events are distributed.
  Channel* channel = routes_.FindChannel(destination_);
  std::optional<Channel::Ticket> ticket;
  std::int64_t distributed = 0;
  for (std::int64_t seq = 1; seq <= up_to && !IsIdle(); ++seq) {
    // The event is read after the wait, because another service may send it in the meantime.
    if (channel != nullptr && !ticket.has_value()) {
      ticket = co_await channel->Enter();
      if (IsIdle() || channel != routes_.FindChannel(destination_)) {
        break;
      }
    }
    const EventRef event{order, seq};
    const Result<StoredEvent> stored = co_await outbox_.Load(event, seq == up_to);
    if (!stored.ok() || stored->state == EventState::kUndistributed) {
      break;
    }
    if (stored->state == EventState::kDistributed && channel != nullptr) {
      // A later event must follow this one through the delivery records, or it could overtake it.
      const Status refreshed = co_await routes_.registry().Refresh();
      if (!refreshed.ok()) {
        break;
      }
      if (!routes_.registry().registered().empty()) {
        ticket.reset();
        std::exchange(channel, nullptr)->Cancel();
      }
    }
    if (stored->state == EventState::kMissing) {
      blocker = "waits for " + event.name() + ", which is missing";
    }
    if (stored->state != EventState::kUnsent && stored->state != EventState::kRefused) {
      continue;
    }
    Delivery delivery{Delivery::Code::kRefused, blocker.empty() ? stored->damage : blocker};
    if (delivery.text.empty() && channel == nullptr) {
      const bool done = co_await Distribute(event, *stored);
      if (!done) {
        break;
      }
      distributed = seq;
      continue;
    }
    if (delivery.text.empty()) {
      const Channel::Ticket used = *std::exchange(ticket, std::nullopt);
      delivery = co_await SendEvent(*channel, used, event, *stored);
    }
    const bool proceed = co_await Settle(event, *stored, delivery);
    if (!proceed && !Planted(Bug::kEventsOvertake)) {
      break;
    }
    const bool acknowledged = delivery.code == Delivery::Code::kAcknowledged;
    blocker = proceed && !acknowledged ? "waits for " + event.name() : "";
  }
  if (ticket.has_value()) {
    channel->Cancel();
  }
  for (auto next = next_.begin(); next != next_.end() && distributed > 0; ++next) {
    (*next)->Offer({order, distributed});
  }
  co_return Done();
}

Task<bool> EventRelay::Worker::Distribute(const EventRef& event, const StoredEvent& stored) {
  const std::set<std::string>& destinations = routes_.registry().registered();
  if (destinations.empty()) {
    co_return false;  // The last one was dropped meanwhile.
  }
  suspects_.erase(event.order);
  const bool done = co_await outbox_.Distribute(event, stored, destinations);
  marked_ += done ? 1 : 0;
  co_return done;
}

// Marks an event as sent or refused, or schedules its retry. Returns whether the next event of its
// order can be handled now.
Task<bool> EventRelay::Worker::Settle(const EventRef& event, const StoredEvent& stored,
                                      const Delivery& delivery) {
  if (delivery.code == Delivery::Code::kAcknowledged) {
    suspects_.erase(event.order);
    if (Planted(Bug::kDestinationsShareMark) && !destination_.empty()) {
      Outbox first("", *routes_.registry().registered().begin(), relay_.store_);
      co_await first.MarkSent(event, stored);
    }
    const bool marked = co_await outbox_.MarkSent(event, stored);
    marked_ += marked ? 1 : 0;
    co_return marked;
  }
  const bool in_review = stored.state == EventState::kRefused;
  if (delivery.code == Delivery::Code::kFailed) {
    Suspect& suspect = ScheduleRetry(event, stored.attempts + 1, delivery.retry_after);
    if (!in_review && (IsRateLimited(delivery) || !RecordStrike(suspect))) {
      ++failed_;
      co_return false;
    }
  }
  if (in_review) {
    co_return true;
  }
  suspects_.erase(event.order);
  co_return co_await outbox_.MarkRefused(event, delivery.text);
}

EventRelay::Worker::Suspect& EventRelay::Worker::ScheduleRetry(const EventRef& event,
                                                               std::int64_t failures,
                                                               Duration retry_after) {
  if (suspects_.size() >= kSuspectsMax) {
    suspects_.clear();
  }
  Suspect& suspect = suspects_[event.order];
  if (suspect.seq != event.seq) {
    suspect = {.seq = event.seq};
  }
  const Duration delay =
      RetryDelay(FirstRetryDelay(relay_.schedule_), failures, relay_.env_.Random());
  suspect.retry_at = relay_.env_.MonotonicNow() + std::max(delay, retry_after);
  return suspect;
}

// Counts a failure against an event, at most once per polling interval and only if other events
// were delivered since the last one. Returns true once the event should be treated as refused.
bool EventRelay::Worker::RecordStrike(Suspect& suspect) {
  if (suspect.marked < marked_ &&
      relay_.env_.NowMillis() - suspect.struck >= relay_.schedule_.interval()) {
    ++suspect.strikes;
    suspect.marked = marked_;
    suspect.struck = relay_.env_.NowMillis();
  }
  return suspect.strikes >= kStrikesMax;
}

// Makes one attempt to deliver an event, releases `ticket`, and records a failure.
Task<Delivery> EventRelay::Worker::SendEvent(Channel& channel, Channel::Ticket ticket,
                                             const EventRef& event, const StoredEvent& stored) {
  if (Planted(Bug::kMarksBeforeDelivery)) {
    co_await outbox_.MarkSent(event, stored);
  }
  if (Planted(Bug::kDestinationWaitsForOthers) && !destination_.empty() && event.seq > 1) {
    const std::string first = *routes_.registry().registered().begin();
    const EventRef before{event.order, event.seq - 1};
    Outbox other("", first, relay_.store_);
    const Result<StoredEvent> owed = co_await other.Load(before, true);
    if (owed.ok() && owed->state == EventState::kUnsent) {
      channel.Cancel();
      co_return Delivery{Delivery::Code::kFailed, "waits for " + first};
    }
  }
  const bool failed_before =
      suspects_.contains(event.order) || stored.state == EventState::kRefused;
  Delivery delivery = co_await channel.Send(ticket, stored.outgoing, failed_before);
  if (delivery.code == Delivery::Code::kAcknowledged) {
    co_return delivery;
  }
  const std::string fields = "why=" + Quoted(delivery.text) + " destination=" + channel.name();
  if (delivery.code == Delivery::Code::kRefused && stored.state != EventState::kRefused) {
    log::Error("an event was refused event={} operation={} {}", stored.outgoing.id,
               stored.outgoing.operation, fields);
  } else if (!delivery.gone) {
    last_failure_ = fields;
  }
  const std::string error = json::ReplaceInvalidUtf8(delivery.text.substr(0, kErrorBytesMax),
                                                     json::Replacement::kPerByte);
  co_await outbox_.RecordFailure(event, stored.attempts + 1, error);
  co_return delivery;
}

Task<> EventRelay::RunForever(std::vector<Destination> destinations) {
  HF_CHECK(!destinations.empty(), "a relay has a destination");
  std::vector<std::string> names;
  for (const Destination& destination : destinations) {
    names.push_back(destination.name);
  }
  DestinationRegistry registry(names, store_);
  Routes routes(*this, destinations, registry);
  std::deque<Worker> workers;
  std::vector<Worker*> of_records;
  TaskGroup polls;
  for (const std::string& name : names) {
    polls.Add(workers.emplace_back(*this, routes, name, EventState::kRefused).Run(kReviewInterval));
    of_records.push_back(&workers.emplace_back(*this, routes, name, EventState::kUnsent));
    polls.Add(of_records.back()->Run(schedule_.interval()));
  }
  Worker refused(*this, routes, "", EventState::kRefused, of_records);
  Worker unsent(*this, routes, "", EventState::kUnsent, of_records);
  const Task<> concurrent = refused.Run(kReviewInterval);
  co_return co_await unsent.Run(schedule_.interval());
}

}  // namespace holdfast::orders
