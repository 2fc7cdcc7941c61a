// Judges a history of batches, and what applying them answered, by the invariants of
// docs/reference/semantics.md. Each part of the core brings its own rules.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tools/check/rules.h"

namespace holdfast::check {

class HistoryChecker {
 public:
  HistoryChecker();

  // See Rules for both methods.
  std::string Observe(const core::Batch& batch, const core::Applied& applied, bool backlog);
  std::string JudgeAnswers(const AnswerQuery& answer) const;

 private:
  std::vector<std::unique_ptr<Rules>> rules_;
};

}  // namespace holdfast::check
