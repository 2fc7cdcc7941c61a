// Saves a backup that a running server sends over the API.
#pragma once

#include <string>

#include "common/cmdline/command_line.h"
#include "holdfast/result.h"
#include "service/journal/backup.h"

namespace holdfast::cli {

// The new file `output` appears only when it is synced and verified. A failure leaves nothing
// behind, and neither does SIGINT, SIGTERM or SIGHUP. A process may call this only once.
Result<journal::BackupSummary> DownloadBackup(const Connection& connection,
                                              const std::string& output);

}  // namespace holdfast::cli
