// How an error is sent between programs of Holdfast.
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
