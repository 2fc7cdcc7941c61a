// Rebuilds a global tier that has lost state, from the topologies in the logs of the regions (rule
// G12 in docs/internals/protocols/regions.md).
//
// It waits until the tier has been stopped for a whole validity, asks every region what its log
// knows, and writes the newest version of each record under a new era. No I/O; not thread-safe.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "service/core/domains/messages.h"
#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/tier_cache.h"

namespace holdfast::region {

// What the log of each region that has responded knows, by region.
using Survey = std::map<std::string, core::RegionsView>;

// Adds all records of the rebuilt tier to `txn`. `tier` must be stopped. A domain keeps its epoch,
// and so its locks, if every region has responded and the owner's log has it active under the
// highest known epoch. Any other domain begins a new epoch, blocked and above all token ceilings.
void PlanRebuild(const Survey& survey, const TierSnapshot& tier, Duration validity, TierTxn& txn);

class TierRebuilder {
 public:
  // All arguments must outlive the rebuilder.
  TierRebuilder(const LocalRegion& local, InternalClient& client, const TierCache& tier)
      : local_(local), client_(client), tier_(tier) {}

  // Takes the next step. Returns why it must wait or refuses, or nothing when it has added the
  // rebuilt tier to `txn`. `without` names the regions that the operator knows to be gone.
  std::optional<core::Steered> Run(const std::vector<std::string>& without, TierTxn& txn,
                                   BootTime now);

 private:
  void AdvanceSurvey(BootTime now);
  void QueryRegion(const core::Region& region, BootTime now);

  const LocalRegion& local_;
  InternalClient& client_;
  const TierCache& tier_;
  Survey survey_;
  // For each region that was queried: whether its response, or an error, has arrived.
  std::map<std::string, bool> finished_;
  // A survey is used for one validity at most.
  BootTime survey_started_at_{};
};

}  // namespace holdfast::region
