// Each region and the global cluster has identities of its own. These functions compare them, and
// plan how one cluster gets those of another.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "admin/plan/step.h"

namespace holdfast::admin {

// Whether this is the hash that a copy of an identity has for a moment, and which no token has.
bool IsPlaceholder(const std::string& hash);

// Returns a sentence for each identity whose rights or tokens are not the same everywhere. The keys
// name the clusters.
std::vector<std::string> DescribeDifferences(const std::map<std::string, IdentityList>& lists);

// Returns the names of the identities for which `target` has a change that `source` lacks.
std::vector<std::string> ListNewer(const Identities& source, const Identities& target);

// Returns the tokens that any of the clusters has revoked, as far as they have listed them.
std::vector<std::string> ListAllRevoked(const Facts& facts);

// Adds the step with which the cluster records those of these tokens that it lacks, if it can.
void PlanRevocations(const std::vector<std::string>& revoked, const ClusterFacts& target,
                     Plan& plan);
// Adds the steps that make the identities in the target's log equal to `wanted`, except that none
// of `revoked` works afterwards. Tokens are revoked before rights are added, so an interruption
// gives nobody more than they had. `seed` must differ for each run of a command.
void PlanCopy(const IdentityList& wanted, const std::vector<std::string>& revoked,
              const ClusterFacts& target, const std::string& seed, Plan& plan);

}  // namespace holdfast::admin
