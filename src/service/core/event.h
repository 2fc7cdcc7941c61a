// What applying a batch tells the outside: answers, late answers of waiters, and events for
// watches, audit and metrics.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/core/outcome.h"
#include "service/core/terms.h"

namespace holdfast::core {

const char* EventKindName(EventKind kind);  // "GRANTED"

// What an event says about a shared hold or waiter.
struct SharedEvent {
  Share share;
  std::optional<std::uint32_t> slot = {};
  std::uint32_t holders = 0;  // The shared holds of the lock after the event.

  bool operator==(const SharedEvent&) const = default;
};

struct Event {
  EventKind kind = EventKind::kGranted;
  Cause cause = Cause::kNone;
  Token token =
      0;  // of an event of a lease, as is the value; none in events of waiters and sessions
  std::string name_space;
  std::string resource;   // empty in session events
  std::string principal;  // whose lease, wait or session it is
  std::string owner;
  Id128 capability{};  // lease or session id, none of a waiter; logged only as a fingerprint
  std::string value;   // of an election
  std::string reason;
  // kEnded: how long after the deadline that its holder was last told; zero if before it. For
  // metrics: not part of the trace.
  Duration late{};
  bool of_key = false;  // of a lease that is a key (core/keys) or a Kubernetes Lease
  // For a published message, these are the locks that it may reveal something about.
  std::vector<std::string> keys = {};
  std::optional<SharedEvent> shared = {};
};

// See service/core/fields.h.
template <typename S>
void ShowWithoutKind(S& s, const Event& event) {
  s("resource", event.resource);
  s("owner", event.owner);
  if (event.token != 0) {
    s.Token("fencing_token", event.token);
  }
  s.IfAny("cause", event.cause);
  if (event.kind !=
      KeyMessages::kPublished) {  // A published message often contains the value of a key.
    s.IfAny("value", event.value);
  }
  s.IfAny("reason", event.reason);
  if (event.shared.has_value()) {
    Show(s, event.shared->share);
    if (event.shared->slot.has_value()) {
      s("slot", *event.shared->slot);
    }
    s("shared_holders", event.shared->holders);
  }
}

// The late answer to a request that was Queued.
struct Resolution {
  WaiterId waiter = 0;
  std::uint64_t attachment = 0;
  Outcome outcome;
};

// Filled by Machine::Apply. Reuse one object to reuse its memory.
struct Applied {
  std::vector<Outcome> outcomes;  // one for each command, in order
  std::vector<Resolution> resolutions;
  std::vector<Event> events;
  std::uint64_t central_keys = 0;  // The buckets of central pools that have state after the batch.
  std::uint64_t shared_holds = 0;  // The shared holds of all locks after the batch.

  void Clear() {
    outcomes.clear();
    resolutions.clear();
    events.clear();
  }
};

}  // namespace holdfast::core
