#include "sim/exemptions.h"

#include <algorithm>

#include "sim/mixed_plan.h"

namespace holdfast::sim {
namespace {

using check::ClientRule;

// Whether the contradicting operations lie on both sides of the discontinuity.
bool Straddles(const check::ClientViolation& violation, const std::vector<check::ClientOp>& history,
               const Discontinuity& discontinuity) {
  BootTime first = BootTime::max();
  BootTime last = BootTime::min();
  for (const std::size_t number : violation.ops) {
    first = std::min(first, history[number].invoked);
    last = std::max(last, history[number].answered.value_or(history[number].invoked));
  }
  if (violation.rule == ClientRule::kLinearizable) {
    return last >= discontinuity.from;  // The search names only the place where it got stuck.
  }
  if (violation.rule == ClientRule::kI7) {
    // The promise may not be among the operations, or an agent may have passed on an earlier one.
    first -= kMixedTtlMax;
  }
  return first <= discontinuity.until && last >= discontinuity.from;
}

bool IsAboutForgottenState(const check::ClientViolation& violation, const check::ClientOp& op) {
  return violation.rule == ClientRule::kI6 || violation.rule == ClientRule::kLinearizable ||
         (violation.rule == ClientRule::kI7 && op.answer == check::ClientAnswer::kNo) ||
         (violation.rule == ClientRule::kI4 && op.kind == check::ClientOpKind::kRelease);
}

}  // namespace

const char* ExemptionFor(const check::ClientViolation& violation,
                         const std::vector<check::ClientOp>& history,
                         const std::vector<Discontinuity>& discontinuities, bool fenced_domain) {
  if (std::none_of(discontinuities.begin(), discontinuities.end(),
                   [&](const Discontinuity& one) { return Straddles(violation, history, one); })) {
    return nullptr;
  }
  if (IsAboutForgottenState(violation, history[violation.ops.front()])) {
    return kForgottenState;
  }
  return fenced_domain && violation.rule == ClientRule::kI7 ? kFencedOverlap : nullptr;
}

}  // namespace holdfast::sim
