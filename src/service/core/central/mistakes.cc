// Explains the verdicts and outcomes that stand for mistakes.
#include "service/core/central/mistakes.h"

#include "common/base/check.h"
#include "service/core/checks.h"

namespace holdfast::core {

Error NoClosedPeriodsError(const std::string& pool) {
  return Error{ErrorCode::kUnsupported,
               "the pool " + pool +
                   " keeps no closed periods: that needs a permanent pool with windows of a day "
                   "or more",
               "closed", "only for a pool with closed periods"};
}

Error NoCentralPoolError(const std::string& pool) {
  return {ErrorCode::kNotFound,
          "there is no central pool " + pool +
              ": create it with `holdfast quota create --mode central`",
          "pool", "an existing central pool"};
}

Error TakeMistakeError(TakeVerdict verdict, const std::string& pool, const LimitSpec& spec) {
  const std::string the_pool = "the pool " + pool;
  const bool has_windows = spec.window != WindowKind::kNone;
  if (verdict == TakeVerdict::kKeyMissing) {
    return InvalidArgument("key", "at least one byte",
                           the_pool + " is per key, but the request has no key");
  }
  if (verdict == TakeVerdict::kKeyUnexpected) {
    return InvalidArgument("key", "none", the_pool + " is not per key, but the request has a key");
  }
  if (verdict == TakeVerdict::kRefundForbidden) {
    return InvalidArgument("action", "take, check or charge",
                           the_pool + " does not allow refunds or resets: set allow_refund");
  }
  if (verdict == TakeVerdict::kWaitForbidden) {
    return InvalidArgument(
        "wait", "only for token buckets that have the same key, or none",
        has_windows
            ? the_pool + " has windows, so it cannot reserve a turn: create a pool with --rate"
            : "a request cannot wait for the token buckets of different keys");
  }
  HF_CHECK(verdict == TakeVerdict::kAboveLimit, "the verdict is a mistake");
  const std::string most = has_windows ? "the limit of " : "the burst of ";
  return InvalidArgument("cost", "at most " + most + "the pool",
                         "the cost exceeds " + most + (spec.per_key ? "this key in " : "") +
                             the_pool + ", so the request cannot be admitted until that is raised");
}

Status FindPlanMistake(const SetKeyPlans& command, const KeyPlansSet& set) {
  const std::string pool = "the pool " + command.pool;
  switch (set.result) {
    case KeyPlansSet::Result::kSet:
    case KeyPlansSet::Result::kPlanLimit:
    case KeyPlansSet::Result::kOverShare:
      return {};
    case KeyPlansSet::Result::kNoPool:
      return NoCentralPoolError(command.pool);
    case KeyPlansSet::Result::kNotPerKey:
      return InvalidArgument("pool", "a per-key pool",
                             pool + " has no keys, so it cannot have plans");
    case KeyPlansSet::Result::kOnDemand:
      return InvalidArgument("pool", "a pool that an administrator has created",
                             pool +
                                 " was created on demand and would disappear with its plans: "
                                 "define it with `holdfast quota create` first");
    case KeyPlansSet::Result::kMisfit:
      break;
  }
  const Status fits =
      CheckPlanFits(command.changes.at(set.misfit).plan.value_or(KeyPlan{}), set.spec);
  return fits.ok() || command.changes.size() == 1
             ? fits
             : fits.error().WithContext("change " + std::to_string(set.misfit + 1));
}

}  // namespace holdfast::core
