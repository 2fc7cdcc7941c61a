// Reads time zones from the machine's IANA database, which is in TZDIR or /usr/share/zoneinfo.
#pragma once

#include <string>

#include "absl/time/time.h"
#include "holdfast/result.h"

namespace holdfast::engine {

// Returns the zone with this name, or kInvalidArgument. The name may come from a client, and may be
// a former one such as Asia/Calcutta. A file that has changed is read again, and a name that has
// been loaded once never fails afterwards. Thread-safe.
Result<absl::TimeZone> LoadTimeZone(const std::string& name);

// Returns the version of the database, such as "2026f", or an empty text if it does not state one.
std::string ReadTimeZonesVersion();

using TimeZoneLoader = decltype(&LoadTimeZone);

}  // namespace holdfast::engine
