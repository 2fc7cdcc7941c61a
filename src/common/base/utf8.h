// UTF-8 as RFC 3629 has it: no overlong forms, surrogates, or code points above U+10FFFF.
#pragma once

#include <cstddef>
#include <string_view>

namespace holdfast {

// Length of the well-formed sequence at the front, 0 if it is not one.
std::size_t Utf8Length(std::string_view text);
bool IsUtf8(std::string_view text);

}  // namespace holdfast
