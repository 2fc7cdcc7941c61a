// Checks what an election adds to a lock. A leader begins with the value of its campaign, only the
// current lease can replace that value (I4), and every event of the lease reports the latest one.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/base/id.h"
#include "tools/check/rules.h"

namespace holdfast::check {

class ElectionRules final : public Rules {
 public:
  std::string Observe(const core::Batch& batch, const core::Applied& applied,
                      bool backlog) override;

 private:
  using Key = std::pair<std::string, std::string>;  // A namespace and a resource.
  struct Term {
    Id128 lease_id{};
    std::string value;
  };
  struct Proclamation {
    Key election;
    Term term;
  };

  // Each returns the rule that is broken, or an empty text.
  std::string Judge(const core::Batch& batch, const core::Applied& applied);
  std::string OnEvent(const core::Event& event);
  std::string OnProclaimed(const core::Event& event);

  bool IsCurrent(const Proclamation& proclamation) const;

  std::map<Id128, std::string> campaign_values_;  // By lease ID. A plain acquire has no entry.
  std::map<Key, Term> terms_;                     // A plain lock is a term with an empty value.
  std::vector<Proclamation> accepted_;            // Those of this batch that still lack an event.
};

}  // namespace holdfast::check
