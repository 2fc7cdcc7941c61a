// Parses the body of a request with bounded memory. A JSON tree can be 25 times as large as its
// text, so the items, keys and values of a large request are left as text. The functions of
// value_json.h and value_types.h read both forms.
#pragma once

#include <cstddef>
#include <string_view>

#include "dynamodb/protocol/json.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb {

// A body up to this size is parsed completely, which is faster.
inline constexpr std::size_t kSmallRequestBytesMax = std::size_t{512} << 10U;
// The limit for the JSON values of a request outside of its items, keys and attribute values. A
// small request cannot have more, since each value takes two bytes.
inline constexpr std::size_t kRequestValuesMax = kSmallRequestBytesMax / 2;

// Fails like ParseJson, and also if the request exceeds kRequestValuesMax. The result may point
// into `body`, which must outlive it.
Result<Json> ParseRequest(std::string_view body);

}  // namespace holdfast::dynamodb
