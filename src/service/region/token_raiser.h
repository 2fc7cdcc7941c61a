// Keeps fencing tokens increasing when a new log takes the place of a region's lost one (rule G12).
// The lost log's tokens may have jumped above the clock, from which a new log starts. Only the
// ceilings in the global tier say how far. The same command blocks the local namespaces of an empty
// log until the lost one's leases have ended.
#pragma once

#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/succession.h"
#include "service/region/tier.h"

namespace holdfast::region {

class TokenRaiser {
 public:
  // Both arguments must outlive this object.
  TokenRaiser(const LocalRegion& local, InternalClient& client) : local_(local), client_(client) {}

  // Takes a response of the tier.
  void OnTierRead(const TierSnapshot& tier);
  // Raises the log's tokens and begins its block, if it is behind.
  void Advance(BootTime now);

  // While this is true, the region must grant nothing. It must not replace its record in the tier
  // either, because that record tells the next leader that there was an earlier log.
  bool IsBehind() const;

 private:
  // Whether the log has had a block since the loss, from a restore or from an earlier command.
  bool HasHadBlock() const;

  const LocalRegion& local_;
  InternalClient& client_;
  Succession succession_;
  BootTime retry_at_{};
};

}  // namespace holdfast::region
