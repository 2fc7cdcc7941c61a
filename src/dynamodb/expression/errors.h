// How this module refuses something: with the text that DynamoDB sends.
#pragma once

#include <string>
#include <utility>

#include "holdfast/result.h"

namespace holdfast::expression {

inline Error Wrong(std::string message) {
  return InvalidArgument({}, {}, std::move(message));
}

}  // namespace holdfast::expression
