// What applying a batch tells the outside: answers, late answers of waiters, and events for
// watches, audit and metrics.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/core/outcome.h"
#include "service/core/terms.h"

namespace holdfast::core {

const char* EventKindName(EventKind kind);  // "GRANTED"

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

  void Clear() {
    outcomes.clear();
    resolutions.clear();
    events.clear();
  }
};

}  // namespace holdfast::core
