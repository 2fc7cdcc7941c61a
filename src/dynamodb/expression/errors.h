// The error that this library returns for an invalid expression. Its message is DynamoDB's.
#pragma once

#include <string>
#include <utility>

#include "holdfast/result.h"

namespace holdfast::expression {

inline Error ValidationError(std::string message) {
  return InvalidArgument({}, {}, std::move(message));
}

}  // namespace holdfast::expression
