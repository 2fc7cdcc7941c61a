// Log entries as what is printed. Request, lease and session ids are capabilities, so only their
// fingerprints appear.
#pragma once

#include <vector>

#include "common/cmdline/output.h"
#include "service/core/command.h"
#include "service/core/recovery/promises.h"
#include "service/journal/inspect.h"

namespace holdfast::cli {

// "verb", "resource", and the fields that are set.
Object CommandRow(const core::Command& command);

Object ReportOf(const journal::DirectoryReport& report);

// Adds the blocks of a recovery that are shorter than their policy allows, and a warning if any is.
void AddShortBlocks(const std::vector<core::ShortBlock>& blocks, Object& answer);

// Adds the identities that a restore or recovery has kept, and a warning about their tokens.
void AddRestoredIdentities(const std::vector<core::IdentityRecord>& identities, Object& answer);

}  // namespace holdfast::cli
