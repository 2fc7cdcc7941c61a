// The plot of `holdfast quota demo`: the rates that each region was asked for, admitted and had
// leased over time.
#pragma once

#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::demo {

// Each list of MilliTokens has one rate per second for each step of time.
struct QuotaCurves {
  struct Region {
    std::string name;
    std::vector<MilliTokens> offered;
    std::vector<MilliTokens> admitted;
    std::vector<MilliTokens> leased;
  };
  struct Event {
    Duration at{};
    std::string text;
  };

  std::string title;
  Duration step = Seconds(1);
  std::vector<MilliTokens> limit;  // The limit applies to all regions together.
  std::vector<Region> regions;
  std::vector<Event> events;  // They are sorted by time.
};

// Returns an SVG with one panel for all regions together and one for each region.
std::string ToPlot(const QuotaCurves& curves);

}  // namespace holdfast::demo
