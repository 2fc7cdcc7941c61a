// Every bound of the core. Policies (policy.h) are bounds that an administrator may set within
// these.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "common/base/names.h"
#include "common/base/time.h"

namespace holdfast::core {

// Identifiers and texts, in bytes.
using names::kNamespaceBytesMax;
using names::kResourceBytesMax;
inline constexpr std::size_t kRequestIdBytesMax = 64;
inline constexpr std::size_t kClientIdBytesMax = 64;
inline constexpr std::size_t kOwnerBytesMax = 128;
using names::kPrincipalBytesMax;
inline constexpr std::size_t kMetadataBytesMax = 1024;
inline constexpr std::size_t kMetadataEntriesMax = 16;
inline constexpr std::size_t kValueBytesMax = 1024;
inline constexpr std::size_t kReasonBytesMax = 256;

// Tokens stay exact in a JSON number, though JSON carries them as strings.
inline constexpr std::uint64_t kTokenMax = (std::uint64_t{1} << 53U) - 1;

// Tables.
inline constexpr std::size_t kNamespacesMax = 1024;
inline constexpr std::size_t kTenantsMax = std::size_t{1} << 17U;
inline constexpr std::size_t kResourcesMax =
    std::size_t{1} << 22U;  // held, delayed, waited for, or with a history
inline constexpr std::size_t kSessionsMax = std::size_t{1} << 20U;
inline constexpr std::size_t kEndedSessionsMax = std::size_t{1}
                                                 << 16U;  // remembered to say how they ended
inline constexpr std::size_t kTransitionsMax =
    std::size_t{1} << 18U;  // of all resources together, oldest forgotten
inline constexpr std::size_t kTransitionsShown = 16;
inline constexpr std::size_t kTransitionsSearched = 256;  // of one resource, for how a lease ended
inline constexpr std::size_t kWaitersShown = 100;
inline constexpr std::size_t kHoldersShown = 100;
inline constexpr std::size_t kListPageMax = 1000;
// The entries that one query may look at. It bounds how long a list can delay commands.
inline constexpr std::size_t kEntriesExaminedMax = 10'000;
// With long names or metadata, a page ends early so that it stays within the 4 MiB that gRPC
// clients accept.
inline constexpr std::size_t kTextBytesPerPage = std::size_t{512} << 10U;

constexpr std::size_t PageSizeOf(std::uint32_t requested) {
  return requested == 0 ? 100 : std::min<std::size_t>(requested, kListPageMax);
}

// Work of one batch beyond its commands: expiries, session drains, forgotten request ids.
inline constexpr std::size_t kDuePerBatchMax = 4096;

// The shared waiters that one batch serves beyond the first of each hand-over. Each gets a
// response, which takes several times as long as an expiry.
inline constexpr std::size_t kHandOversPerBatchMax = 128;

// A grant out of a queue lives this long unless it is renewed.
inline constexpr Duration kProvisionalMax = Seconds(5);

// State time moves at most this far in one batch; what exceeds it is lost for ever.
inline constexpr Duration kTimeStepMax = Seconds(1);

// After a recovery with lost state: at least the longest ttl and lock-delay, and the longest Redis
// expiry, that a policy can allow.
inline constexpr Duration kGrantsBlockedMax = 365 * Seconds(86'400);

// Epoch starts that the grace floor looks back on. When there are more within two graces, which is
// a crash loop, the two oldest become one interval: floors then reach a little further, never less
// far.
inline constexpr std::size_t kEpochStartsKept = 64;

// From this feature level on, snapshots have the owners of quota agents' IDs.
inline constexpr std::uint32_t kStrictRulesLevel = 5;

// From this feature level on, batches may be compressed, and snapshots are incremental.
inline constexpr std::uint32_t kCompactStorageLevel = 6;

// From this feature level on, the wall time of a batch may fall, and snapshots have the last one.
inline constexpr std::uint32_t kFallingWallLevel = 8;

// The lowest level at which this program serves, and that which its peers must support. A log below
// it is only replayed or followed, by the rules in old_rules.h.
inline constexpr std::uint32_t kFeatureLevelMin = 7;
inline constexpr const char* kOldestPeerRelease = "0.4.0";  // It introduced kFeatureLevelMin.

// What this build can apply. A log that asks for more is not opened.
inline constexpr std::uint32_t kFeatureLevelMax = 8;

}  // namespace holdfast::core
