// SHA-1, by which Redis names its scripts. Not for anything that has to be secure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace holdfast {

inline constexpr std::size_t kSha1Digits = 40;

// In lower-case hexadecimal digits.
std::string Sha1Hex(std::string_view text);

}  // namespace holdfast
