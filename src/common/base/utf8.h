// UTF-8 as RFC 3629 defines it: no overlong forms, surrogates, or code points above U+10FFFF.
#pragma once

#include <cstddef>
#include <string_view>

namespace holdfast {

// Returns the length of the well-formed sequence at the front, or 0 if there is none.
std::size_t Utf8Length(std::string_view text);
bool IsUtf8(std::string_view text);

}  // namespace holdfast
