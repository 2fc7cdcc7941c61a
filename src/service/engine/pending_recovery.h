// Carries the decision of `restore` or `recover` to the next start of a single server. The floor
// and the operator's block are in the directory's identity, and the rest is in a file of its own.
#pragma once

#include <optional>
#include <string>

#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/core/recovery/decision.h"

namespace holdfast::engine {

// Returns the value for journal::RecoverOptions::facts.
std::string EncodePendingFacts(const core::StateFacts& facts);

// Returns nothing if the directory has no such file.
Result<std::optional<core::StateFacts>> ReadPendingFacts(storage::FileSystem& files,
                                                         const std::string& directory);

// `machine` is the state of the recovered directory.
Result<core::RecoveryCommands> PlanPendingRecovery(storage::FileSystem& files,
                                                   const std::string& directory,
                                                   const core::Machine& machine,
                                                   Duration failover_grace);

// Call it once the log has all of those commands.
Status RemovePendingFacts(storage::FileSystem& files, const std::string& directory);

}  // namespace holdfast::engine
