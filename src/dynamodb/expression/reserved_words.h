// The words that DynamoDB takes as attribute names only behind a #name.
#pragma once

#include <string_view>

namespace holdfast::expression {

// In upper or lower case.
bool IsReserved(std::string_view name);

}  // namespace holdfast::expression
