// Decides whether a server that finds no log may begin one, and with which fencing token.
#pragma once

#include "holdfast/result.h"
#include "service/server/config.h"

namespace holdfast::server {

bool TakesFirstTokenFromClock(const Config& config);

// Fails with kPermissionDenied if there are backups, whose locks may still be held, or if the first
// token would come from a clock that is wrong.
Status CheckNewLog(const Config& config);

// The same for a single server. It passes if the data directory has a log.
Status CheckNewLogOfServer(const Config& config);

}  // namespace holdfast::server
