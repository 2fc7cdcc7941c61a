// How much one pool is asked for, and whether the coordinator should hear of it before the next
// renewal.
#pragma once

#include <cstdint>

#include "client/bucket/any_bucket.h"
#include "client/bucket/messages.h"
#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::bucket {

class DemandWatch {
 public:
  // What was used since the last look, `elapsed` ago. True if it does not fit the lease, and the
  // coordinator was not told so yet: more is asked than comes in and the balance ends soon or has
  // ended, less than half of the rate is used, or a single cost is above the burst. Such a cost
  // waits until it is paid: whoever was refused it tries again when it was told to, which may be
  // after renewals.
  bool Look(const Usage& usage, const QuotaSize& lease, Duration elapsed);
  // For the next renewal, which then counts as told. The name of the pool is left out.
  Demand Tell();

 private:
  struct Sum {
    std::uint64_t asked = 0;
    std::uint64_t refused = 0;
  };

  Sum seen_;    // of the bucket, at the last look
  Sum untold_;  // since the last renewal
  Duration untold_for_{};
  Demand latest_;           // between the last two looks
  MilliTokens before_ = 0;  // asked between the two looks before
  Demand told_;
  int idle_looks_ = 0;
  MilliTokens waiting_ = 0;  // a cost that was above the burst
  Duration waited_{};        // since it was refused for that
};

}  // namespace holdfast::bucket
