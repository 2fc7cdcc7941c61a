// SHA-256 for short inputs on the path of a request.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace holdfast {

std::array<std::uint8_t, 32> Sha256(std::string_view bytes);

}  // namespace holdfast
