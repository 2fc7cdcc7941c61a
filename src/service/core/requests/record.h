// What is remembered about one request.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/core/hash.h"
#include "service/core/limits.h"
#include "service/core/outcome.h"
#include "service/core/slab.h"

namespace holdfast::core {

// The longest are the IDs that Keys makes of a client ID, a space and a sequence number.
inline constexpr std::size_t kStoredRequestIdBytesMax = kClientIdBytesMax + 1 + 20;
static_assert(kStoredRequestIdBytesMax >= kRequestIdBytesMax);

enum class RecordKind : std::uint8_t {
  kWaiting = 1,    // `waiter` has the request
  kGranted = 2,    // `capability` is the lease id, `token` its token
  kRefused = 3,    // `code`
  kCancelled = 4,  // withdrawn, perhaps before it arrived
  kSession = 5,    // `capability` is the session id
  // From feature level 6, a cancel leaves this instead of kCancelled. That kind does not tell the
  // cause, because below that level it also stands for a waiter that was detached for too long.
  kCancelledOnRequest = 6,
};
constexpr bool EnumInRange(RecordKind kind) {
  return kind >= RecordKind::kWaiting && kind <= RecordKind::kCancelledOnRequest;
}

struct Record {
  std::string request_id;
  std::uint64_t hash = 0;  // of tenant and request id, for the index
  std::uint64_t fingerprint =
      0;  // of the request's parameters; 0 for a request that was cancelled before it arrived
  RecordKind kind = RecordKind::kRefused;
  RefusalCode code = RefusalCode::kNone;
  Token token = 0;
  Id128 capability{};
  WaiterId waiter = 0;
  Slot tenant = kNoSlot;
  Slot client = kNoSlot;
  std::uint64_t sequence = 0;
  std::uint64_t canceller = 0;  // hash of what a cancel must name: resource and owner
  Timestamp expires_at{};
  // The number of its namespace's packed records that come before it, including forgotten ones.
  std::uint64_t packed_before = 0;
  SlotLink by_age;     // within the namespace, oldest decision first
  SlotLink by_client;  // within the client, in order of arrival
};

inline std::uint64_t HashOfRequest(Slot tenant, std::string_view request_id) {
  return Hash64(request_id, tenant);
}

inline bool IsDecided(RecordKind kind, RefusalCode code) {
  return kind == RecordKind::kGranted || kind == RecordKind::kCancelled ||
         kind == RecordKind::kCancelledOnRequest ||
         (kind == RecordKind::kRefused && code != RefusalCode::kNone);
}

// Returns whether the record has its result and will stay as it is until it expires. A record that
// came with a client context has a sequence number, and a watermark may free it at any time. A
// session's record is not final either: an acquire with its ID and fingerprint decides it again.
inline bool IsFinal(const Record& record) {
  return IsDecided(record.kind, record.code) && record.sequence == 0 && record.client == kNoSlot;
}

}  // namespace holdfast::core
