// SHA-1, with which Redis names its scripts. Do not use it for security.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace holdfast {

inline constexpr std::size_t kSha1Digits = 40;

// Returns lower-case hexadecimal digits.
std::string Sha1Hex(std::string_view text);

}  // namespace holdfast
