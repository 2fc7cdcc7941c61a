// Plays the destinations and their operator, and checks what each destination gets.
#include "tools/orders_sim/destination_actors.h"

#include <algorithm>
#include <utility>

#include "orders/core/destinations.h"
#include "orders/core/json.h"
#include "orders/core/replay.h"

namespace holdfast::orders {
namespace {

constexpr const char* kArchiveName = "archive";
constexpr const char* kMirrorName = "mirror";
constexpr const char* kWebhookName = "webhook";

}  // namespace

DestinationActors::DestinationActors(VirtualEnvironment& env, Sink& mirror, MemoryStore& home,
                                     InvariantChecker& checker,
                                     std::map<std::string, std::int64_t>& counts)
    : env_(env), home_(&home), checker_(checker), counts_(counts), several_(env.OneIn(2)) {
  for (const std::string name : {kArchiveName, kMirrorName, kWebhookName}) {
    Receiver& receiver = receivers_[name];
    receiver.actors = this;
    receiver.name = name;
    receiver.inner = name == kMirrorName ? &mirror : nullptr;
    receiver.configured = name == kMirrorName || (several_ && env.OneIn(2));
    receiver.down = name == kArchiveName;
    receiver.flaky = name == kWebhookName;
  }
}

std::vector<Destination> DestinationActors::Configure() {
  std::vector<Destination> destinations;
  for (auto& [name, receiver] : receivers_) {
    if (receiver.configured) {
      destinations.push_back({name, {}, &receiver});
    }
  }
  return destinations;
}

std::set<std::string> DestinationActors::ReadRegistered() const {
  return ParseDestinations(home_->Peek(DestinationsKey())).registered;
}

void DestinationActors::OnWrite(const std::vector<Key>& keys) {
  const bool commits = std::any_of(keys.begin(), keys.end(),
                                   [](const Key& key) { return key.table == Table::kLedger; });
  for (const Key& key : keys) {
    if (key.table != Table::kEvents) {
      continue;
    }
    const std::string event = key.id.substr(DeliveryPrefix(DestinationOf(key.id)).size());
    const bool unsent = home_->Peek({Table::kEvents, event}).Find(kLane) != nullptr;
    const std::set<std::string> registered = commits ? ReadRegistered() : std::set<std::string>();
    for (auto& [name, receiver] : receivers_) {
      if (commits && !receiver.removed && (name == kMirrorName || registered.contains(name))) {
        receiver.owed.insert(event);
      }
      const bool has_record = !home_->Peek({Table::kEvents, DeliveryPrefix(name) + event}).empty();
      if (!has_record) {
        receiver.records.erase(event);
      } else if (receiver.records.insert(event).second) {
        ++counts_["delivery records"];
      }
      checker_.Expect(unsent || has_record || !receiver.owed.contains(event) ||
                          receiver.acknowledged.contains(event),
                      "an event is kept until each destination has it", name + ' ' + event);
    }
  }
}

void DestinationActors::MoveTo(MemoryStore& home) {
  home_ = &home;
  for (auto& [name, receiver] : receivers_) {
    receiver.owed = receiver.acknowledged = receiver.records = {};
  }
  std::vector<Key> events;
  for (const auto& [key, record] : home.Dump()) {
    if (key.table == Table::kEvents) {
      events.push_back(key);
    }
  }
  OnWrite(events);
}

Task<Delivery> DestinationActors::Receiver::Deliver(const OutgoingEvent& outgoing) {
  const Event event = *FromJson<Event>(outgoing.text);
  // The mirror's own checks come first, because they name the more specific rule.
  const Task<Delivery> response =
      inner != nullptr ? inner->Deliver(outgoing) : actors->Respond(*this);
  const std::string before = EventKey(event.aggregateid, event.seq - 1).id;
  actors->checker_.Expect(!owed.contains(before) || acknowledged.contains(before),
                          "an event goes out when its destination has the one before it",
                          name + ' ' + event.id);
  Delivery delivery = co_await response;
  if (delivery.code == Delivery::Code::kAcknowledged) {
    acknowledged.insert(EventKey(event.aggregateid, event.seq).id);
  }
  co_return delivery;
}

Task<Delivery> DestinationActors::Respond(const Receiver& receiver) {
  const Duration latency = receiver.down ? Seconds(15) : env_.RandomDuration(Millis(200));
  co_await env_.Pause(latency);
  if (receiver.down) {
    co_return Delivery{Delivery::Code::kFailed, "down", Delivery::Load::kUnresponsive};
  }
  if (!receiver.flaky || !env_.OneIn(5)) {
    co_return Delivery();
  }
  Delivery failure{env_.OneIn(6) ? Delivery::Code::kRefused : Delivery::Code::kFailed, "a whim"};
  failure.gone = failure.code == Delivery::Code::kFailed && env_.OneIn(10);
  counts_["destinations gone"] += failure.gone ? 1 : 0;
  co_return failure;
}

Task<> DestinationActors::Drop(OrderService& service, Receiver& receiver) {
  receiver.configured = false;
  receiver.removed = true;
  receiver.owed.clear();
  const DestinationDecision decision{receiver.name, "operator sim", "a whim"};
  const Result<std::int64_t> dropped =
      co_await DropDestination(service.store(), service.audit(), decision);
  counts_["delivery records dropped"] += dropped.ok() ? *dropped : 0;
  co_return Done();
}

Task<> DestinationActors::Administer(OrderService& service) {
  Receiver& receiver = receivers_.at(env_.OneIn(2) ? kArchiveName : kWebhookName);
  const std::int64_t what = env_.Between(0, 5);
  if (!several_ || !receiver.configured) {
    receiver.configured = several_ && !receiver.removed;
  } else if (what == 0) {
    co_await Drop(service, receiver);
  } else if (what < 3 && ReadRegistered().contains(receiver.name)) {
    const ListQuery query{.since = env_.NowMillis() - env_.RandomDuration(Seconds(30)),
                          .limit = 40};
    const Result<ReplayedPage> page = co_await ReplayEvents(service.store(), query, receiver.name);
    counts_["events replayed to one destination"] += page.ok() ? page->events : 0;
  } else {
    const DestinationDecision decision{receiver.name, "operator sim", "a whim"};
    [[maybe_unused]] const Status resumed =
        co_await ResumeDestination(service.store(), service.audit(), decision);
  }
  co_return Done();
}

Task<> DestinationActors::EndFaults(OrderService& service) {
  receivers_.at(kWebhookName).flaky = false;
  // The last failure of the webhook may still stop it.
  co_await env_.Pause(Seconds(1));
  for (auto& entry : receivers_) {
    const DestinationDecision decision{entry.first, "operator sim", "the faults have ended"};
    if (entry.second.configured) {
      const Status resumed = co_await ResumeDestination(service.store(), service.audit(), decision);
      checker_.Expect(resumed.ok(), "a destination can be resumed", entry.first);
    } else if (entry.second.removed) {
      co_await Drop(service, entry.second);
    }
  }
  co_return Done();
}

bool DestinationActors::EndOutage() {
  Receiver& archive = receivers_.at(kArchiveName);
  return std::exchange(archive.down, false) && archive.configured;
}

const char* DestinationActors::GetProgressRule() const {
  const Receiver& archive = receivers_.at(kArchiveName);
  return archive.configured && archive.down ? "a destination that is down delays no other"
                                            : "nothing is left for ever";
}

void DestinationActors::AddUndelivered(std::vector<Key>& open) const {
  for (const auto& [name, receiver] : receivers_) {
    for (const std::string& event : receiver.records) {
      if (receiver.configured && !receiver.down) {
        open.push_back({Table::kEvents, event});
      }
    }
  }
}

}  // namespace holdfast::orders
