// The moment of a row of a demand file, in the ways in which spreadsheets and logs write one.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "tools/quota_sim/demand_file.h"

namespace holdfast::rehearsal {

struct Moment {
  Demand::Time time = Demand::Time::kNumber;
  std::int64_t second = 0;
};

// "61", "61.5", "12:01:01", "2026-01-31 12:01:01.5+02:00"; whole seconds are kept. A number that
// can only be milliseconds since 1970 is taken for that.
std::optional<Moment> ParseMoment(std::string_view text);

// A count with a decimal point or comma, and with thousands parted by the other one. `separator`
// parts the fields of the file: where that is a comma, "1,234" has its thousands parted.
std::optional<double> ParseCount(std::string_view text, char separator);
// Whether it could be a thousand times as much, as "1.234" of a file with semicolons.
bool IsAmbiguous(std::string_view text, char separator);

}  // namespace holdfast::rehearsal
