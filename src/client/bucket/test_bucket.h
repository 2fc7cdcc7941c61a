// A typical application token bucket for tests: a balance, and the time up to which it was
// refilled.
#pragma once

#include <algorithm>
#include <cstdint>

#include "client/bucket/test_clock.h"
#include "holdfast/bucket.h"

namespace holdfast::bucket {

class TestBucket : public ForeignBucket {
 public:
  explicit TestBucket(const TestClock& clock) : clock_(clock), filled_to_(clock.time) {}

  bool TryTake(std::uint64_t cost) override {
    Fill();
    if (tokens_ < static_cast<double>(cost)) {
      return false;
    }
    tokens_ -= static_cast<double>(cost);
    return true;
  }
  std::uint64_t Balance() override {
    Fill();
    return static_cast<std::uint64_t>(tokens_);
  }
  std::uint64_t Change(const LeaseTerms& new_terms) override {
    Fill();
    terms = new_terms;
    const double cut = std::max(tokens_ - static_cast<double>(terms.burst), 0.0);
    tokens_ += static_cast<double>(terms.credit) - cut;
    return static_cast<std::uint64_t>(cut);
  }

  LeaseTerms terms;

 private:
  void Fill() {
    // This avoids Now(), where a test may pause the thread.
    const std::chrono::duration<double> elapsed = clock_.time - filled_to_;
    tokens_ = std::min(tokens_ + std::max(elapsed.count(), 0.0) * terms.rate,
                       std::max(tokens_, static_cast<double>(terms.burst)));
    filled_to_ = std::max(filled_to_, clock_.time);
  }

  const TestClock& clock_;
  BootTime filled_to_;
  double tokens_ = 0;
};

}  // namespace holdfast::bucket
