// What a request puts in place of #names and :values in its expressions, and whether each was used:
// DynamoDB refuses what is defined and never mentioned.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::expression {

// Errors of this module are kInvalidArgument, and their message is the text that DynamoDB sends
// with a ValidationException.
class Substitutions {
 public:
  Substitutions() = default;
  // Names with their # and values with their : in front, checked by Check.
  Substitutions(std::map<std::string, std::string> names, values::Map values)
      : names_(std::move(names)), values_(std::move(values)) {}

  // What is wrong with them by themselves: `ExpressionAttributeNames contains invalid key: ...`.
  Status Check() const;

  // Null: not defined. Else it counts as used.
  const std::string* Name(std::string_view placeholder);
  const values::Value* Value(std::string_view placeholder);

  // After all expressions of the request are parsed.
  Status CheckAllUsed() const;

  bool has_names() const { return !names_.empty(); }
  bool has_values() const { return !values_.empty(); }

 private:
  void Use(std::string_view placeholder);

  std::map<std::string, std::string> names_;
  values::Map values_;
  std::set<std::string, std::less<>> used_;
};

}  // namespace holdfast::expression
