// Implements the functions that the installed header holdfast/bucket.h declares.
#include "client/bucket/any_bucket.h"

namespace holdfast::bucket {

const char* Name(Verdict verdict) {
  switch (verdict) {
    case Verdict::kPaid:
      return "PAID";
    case Verdict::kPaidByReserve:
      return "PAID_BY_RESERVE";
    case Verdict::kEmpty:
      return "EMPTY";
    case Verdict::kNoLease:
      return "NO_LEASE";
    case Verdict::kAboveBurst:
      return "ABOVE_BURST";
    case Verdict::kAbovePool:
      return "ABOVE_POOL";
  }
  return "UNKNOWN";
}

Decision Share::TryTake(std::uint64_t cost) const {
  return bucket_->TryTake(cost, *clock_);
}

ChargeResult Share::Charge(std::uint64_t cost) const {
  return bucket_->Charge(cost, *clock_);
}

}  // namespace holdfast::bucket
