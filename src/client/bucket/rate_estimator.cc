// A moving average with a two-sided cumulative sum (CUSUM) test for changes of the rate.
#include "client/bucket/rate_estimator.h"

#include <algorithm>
#include <chrono>

namespace holdfast::bucket {
namespace {

constexpr double ToSeconds(Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

// A run is a change once it is this many standard deviations away from the average.
constexpr double kDeviations = 4;
// A rise ends below this many requests a second, so that a stray request in a quiet time does
// not dilute a later surge.
constexpr double kSlowestRise = 0.5;
// The weight of one sample in the noise, and the most that it counts as a multiple of the noise.
// Without that cap, a change of the rate would look like noise.
constexpr double kNoiseWeight = 1.0 / 32;
constexpr double kNoiseStepMax = 8;

}  // namespace

void RateEstimator::AddSample(std::uint64_t tokens, Duration elapsed) {
  if (elapsed <= Duration{}) {
    return;
  }
  const Span sample{static_cast<double>(tokens), ToSeconds(elapsed)};
  for (Run& run : runs_) {
    Extend(run, sample);
  }
  const double kept =
      std::clamp((ToSeconds(kWindow) - sample.seconds) / average_.seconds, 0.0, 1.0);
  average_ = {average_.tokens * kept + sample.tokens, average_.seconds * kept + sample.seconds};
  for (const Run& run : runs_) {
    if (IsSignificant(run)) {
      average_ = run.samples;
      std::ranges::for_each(runs_, [](Run& any) { any.samples = {}; });
    }
  }
  UpdateNoise(sample);
  quiet_seconds_ = tokens > 0 ? 0 : quiet_seconds_ + sample.seconds;
  if (quiet_seconds_ >= ToSeconds(kWindow)) {
    average_.tokens = 0;
  }
}

MilliTokens RateEstimator::PerSecond() const {
  return static_cast<MilliTokens>(std::min(average_.rate(), static_cast<double>(kMilliTokensMax)));
}

// Neighbouring samples have nearly always the same true rate, so their difference is noise.
void RateEstimator::UpdateNoise(const Span& sample) {
  if (const double both = sample.tokens + previous_.tokens; both > 0 && previous_.seconds > 0) {
    const double part = sample.seconds / (sample.seconds + previous_.seconds);
    const double surprise = sample.tokens - both * part;
    const double noise = surprise * surprise / (both * part * (1 - part));
    noise_ += (std::min(noise, noise_ * kNoiseStepMax) - noise_) * kNoiseWeight;
    noise_ = std::max<double>(noise_, kOneToken);
  }
  previous_ = sample;
}

void RateEstimator::Extend(Run& run, const Span& sample) const {
  if (run.samples.seconds == 0) {
    run.before = average_;
  }
  run.samples.tokens += sample.tokens;
  run.samples.seconds += sample.seconds;
  const double edge = run.before.rate() * run.factor;
  const bool differs = run.factor > 1 ? run.samples.rate() > std::max(edge, noise_ * kSlowestRise)
                                      : run.samples.rate() < edge;
  // A run that is longer than its average could go on for ever without proving anything.
  if (!differs || run.samples.seconds > run.before.seconds) {
    run.samples = {};
  }
}

// The variance is taken a third of the way from the expected to the observed count, which fits the
// tails of a Poisson distribution even for a few requests. A short average adds its own error.
bool RateEstimator::IsSignificant(const Run& run) const {
  if (run.samples.seconds == 0) {
    return false;
  }
  const double expected = run.before.rate() * run.samples.seconds;
  const double surprise = run.samples.tokens - expected;
  const double variance = noise_ * (run.samples.tokens + 2 * expected) / 3 *
                          (1 + run.samples.seconds / run.before.seconds);
  return surprise * surprise > kDeviations * kDeviations * variance;
}

}  // namespace holdfast::bucket
