// What `holdfast restore` and `recover` do for a single server. They leave the decision in the data
// directory, and the server journals it at its next start.
#pragma once

#include <string>

#include "holdfast/result.h"
#include "service/core/recovery/decision.h"
#include "service/journal/recover.h"
#include "service/restore/backup_survey.h"

namespace holdfast::restore {

// `request` has what the operator says. These functions add what they find.
Result<core::RecoveryDecision> RestoreServer(const Choice& backup, const std::string& directory,
                                             core::RecoveryRequest request, bool is_dry_run);

struct ServerRecovery {
  journal::RecoverReport report;
  core::RecoveryDecision decision;
  Findings backups;
};

// The directory may be empty or absent. Nothing is changed unless a decision can be made.
Result<ServerRecovery> RecoverServer(const std::string& directory, const std::string& backup_folder,
                                     core::RecoveryRequest request, bool accept_damage);

}  // namespace holdfast::restore
