// The types and enumerations that all parts share.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/names.h"

namespace holdfast::core {

using Token = std::uint64_t;
using WaiterId = std::uint64_t;     // It is unique within a log.
using NamespaceId = std::uint32_t;  // It is never reused within a log. 0 means none.

using names::DomainOf;

// Lets the service forget request ids early. Without a client id, they are kept for the namespace's
// request memory.
struct ClientContext {
  std::string client_id;
  std::uint64_t sequence = 0;
  std::uint64_t answered_below = 0;
};

struct MetadataEntry {
  std::string key;
  std::string value;
  bool operator==(const MetadataEntry&) const = default;
};

// Why a lease ended, a waiter left, or something was refused. Numbers are stored; never reuse one.
enum class Cause : std::uint8_t {
  kNone = 0,
  kReleased = 1,
  kExpired = 2,
  kSessionClosed = 3,
  kSessionExpired = 4,
  kBroken = 5,
  kUnconfirmed = 6,
  kCancelled = 7,
  kWaitTimedOut = 8,
  kDetachedTooLong = 9,
  kNamespaceDeleted = 10,
  kHandedOver = 11,
  kAcquired = 12,
  kNeverHeld = 13,
  kHoldLimit = 14,
  kRevoking = 15,
};
constexpr bool EnumInRange(Cause cause) {
  return cause <= Cause::kRevoking;
}
const char* CauseName(Cause cause);  // "RELEASED"

// Why a request was refused, as it is remembered with its id.
enum class RefusalCode : std::uint8_t {
  kNone = 0,
  kHeld = 1,
  kWaitTimeout = 2,
  kQueueFull = 3,
  kTenantLimit = 4,
  kDelayed = 5,
  kCancelled = 6,
  kAlreadyHeld = 7,
  kAlreadyWaiting = 8,
  kRequestIdReused = 9,
  kEnded = 10,
  kSessionEnded = 11,
  kFencingRequired = 12,
  kGrantsBlocked = 13,
  kSuperseded = 14,
  kStateFull = 15,
};
constexpr bool EnumInRange(RefusalCode code) {
  return code <= RefusalCode::kStateFull;
}
const char* RefusalName(RefusalCode code);  // "HELD"

// The kind of an event. A later part has numbers of its own: PartKind<EventKind>(part, 1) and so
// on.
enum class EventKind : std::uint8_t {
  kGranted = 1,   // The cause is kAcquired or kHandedOver.
  kEnded = 2,     // The cause says how.
  kRevoking = 3,  // A break began. `reason` is the administrator's text.
  kWaiting = 4,
  kWaiterLeft = 5,  // A waiter left without a grant. The cause says why.
  kProclaimed = 6,
  kConfirmed = 7,  // A provisional grant was renewed for the first time.
  kSessionOpened = 8,
  kSessionEnded = 9,
};

// The number of a part is kPart of its messages.
template <typename Kind>
constexpr Kind PartKind(std::uint32_t part, std::uint32_t place) {
  return static_cast<Kind>((part << 4U) + place);
}

template <typename A>
void Archive(A& a, ClientContext& c) {
  a(c.client_id, c.sequence, c.answered_below);
}
template <typename A>
void Archive(A& a, MetadataEntry& entry) {
  a(entry.key, entry.value);
}

}  // namespace holdfast::core
