// Keeps a relay's copy of the destinations current, and logs what needs an operator.
#include "orders/core/destination_registry.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "orders/core/json.h"

namespace holdfast::orders {

Task<Status> DestinationRegistry::Refresh() {
  // Registering only once lets an operator drop a destination that an outdated service still has.
  if (!has_registered_ && !Planted(Bug::kDestinationWaitsForOthers)) {
    Result<Destinations> registered = co_await RegisterDestinations(store_, own_);
    if (registered.ok()) {
      has_registered_ = true;
      Adopt(std::move(*registered));
      co_return Status();
    }
    if (registered.error().code != ErrorCode::kInvalidArgument) {
      co_return registered.error();
    }
    if (!std::exchange(has_warned_of_lockstep_, true)) {
      log::Warning(
          "events go to all destinations in lockstep, so one that is down delays the others why={}",
          Quoted(registered.error().message));
    }
  }
  RetryContext retry(store_);
  Result<Destinations> stored = co_await ReadDestinations(retry);
  if (!stored.ok()) {
    co_return stored.error();
  }
  Adopt(std::move(*stored));
  co_return Status();
}

Task<> DestinationRegistry::Stop(const std::string& name, const std::string& why) {
  if (IsStopped(name)) {
    co_return Done();
  }
  log::Error("a destination wants no more events destination={} why={}", name, Quoted(why));
  stopping_.insert(name);
  const DestinationsChange stop = [&](Destinations& stored) { stored.stopped.insert(name); };
  Result<Destinations> changed = co_await ChangeDestinations(store_, stop);
  stopping_.erase(name);
  if (changed.ok()) {
    Adopt(std::move(*changed));
  }
  co_return Done();
}

void DestinationRegistry::Adopt(Destinations destinations) {
  // The responses to concurrent reads can arrive in any order.
  if (destinations.revision <= known_.revision) {
    return;
  }
  known_ = std::move(destinations);
  for (const std::string& name : known_.registered) {
    if (std::find(own_.begin(), own_.end(), name) == own_.end()) {
      log::Warning(
          "events are kept for a destination that this service does not have: configure it, or run "
          "`holdfast-orders drop-destination` destination={}",
          name);
    }
  }
  for (const std::string& name : own_) {
    if (known_.stopped.contains(name)) {
      log::Warning(
          "a destination is stopped, and its events wait for `holdfast-orders resume-destination` "
          "destination={}",
          name);
    } else if (!known_.registered.empty() && !known_.registered.contains(name)) {
      log::Warning(
          "a destination is not registered, and gets no events until a service starts with it "
          "destination={}",
          name);
    }
  }
}

}  // namespace holdfast::orders
