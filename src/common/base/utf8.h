// UTF-8 as RFC 3629 defines it: no overlong forms, surrogates, or code points above U+10FFFF.
#pragma once

#include <cstddef>
#include <string_view>

namespace holdfast {

// Returns the length of the well-formed sequence at the front, or 0 if there is none.
std::size_t Utf8Length(std::string_view text);
bool IsUtf8(std::string_view text);

// Returns the length of the first character, or 0 if it is a control character or is not UTF-8.
// U+0080 to U+009F are control characters too: terminals take U+009B for the beginning of an escape
// sequence. `text` must not be empty.
std::size_t PrintableLength(std::string_view text);
// Returns whether the text is UTF-8 without control characters.
bool IsPrintable(std::string_view text);

}  // namespace holdfast
