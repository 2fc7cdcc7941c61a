// The label and field selectors of a list or a watch, and the rules for the names in them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::kubernetes {

using Labels = std::map<std::string, std::string, std::less<>>;

// Accepts what Kubernetes calls a DNS subdomain, which is the form of a Lease's name.
bool IsObjectName(std::string_view name);
// Accepts the key of a label or an annotation, such as "app" or "example.com/app".
bool IsLabelKey(std::string_view key);
bool IsLabelValue(std::string_view value);

class Selector {
 public:
  // Parses the parameters labelSelector and fieldSelector, each of which may be empty.
  static Result<Selector> Parse(std::string_view labels, std::string_view fields);

  bool Matches(std::string_view name_space, std::string_view name, const Labels& labels) const;
  bool empty() const { return labels_.empty() && fields_.empty(); }
  // Returns the only name that can match, or an empty text if there is no such name.
  std::string RequiredName() const;

 private:
  // A key must have one of the values, or any value if none are given. `negated` inverts that.
  struct Requirement {
    std::string key;
    std::vector<std::string> values;
    bool negated = false;

    bool IsMetBy(const Labels& labels) const;
  };
  static Result<std::vector<Requirement>> ParseRequirements(std::string_view text);

  std::vector<Requirement> labels_;
  std::vector<Requirement> fields_;
};

}  // namespace holdfast::kubernetes
