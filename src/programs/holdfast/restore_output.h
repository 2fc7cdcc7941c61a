// The fields that `restore` and `recover` print for single servers and clusters alike.
#pragma once

#include "common/cmdline/output.h"
#include "service/core/machine.h"
#include "service/core/recovery/decision.h"
#include "service/restore/backup_survey.h"

namespace holdfast::cli {

// What a backup contains, for `restore --dry-run`.
Object DescribeState(const core::Machine& machine);

// Why the floor is what it is, what is blocked, who has access, and which backups were unreadable.
Object DescribeDecision(const core::RecoveryDecision& decision, const restore::Findings& backups);

}  // namespace holdfast::cli
