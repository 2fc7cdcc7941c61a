// DynamoDB's reserved words, which can be attribute names only through a #name placeholder.
#pragma once

#include <string_view>

namespace holdfast::expression {

// Ignores letter case.
bool IsReserved(std::string_view name);

}  // namespace holdfast::expression
