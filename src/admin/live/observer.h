// Gathers the facts from the running clusters and from the administrator's folder.
#pragma once

#include <string>
#include <vector>

#include "admin/live/connections.h"
#include "admin/plan/facts.h"

namespace holdfast::admin {

// Returns a claim for this process, with a new ID.
Claim CreateClaim(const std::string& command);

Result<FolderFacts> ReadFolder(const Connections& connections);

// Asks all clusters at the same time. It fails only if the folder cannot be read.
Result<Facts> Observe(Connections& connections, const std::vector<Target>& targets,
                      const Needs& needs);

}  // namespace holdfast::admin
