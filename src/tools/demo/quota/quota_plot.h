// What regions that share a quota were asked for, admitted and had leased, second by second, as a
// picture.
#pragma once

#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::cli {

// Each list has a rate for each step of time: tokens of one second.
struct QuotaCurves {
  struct Region {
    std::string name;
    std::vector<MilliTokens> offered;
    std::vector<MilliTokens> admitted;
    std::vector<MilliTokens> leased;
  };
  struct Mark {
    Duration at{};
    std::string text;
  };

  std::string title;
  Duration step = Seconds(1);
  std::vector<MilliTokens> limit;  // of all regions together
  std::vector<Region> regions;
  std::vector<Mark> marks;  // in the order of their times
};

// An SVG with a panel for all regions together and one for each.
std::string ToPlot(const QuotaCurves& curves);

}  // namespace holdfast::cli
