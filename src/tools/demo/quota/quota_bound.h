// Checks the guarantee of a quota with rate R and burst B: in any interval of length t, all regions
// together admit at most R * t + B tokens.
//
// The check sees the agents only from outside. An agent decides at some moment between a request
// and its response, so a request counts only for the intervals that contain both. A reported
// violation is therefore real, however much this process was delayed.
#pragma once

#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::demo {

// An admitted request. All times in this file count from the same arbitrary origin.
struct Admission {
  Duration sent{};
  Duration received{};
  MilliTokens cost = 0;
};

struct LimitInForce {
  Duration since{};
  QuotaSize size;
};

// The interval that came closest to the bound, or exceeded it the most.
struct WorstInterval {
  MilliTokens above_refill = 0;  // What was admitted in the interval on top of R * t.
  MilliTokens burst = 0;         // The value of B when the interval began.
  Duration begin{};
  Duration end{};
  bool holds() const { return above_refill <= burst; }
};

// `limits` must be sorted by time and not be empty. The first one also applies before its time.
WorstInterval FindWorstInterval(const std::vector<Admission>& admissions,
                                const std::vector<LimitInForce>& limits);

}  // namespace holdfast::demo
