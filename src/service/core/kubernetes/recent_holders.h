// Remembers who has held a Lease object lately without releasing it. A release does not name its
// sender, and client-go sends one with the current version even after it has lost the lease. So a
// release is known to be the holder's only if there is no other such process.
//
// Only admission reads this, and it is in no snapshot. It therefore needs no feature level.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/core/kubernetes/messages.h"

namespace holdfast::core {

class RecentHolders {
 public:
  // A holder is remembered for this many lease durations after its last write. client-go takes
  // less than one for each of four steps: the response to that write, the pause before the next
  // renewal, the attempts to renew, and the release. The fifth is a margin.
  static constexpr int kDurationsKept = 5;
  // If a sweep leaves more holders than this, all are forgotten.
  static constexpr std::size_t kHoldersMax = kLeaseObjectsMax * 3 / 2;

  // In these three, `principal` has written `object`, which names the holder.
  void RecordWrite(const LeaseObject& object, const std::string& principal, Timestamp now,
                   Duration ttl);
  void RecordRelease(const LeaseObject& object, const std::string& principal);
  // Holders of other principals do not count, because their releases are refused anyway.
  bool HasOtherHolder(const LeaseObject& object, const std::string& principal, Timestamp now) const;

  // Marks the writes so far as unknown, as they are after a snapshot was loaded.
  void ForgetAll();
  // Is called after each batch, because ForgetAll may be called where the time is not known.
  void AdvanceTo(Timestamp now) { known_since_ = known_since_.value_or(now); }
  // Whether a holder with leases of this duration may be missing because of ForgetAll.
  bool MayBeIncomplete(Timestamp now, Duration ttl) const;

 private:
  // The digest of the object's name and the principal, and the digest of the holder.
  using Key = std::pair<Id128, Id128>;
  static Key KeyOf(const LeaseObject& object, const std::string& principal);

  std::map<Key, Timestamp> kept_until_;
  std::size_t size_after_sweep_ = 0;
  std::optional<Timestamp> known_since_ = Timestamp::min();
};

}  // namespace holdfast::core
