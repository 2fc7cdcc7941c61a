// Runs backup.command for each scheduled backup. It has a thread of its own, so that a destination
// that is slow or down does not delay the next backup.
#pragma once

#include <thread>

#include "common/storage/file_system.h"
#include "service/engine/runner.h"
#include "service/server/config.h"

namespace holdfast::server {

// The arguments must outlive the thread. Without backup.command, no thread is started.
std::jthread StartBackupCopier(const Config& config, storage::FileSystem& files,
                               engine::Runner& runner);

}  // namespace holdfast::server
