// What a bucket was asked for, and what it says when it does not pay.
#pragma once

#include <atomic>
#include <cstdint>

#include "client/bucket/any_bucket.h"
#include "client/bucket/bucket_params.h"
#include "client/bucket/lease_validity.h"
#include "common/base/time.h"

namespace holdfast::bucket {

// Any thread counts, the keeper's reads.
struct Asked {
  std::atomic<std::uint64_t> all{0};
  std::atomic<std::uint64_t> refused{0};
  std::atomic<MilliTokens> largest{0};

  void AddTo(Usage& usage);
};

struct Shortage {
  Verdict verdict = Verdict::kEmpty;
  MilliTokens cost = 0;
  MilliTokens left = 0;
  BootTime now{};
};

// Counts it, unless no pool could ever pay for it, and says when it may be worth to ask again. In
// shadow mode it is admitted all the same.
Decision Refuse(const Shortage& shortage, const Terms& terms, const Validity& validity,
                Asked& asked);

}  // namespace holdfast::bucket
