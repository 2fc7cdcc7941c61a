// The policies of namespaces, as the commands of a history set them.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "service/core/namespaces/policy.h"

namespace holdfast::check {

// Events do not say whether they came before or after a change of policy in their batch. So this
// keeps every policy that was in force during the batch.
class PolicyHistory {
 public:
  void BeginBatch() { replaced_.clear(); }
  void Set(const std::string& name, const core::Policy& policy) {
    replaced_[name].push_back(Of(name));
    current_[name] = policy;
  }

  // Returns the policy at the end of the batch.
  const core::Policy& Of(const std::string& name) const {
    static const core::Policy initial;
    const auto found = current_.find(name);
    return found == current_.end() ? initial : found->second;
  }
  bool HasChanged(const std::string& name) const { return replaced_.contains(name); }
  // Returns the lowest and the highest value that the field had during the batch.
  template <typename Value>
  std::ranges::min_max_result<Value> RangeOf(const std::string& name,
                                             Value core::Policy::*field) const {
    std::ranges::min_max_result<Value> range{Of(name).*field, Of(name).*field};
    if (const auto found = replaced_.find(name); found != replaced_.end()) {
      for (const core::Policy& policy : found->second) {
        range = {std::min(range.min, policy.*field), std::max(range.max, policy.*field)};
      }
    }
    return range;
  }
  // Returns the policies that a command has set, by namespace.
  const std::map<std::string, core::Policy>& all() const { return current_; }

 private:
  std::map<std::string, core::Policy> current_;
  std::map<std::string, std::vector<core::Policy>> replaced_;
};

}  // namespace holdfast::check
