// Turns the `rate_limit` of a rule into a limit that needs no pool created by hand. A central rule
// gets the fixed windows of envoyproxy/ratelimit, and a local rule gets a token bucket.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "agent/envoy/rules.h"

namespace holdfast::envoy {

struct UnitLength {
  Unit unit;
  std::string_view name;  // The spelling in a rules file.
  std::uint64_t seconds;
};

// The units from the shortest to the longest. As in envoyproxy/ratelimit, all have a fixed length,
// and their windows are counted from the Unix epoch. A week therefore begins on a Thursday.
inline constexpr std::array<UnitLength, 7> kUnitLengths{{{Unit::kSecond, "second", 1},
                                                         {Unit::kMinute, "minute", 60},
                                                         {Unit::kHour, "hour", 3'600},
                                                         {Unit::kDay, "day", 86'400},
                                                         {Unit::kWeek, "week", 604'800},
                                                         {Unit::kMonth, "month", 2'592'000},
                                                         {Unit::kYear, "year", 31'536'000}}};
const UnitLength& LengthOf(Unit unit);

// Returns the beginning of the names of a domain's pools. A rule appends its keys and values.
PoolName OnDemandPrefix(std::string_view domain);

// Makes `rule` enforce its own limit, which must be above 0, in its mode, which must not be leased.
// `path` is a name without placeholders that identifies the rule, and `rule.key` must be set.
void DefineOnDemand(const PoolName& path, Rule& rule);

// Returns the rule for a descriptor that carries its own limit. `matched` is the rule of the file,
// or null. If that enforces a limit with the same unit, the result has its pool and key. Otherwise
// it has a pool for the domain and the unit, in which the whole descriptor is the key.
Rule MakeOverrideRule(std::string_view domain, const std::vector<Entry>& entries, Limit limit,
                      const Rule* matched, const RuleSettings& settings);

}  // namespace holdfast::envoy
