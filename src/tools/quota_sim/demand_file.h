// How many requests came when and where, as people save it: CSV with a second, a region and a
// number in each row. docs/CLI.md says what is understood.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/quota_size.h"
#include "holdfast/result.h"

namespace holdfast::rehearsal {

inline constexpr std::size_t kDemandBytesMax = 256 << 20U;
inline constexpr std::size_t kDemandRowsMax = 1'000'000;
inline constexpr std::uint32_t kDemandSecondsMax = 1'000'000;  // from the first to the last
inline constexpr std::size_t kDemandRegionsMax = 64;
inline constexpr std::uint64_t kDemandRequestsMax = 1'000'000'000;  // of a row

struct Demand {
  enum class Time { kNumber, kTimeOfDay, kDate };
  struct Row {
    std::uint32_t second = 0;  // since the first
    std::uint32_t region = 0;  // its place in `regions`
    MilliTokens requests = 0;  // one token each
  };

  std::vector<std::string> regions;      // sorted
  std::vector<std::size_t> first_lines;  // where each is named first, from 1
  std::vector<Row> rows;                 // sorted, with one for each second and region at most
  std::uint32_t seconds = 0;             // from the first to the last, both included
  Time time = Time::kNumber;
  std::int64_t first = 0;  // second, of the day or since 1970, or as it was numbered

  // That second as the file writes it: "61", "12:01:01" or "2026-01-31T12:01:01Z".
  std::string ShowSecond(std::uint32_t second) const;
};

// The second holds the requests that came within it; rows of the same second and region add up.
// kInvalidArgument names the line, the field and what it may be.
Result<Demand> ParseDemand(std::string_view text);
Result<Demand> ReadDemand(const std::string& path);

}  // namespace holdfast::rehearsal
