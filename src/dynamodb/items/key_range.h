// Converts the key condition, the segment and the start key of a Query or Scan to a range of
// storage keys.
#pragma once

#include <optional>

#include "dynamodb/items/range_read.h"
#include "dynamodb/items/requests.h"

namespace holdfast::items {

// These validate the request against the keys of the table or index in `read`, and set its range
// and direction.
std::optional<Failure> SelectRange(const Query& query, RangeRead& read);
std::optional<Failure> SelectRange(const Scan& scan, RangeRead& read);

}  // namespace holdfast::items
