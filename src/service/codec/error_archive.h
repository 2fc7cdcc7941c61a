// The encoding of an error that one Holdfast program sends to another.
#pragma once

#include "holdfast/result.h"

namespace holdfast {

constexpr bool EnumInRange(ErrorCode code) {
  return code <= ErrorCode::kInternal;
}

template <typename A>
void Archive(A& a, Error& error) {
  a(error.code, error.message, error.field, error.limit);
}

}  // namespace holdfast
