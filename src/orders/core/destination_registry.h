// A relay's view of the store's destinations. It registers the relay's own ones, and follows the
// changes that other services and operators make.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "orders/core/destinations.h"

namespace holdfast::orders {

class DestinationRegistry {
 public:
  // `own` are the names of the destinations that this service sends to.
  DestinationRegistry(std::vector<std::string> own, StoreClient& store)
      : own_(std::move(own)), store_(store) {}

  // Reads the record again. Until it has once succeeded in that, it also registers the own names.
  Task<Status> Refresh();
  // Stops the deliveries of all services to a destination that has responded with 410 Gone. If the
  // store fails, they go on, and the next such response tries again.
  Task<> Stop(const std::string& name, const std::string& why);

  // These are at least as recent as the start of the last Refresh() that succeeded.
  const std::set<std::string>& registered() const { return known_.registered; }
  bool IsStopped(const std::string& name) const {
    return known_.stopped.contains(name) || stopping_.contains(name);
  }

 private:
  void Adopt(Destinations destinations);

  const std::vector<std::string> own_;
  StoreClient& store_;
  Destinations known_;
  std::set<std::string> stopping_;  // The names for which Stop() is running.
  bool has_registered_ = false;
};

}  // namespace holdfast::orders
