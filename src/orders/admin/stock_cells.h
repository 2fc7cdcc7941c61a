// Checks and converts the single cells of a stock file.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "holdfast/result.h"

namespace holdfast::orders {

// Returns an error whose message names the column and the cell, and continues with `what`.
Error CellError(const char* column, std::string_view cell, std::string_view what);

// Refuses the names that the API would refuse, and those that a spreadsheet made by accident.
Status CheckSkuCell(const std::string& sku);

// Refuses further names that a spreadsheet made by accident. Existing items are exempt, because
// release 0.2.0 accepted these names.
Status CheckNewSkuCell(const std::string& sku);

// Returns whether a name such as Feb-01 or 01.02.2026 is a date, which may also be intended.
bool MayBeDate(std::string_view sku);

// Returns the name without the apostrophe that marks a number or a formula as text. An apostrophe
// before other text, as in '90s-shirt, is part of the name, unless `always` is true.
std::string UnescapeSku(const std::string& sku, bool always = false);

// How a file writes its numbers.
struct NumberNotation {
  char separator = 0;
  // The decimal separator, or zero if it is not known.
  char decimal_mark = 0;
};

// Parses a whole number from `min` to `max`.
Result<std::int64_t> ParseNumberCell(const char* column, std::string_view cell,
                                     NumberNotation notation, std::int64_t min, std::int64_t max);

}  // namespace holdfast::orders
