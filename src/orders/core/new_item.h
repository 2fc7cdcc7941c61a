// The checks of a name or a currency that an item is about to get. Existing items are exempt, so
// that they stay usable.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::orders {

// Refuses a name that would look like another one, because it begins or ends with a space or
// contains a character that cannot be seen. `name` must be UTF-8.
Status CheckNewItemName(const std::string& name);
// Refuses a code that is neither in ISO 4217 nor in `extra`.
Status CheckNewCurrency(const std::string& code, const std::vector<std::string>& extra);
// Returns the number of decimal places of a currency's minor unit, if ISO 4217 gives it one.
std::optional<std::int64_t> GetCurrencyDecimals(const std::string& code);

}  // namespace holdfast::orders
