// What `holdfast quota demo` claims about the quota that it watches, each with what was measured.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "tools/demo/quota/quota_record.h"

namespace holdfast::cli {

struct Claim {
  bool holds = false;
  std::string text;
};

// When, after `since`, each region had a lease of at least nine tenths of its rate in `rates` for
// the first time; nothing if that has not happened yet.
std::optional<Duration> WhenLeased(const QuotaRecord& record, const std::vector<MilliTokens>& rates,
                                   Duration since);

// That it happened; says what the regions have, and how long it took.
Claim LeasesFollow(const QuotaRecord& record, const std::vector<MilliTokens>& rates,
                   Duration since);

// All regions together admit at least eight tenths of what they are asked for, up to the limit.
Claim SpendTheLimit(const QuotaRecord& record, MilliTokens rate, Duration begin, Duration end);

// When a request that was admitted was asked; zero: none was.
Duration LastAdmitted(const QuotaRecord& record, std::size_t region);

// A region that was cut off at `cut` admits until its lease is over, at most `lease` later, and
// nothing from then on.
Claim StopsWithItsLease(const QuotaRecord& record, std::size_t region, Duration cut,
                        Duration lease);

// What each region admitted in a second, from `begin` to `end`.
std::vector<MilliTokens> Admitted(const QuotaRecord& record, Duration begin, Duration end);

// From `begin` to `end` each region admits at least half of what is usual for it.
Claim GoOn(const QuotaRecord& record, const std::vector<MilliTokens>& usual, Duration begin,
           Duration end);

// In no interval so far was more admitted than the limits in force allow.
Claim KeepTheBound(const QuotaRecord& record);

}  // namespace holdfast::cli
