// The channels and patterns to which one connection has subscribed. It does no I/O: the front opens
// a watch for each subscription, and turns the events of those watches into messages.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "service/core/event.h"
#include "service/engine/watch_hub.h"
#include "service/redis_locks/value.h"

namespace holdfast::redis_locks {

struct Subscription {
  bool is_pattern = false;
  std::string name;

  bool operator<(const Subscription& other) const {
    return std::tie(is_pattern, name) < std::tie(other.is_pattern, other.name);
  }

  // Returns the filter of a watch that gets at least the messages of this subscription.
  engine::WatchFilter FilterIn(std::string name_space) const;
  // Returns the push for an event of that watch, or nothing if the pattern does not match.
  std::optional<Value> PushFor(const core::Event& message) const;
};

class Subscriptions {
 public:
  // These return the acknowledgements, or an error. Without names, Remove ends all of that kind.
  Value Add(Arguments names, bool are_patterns, std::int64_t database);
  Value Remove(Arguments names, bool are_patterns);

  // Maps each subscription to the database that was selected when it began.
  const std::map<Subscription, std::int64_t>& all() const { return all_; }

 private:
  Value Acknowledge(const char* kind, Value name) const;

  std::map<Subscription, std::int64_t> all_;
};

}  // namespace holdfast::redis_locks
