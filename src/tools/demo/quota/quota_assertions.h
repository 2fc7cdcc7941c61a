// The assertions of `holdfast quota demo`. Each function evaluates one of them on the responses
// that have been recorded so far. Lists of rates have one element for each region.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "tools/demo/quota/quota_record.h"

namespace holdfast::demo {

struct Assertion {
  bool holds = false;
  std::string text;  // It says what was measured, and follows the name of an actor in the report.
};

// Returns the first time after `since` at which every region had leased at least 90 % of its rate
// in `rates`, or nothing if that has not happened yet.
std::optional<Duration> FindTimeWhenLeased(const QuotaRecord& record,
                                           const std::vector<MilliTokens>& rates, Duration since);

// Holds if FindTimeWhenLeased finds such a time.
Assertion CheckLeasesFollowDemand(const QuotaRecord& record, const std::vector<MilliTokens>& rates,
                                  Duration since);

// Holds if all regions together admit at least 80 % of the demand or of the limit `rate`, whichever
// is lower.
Assertion CheckLimitIsUsed(const QuotaRecord& record, MilliTokens rate, Duration begin,
                           Duration end);

// Returns when the last admitted request of the region was sent, or zero if there is none.
Duration FindLastAdmission(const QuotaRecord& record, std::size_t region);

// Holds if a region that was cut off at `cut` kept admitting for at most `lease`, and has refused
// every request since.
Assertion CheckStopsAtLeaseEnd(const QuotaRecord& record, std::size_t region, Duration cut,
                               Duration lease);

// Returns the rate that each region admitted between `begin` and `end`.
std::vector<MilliTokens> MeasureAdmittedRates(const QuotaRecord& record, Duration begin,
                                              Duration end);

// Holds if each region admits at least half of its `usual` rate between `begin` and `end`.
Assertion CheckKeepsAdmitting(const QuotaRecord& record, const std::vector<MilliTokens>& usual,
                              Duration begin, Duration end);

// Holds if no interval so far has admitted more than the limits allow. See quota_bound.h.
Assertion CheckBoundHolds(const QuotaRecord& record);

}  // namespace holdfast::demo
