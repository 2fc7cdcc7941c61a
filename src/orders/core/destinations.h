// The store's record of the destinations of its events (rule O23 in
// docs/internals/protocols/orders.md). The store knows a destination only by its name, so an
// address or a secret can change, and is never stored.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "orders/core/audit_log.h"
#include "orders/core/retry_context.h"

namespace holdfast::orders {

// Returns whether `name` has the form that kDestinationNameForm describes.
bool IsDestinationName(std::string_view name);
inline constexpr const char* kDestinationNameForm =
    "a lower-case letter, and up to 31 more of a-z, 0-9, _ and -";

// The keys and lanes of a destination's delivery records are those of the events, with this prefix.
// An empty name stands for the events themselves, and has an empty prefix.
std::string DeliveryPrefix(const std::string& destination);
// Returns the destination that a key or a lane belongs to, or an empty string.
std::string DestinationOf(const std::string& key_or_lane);
// Returns the lanes for the unsent events of a destination, without the one for manual review.
std::vector<std::string> DeliveryLanes(const Seal& seal, const std::string& destination);

struct Destinations {
  // Each event is kept for these, whether or not any service is configured to send to them. The set
  // is empty in a store that has never had several destinations at once.
  std::set<std::string> registered = {};
  // These have responded with 410 Gone, and get nothing until an operator resumes them.
  std::set<std::string> stopped = {};
  std::int64_t revision = 0;  // Grows with each change.

  // Returns all names in the record, together with the `configured` ones.
  std::set<std::string> Names(const std::vector<std::string>& configured) const;
  // Returns whether a service with the `configured` destinations has events for `name`, which is
  // one of them. A single destination needs no registration.
  bool Serves(const std::string& name, const std::vector<std::string>& configured) const {
    return registered.empty() ? configured.size() == 1 : registered.contains(name);
  }
};

Key DestinationsKey();
// An empty record has no names.
Destinations ParseDestinations(const Record& record);
// Reads the record consistently.
Task<Result<Destinations>> ReadDestinations(RetryContext& retry);
// Applies `change` to the record, again if another service has changed it first, and returns the
// result.
using DestinationsChange = std::function<void(Destinations&)>;
Task<Result<Destinations>> ChangeDestinations(StoreClient& store, const DestinationsChange& change);
// Registers the destinations of a service, unless it has one and the store has none.
Task<Result<Destinations>> RegisterDestinations(StoreClient& store,
                                                const std::vector<std::string>& names);

// Returns kNotFound, with the `known` names, unless `name` is one of them.
Status CheckDestinationKnown(const std::set<std::string>& known, const std::string& name);

// An operator's decision about one destination. It is written to the audit log first.
struct DestinationDecision {
  std::string name = {};
  std::string by = {};
  std::string why = {};
};
// Lets events go to a stopped destination again.
Task<Status> ResumeDestination(StoreClient& store, AuditLog& audit,
                               const DestinationDecision& decision);
// Unregisters a destination and deletes its delivery records, whose number it returns. It can be
// run again if it was interrupted.
Task<Result<std::int64_t>> DropDestination(StoreClient& store, AuditLog& audit,
                                           const DestinationDecision& decision);

}  // namespace holdfast::orders
