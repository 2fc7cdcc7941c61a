#include "tools/sim/exemptions.h"

#include <algorithm>

#include "tools/sim/client_log.h"
#include "tools/sim/mixed_plan.h"

namespace holdfast::sim {
namespace {

using check::ClientRule;

bool IsAboutOverlap(ClientRule rule) {
  return rule == ClientRule::kI7 || rule == ClientRule::kCompatibility ||
         rule == ClientRule::kLimit || rule == ClientRule::kSlot || rule == ClientRule::kFence;
}

// Returns whether the contradicting operations lie on both sides of the discontinuity.
bool Straddles(const check::ClientViolation& violation, const std::vector<check::ClientOp>& history,
               const Discontinuity& discontinuity) {
  BootTime first = BootTime::max();
  BootTime last = BootTime::min();
  for (const std::size_t number : violation.ops) {
    first = std::min(first, history[number].invoked);
    last = std::max(last, history[number].answered.value_or(history[number].invoked));
  }
  if (violation.rule == ClientRule::kLinearizable) {
    return true;  // The search names only the place where it got stuck, which may be anywhere.
  }
  if (IsAboutOverlap(violation.rule)) {
    // These rules say that a lease does not end before its promised time. The grant or renewal that
    // made the promise may be missing from the operations, or an agent may have passed on an
    // earlier one.
    first -= kMixedTtlMax;
  }
  return first <= discontinuity.until && last >= discontinuity.from;
}

// A lost state explains a second response to one request id (I6), a history without one order, a
// lease that is reported as ended early (I7), and a release of a lease that had ended (I4).
bool IsAboutForgottenState(const check::ClientViolation& violation, const check::ClientOp& op) {
  return violation.rule == ClientRule::kI6 || violation.rule == ClientRule::kLinearizable ||
         (violation.rule == ClientRule::kI7 && op.answer == check::ClientAnswer::kNo) ||
         (violation.rule == ClientRule::kI4 && op.kind == check::ClientOpKind::kRelease);
}

// Returns whether one order explains the responses about the resource once we leave out what agents
// have said about the ends of leases.
bool IsExplainedByAgents(const std::string& resource, std::vector<check::ClientOp> history,
                         const std::set<std::string>& behind_agents) {
  std::erase_if(history, [&](const check::ClientOp& op) {
    return !op.resource.empty() && op.resource != resource;
  });
  for (check::ClientOp& op : history) {
    const bool says_ended =
        op.answer == check::ClientAnswer::kNo &&
        (op.kind != check::ClientOpKind::kAcquire || op.refusal == core::RefusalCode::kEnded ||
         op.refusal == core::RefusalCode::kDelayed ||
         op.refusal == core::RefusalCode::kSessionEnded);
    if (says_ended && behind_agents.contains(op.client.substr(0, op.client.find('.')))) {
      op.answer = check::ClientAnswer::kNone;
      op.answered.reset();
    }
  }
  const check::ClientVerdict verdict = JudgeClientHistory(history, ClientLog::CheckOptions());
  return verdict.of(ClientRule::kLinearizable).violated == 0;
}

}  // namespace

const char* ExemptionFor(const check::ClientViolation& violation,
                         const std::vector<check::ClientOp>& history,
                         const Circumstances& circumstances) {
  const bool straddles =
      std::any_of(circumstances.discontinuities.begin(), circumstances.discontinuities.end(),
                  [&](const Discontinuity& one) { return Straddles(violation, history, one); });
  if (straddles && IsAboutForgottenState(violation, history[violation.ops.front()])) {
    return kForgottenState;
  }
  if (straddles && circumstances.fenced_domain && IsAboutOverlap(violation.rule)) {
    return kFencedOverlap;
  }
  if (violation.rule == ClientRule::kLinearizable &&
      IsExplainedByAgents(violation.resource, history, circumstances.behind_agents)) {
    return kAgentEndsFirst;
  }
  return nullptr;
}

}  // namespace holdfast::sim
