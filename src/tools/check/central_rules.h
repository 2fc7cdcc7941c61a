// Checks the decisions of central pools in the log (C1 to C7, D1 and D4 in
// docs/internals/protocols/quota-modes.md). Each result must be the one that a naive model of the
// pool gives, so a pool may neither admit too much nor refuse without need.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/check/limit_set_model.h"
#include "tools/check/rules.h"

namespace holdfast::check {

// Splits a take of `batch` into its groups. `taken` must have one result for each line.
std::vector<LimitSetModel::Group> GroupsOf(const core::Batch& batch, const core::TakeTokens& take,
                                           const core::TokensTaken& taken);

class CentralRules final : public Rules {
 public:
  std::string Observe(const core::Batch& batch, const core::Applied& applied,
                      bool backlog) override;

 private:
  std::map<std::string, LimitSetModel> namespaces_;
};

}  // namespace holdfast::check
