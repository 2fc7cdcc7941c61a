// Times of day as RFC 3339 text in UTC, for logs, audit records, stored orders and command output.
#pragma once

#include <string>

#include "common/base/time.h"

namespace holdfast {

// Returns "2026-03-01T12:00:00.250Z". The time is rounded down to a millisecond.
std::string FormatRfc3339(WallTime time);
// Returns "2026-03-01T12:00:00Z". The time is rounded down to a second.
std::string FormatRfc3339Seconds(WallTime time);

}  // namespace holdfast
