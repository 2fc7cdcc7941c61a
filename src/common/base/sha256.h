// SHA-256 of a whole input, fast enough for the path of a request.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace holdfast {

std::array<std::uint8_t, 32> Sha256(std::string_view bytes);
// Returns the digest as 64 lower-case hexadecimal digits.
std::string Sha256Hex(std::string_view bytes);

}  // namespace holdfast
