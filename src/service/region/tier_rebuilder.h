// What a tier that has lost state is to say, from what the regions' logs know (G12). Pure.
#pragma once

#include <map>
#include <string>

#include "service/core/domains/messages.h"
#include "service/region/tier.h"

namespace holdfast::region {

// By the regions that have answered.
using Survey = std::map<std::string, core::RegionsView>;

// Every region that the survey or the tier knows of.
std::map<std::string, core::Region> RegionsKnown(const Survey& survey, const Tier& tier);

// Writes it all into `draft`. A domain stays as it is where every region has answered and the
// owner's log has it under its highest epoch; any other begins anew, above all ceilings and
// blocked.
void Rebuild(const Survey& survey, const Tier& tier, Duration validity, Draft& draft);

// The next epoch of a domain whose owner may have promises out, and tokens up to `ceiling`.
void BeginEpochAfterLoss(core::Domain& domain, core::Token ceiling);

}  // namespace holdfast::region
