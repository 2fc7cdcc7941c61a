// The file that allows a cluster to be founded once. It expires, because a copy of it may stay in
// the administrator's folder, and would otherwise found a second cluster after all disks are lost.
#pragma once

#include <string>
#include <string_view>

#include "common/base/text_file.h"
#include "common/base/time_text.h"

namespace holdfast::cluster {

inline constexpr Duration kPermitFileLife = std::chrono::hours(24);
inline constexpr std::string_view kPermitLabel = "This permit founds one Holdfast cluster until ";

inline std::string CreatePermitText(WallTime now) {
  return std::string(kPermitLabel) + FormatRfc3339Seconds(now + kPermitFileLife) + "\n";
}

inline bool IsValidPermit(std::string_view text, WallTime now) {
  const std::vector<std::string> lines = LinesOf(text);
  const std::string expiring_now = std::string(kPermitLabel) + FormatRfc3339Seconds(now);
  return lines.size() == 1 && lines[0].starts_with(kPermitLabel) &&
         lines[0].size() == expiring_now.size() && lines[0] > expiring_now;
}

}  // namespace holdfast::cluster
