// Counts the requests to a bucket, and builds the decision for a request that it cannot pay for.
#pragma once

#include <atomic>
#include <cstdint>

#include "client/bucket/any_bucket.h"
#include "client/bucket/bucket_params.h"
#include "client/bucket/lease_validity.h"
#include "common/base/time.h"

namespace holdfast::bucket {

// Any thread increments these counters, and the LeaseManager's thread reads them.
struct RequestCounters {
  std::atomic<std::uint64_t> all{0};
  std::atomic<std::uint64_t> refused{0};
  std::atomic<MilliTokens> largest{0};
  // The retry time that the last refused request was given, as a boot time in nanoseconds.
  std::atomic<BootTime::rep> last_retry{0};

  // Adds the counters to `usage`, and resets `largest`.
  void AddTo(Usage& usage);
};

// Describes a request that the bucket could not pay for.
struct Shortage {
  Verdict verdict = Verdict::kEmpty;
  MilliTokens cost = 0;
  MilliTokens left = 0;
  MilliTokens debt = 0;
  BootTime now{};
};

// Counts the request, unless it exceeds the whole pool, and returns a decision that says when to
// retry. In shadow mode the request is admitted anyway.
Decision Refuse(const Shortage& shortage, const BucketParams& params, const LeaseValidity& validity,
                RequestCounters& counters);

}  // namespace holdfast::bucket
