// Keeps a relay's copy of the destinations current, and logs what needs an operator.
#include "orders/core/destination_registry.h"

#include <algorithm>

#include "common/base/log.h"
#include "orders/core/json.h"

namespace holdfast::orders {

Task<Status> DestinationRegistry::Refresh() {
  // Registering only once lets an operator drop a destination that an outdated service still has.
  RetryContext retry(store_);
  const Task<Result<Destinations>> read =
      has_registered_ ? ReadDestinations(retry) : RegisterDestinations(store_, own_);
  Result<Destinations> stored = co_await read;
  if (!stored.ok()) {
    co_return stored.error();
  }
  has_registered_ = true;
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
    } else if (!known_.Serves(name, own_)) {
      log::Warning(
          "a destination is not registered, and gets no events until a service starts with it "
          "destination={}",
          name);
    }
  }
}

}  // namespace holdfast::orders
