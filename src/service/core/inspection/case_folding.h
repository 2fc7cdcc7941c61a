// Makes text comparable regardless of its letter case, without a locale.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::core {

// Appends `text` to `out` with Unicode's simple case folding. In addition, a sharp s becomes "ss",
// and the dotted and dotless forms of the Turkish i become "i". Bytes that are not UTF-8 are kept.
void AppendCaseFolded(std::string_view text, std::string& out);

}  // namespace holdfast::core
