#include "tools/check/history_checker.h"

#include "tools/check/central_rules.h"
#include "tools/check/election_rules.h"
#include "tools/check/lock_rules.h"
#include "tools/check/quota_rules.h"
#include "tools/check/run_rules.h"

namespace holdfast::check {

// The list of all rules: a new part adds its own here.
HistoryChecker::HistoryChecker() {
  rules_.push_back(std::make_unique<LockRules>());
  rules_.push_back(std::make_unique<QuotaRules>());
  rules_.push_back(std::make_unique<CentralRules>());
  rules_.push_back(std::make_unique<ElectionRules>());
  rules_.push_back(std::make_unique<RunRules>());
}

std::string HistoryChecker::Observe(const core::Batch& batch, const core::Applied& applied,
                                    bool backlog) {
  std::string first;
  for (const auto& rules : rules_) {
    const std::string broken = rules->Observe(batch, applied, backlog);
    first = first.empty() ? broken : first;
  }
  return first;
}

std::string HistoryChecker::JudgeAnswers(const AnswerQuery& answer) const {
  for (const auto& rules : rules_) {
    if (std::string broken = rules->JudgeAnswers(answer); !broken.empty()) {
      return broken;
    }
  }
  return {};
}

}  // namespace holdfast::check
