// Times of day as RFC 3339 text in UTC, for logs, audit records, stored orders and command output.
#pragma once

#include <optional>
#include <string>

#include "common/base/time.h"

namespace holdfast {

// Returns "2026-03-01T12:00:00.250Z". The time is rounded down to a millisecond.
std::string FormatRfc3339(WallTime time);
// Returns "2026-03-01T12:00:00Z". The time is rounded down to a second.
std::string FormatRfc3339Seconds(WallTime time);
// Returns "20260301T120000.250Z", which any file system and object store accepts in a name.
std::string FormatFileTime(WallTime time);
// Accepts exactly what FormatFileTime returns.
std::optional<WallTime> ParseFileTime(const std::string& text);
// Returns a rough length of time for a message, such as "12 days" or "1 minute".
std::string DescribeRoughly(Duration time);

}  // namespace holdfast
