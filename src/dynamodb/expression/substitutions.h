// The #name and :value placeholders of a request. Their use is tracked, because DynamoDB rejects a
// placeholder that is defined but not used.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::expression {

// Errors are kInvalidArgument with the message of DynamoDB's ValidationException.
class Substitutions {
 public:
  Substitutions() = default;
  // The keys include the leading # or :. Call Check to validate them.
  Substitutions(std::map<std::string, std::string> names, values::Map values)
      : names_(std::move(names)), values_(std::move(values)) {}

  // Validates the definitions, with errors such as `ExpressionAttributeNames contains invalid key`.
  Status Check() const;

  // These return null if the placeholder is undefined, and otherwise mark it as used.
  const std::string* Name(std::string_view placeholder);
  const values::Value* Value(std::string_view placeholder);

  // Fails if a placeholder is unused. Call it after parsing all expressions of the request.
  Status CheckAllUsed() const;

  // An expression holds a copy for each use of a placeholder. These return the estimated memory of
  // the copies of all values so far, and of the copies of names and values after their first use.
  std::size_t value_memory() const { return value_memory_; }
  std::size_t repeated_memory() const { return repeated_memory_; }

 private:
  void Use(std::string_view placeholder, std::size_t memory);

  std::map<std::string, std::string> names_;
  values::Map values_;
  std::set<std::string, std::less<>> used_;
  std::size_t value_memory_ = 0;
  std::size_t repeated_memory_ = 0;
};

}  // namespace holdfast::expression
