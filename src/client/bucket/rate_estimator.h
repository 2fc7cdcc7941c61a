// Estimates the rate of a stream of requests from frequent samples.
//
// Requests arrive at random, so a short window is mostly noise: at 5 requests a second, half a
// second has anything from 0 to 6. A long window would hide a real change for seconds. The estimate
// is therefore a long average that starts again when the latest samples differ from it by more than
// chance explains. A surge after a quiet time is recognised with its sixth request.
#pragma once

#include <array>
#include <cstdint>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::bucket {

class RateEstimator {
 public:
  // The average reaches about this far back. After this long without a request it is 0.
  static constexpr Duration kWindow = Seconds(10);

  // Adds the tokens that were requested in the `elapsed` time since the previous sample.
  void AddSample(std::uint64_t tokens, Duration elapsed);
  MilliTokens PerSecond() const;

 private:
  struct Span {
    double tokens = 0;
    double seconds = 0;
    double rate() const { return seconds > 0 ? tokens / seconds : 0; }
  };
  // The latest samples, which together differ from the average `before` them by at least `factor`.
  struct Run {
    double factor = 1;
    Span before{};
    Span samples{};
  };

  void UpdateNoise(const Span& sample);
  void Extend(Run& run, const Span& sample) const;
  bool IsSignificant(const Run& run) const;

  // It begins with a quiet second, so that a single request does not look like a high rate.
  Span average_{.seconds = 1};
  Span previous_;  // The latest sample.
  // The runs for large changes come first, because the others may have begun before the change.
  std::array<Run, 4> runs_{{{3}, {1 / 3.0}, {1.2}, {1 / 1.2}}};
  double quiet_seconds_ = 0;  // The time since the last sample that had a request.
  // The variance of a sample divided by its mean. For independent requests, this is their cost.
  double noise_ = kOneToken;
};

}  // namespace holdfast::bucket
