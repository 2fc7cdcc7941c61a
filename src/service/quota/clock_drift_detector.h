// Finds agents whose clock runs fast: what it gains beyond 0.1 % refills their buckets too early
// (Q1). Each renewal says what the agent's clock had counted when it was sent.
//
// Between the two clocks lies an offset, and the way of the message on top. The least of all
// offsets within some minutes has next to no way in it; from one such time to the next it falls by
// what the agent's clock has gained.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/base/time.h"

namespace holdfast::quota {

class ClockWatch {
 public:
  static constexpr Duration kWindow = Seconds(300);
  static constexpr double kFast = 0.001;  // what refills are reckoned low by

  // `counted`: by the agent since it began this start; `arrived` on the clock of this node. Gives
  // the gain, as a part of the time, when it is found to be too much: at most once for each window.
  std::optional<double> Hear(const std::string& name_space, const std::string& agent,
                             std::uint64_t start, Duration counted, BootTime arrived);

  // How many agents were found fast, and were heard of since.
  std::size_t fast(BootTime now);

 private:
  struct Agent {
    std::uint64_t start = 0;
    BootTime window_began{};
    Duration least{};                      // offset of this window
    std::optional<Duration> least_before;  // of the one before
    BootTime heard{};
    bool fast = false;
  };
  using Key = std::pair<std::string, std::string>;  // namespace and id

  std::map<Key, Agent> agents_;
};

}  // namespace holdfast::quota
