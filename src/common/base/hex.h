// Converts between bytes and lower-case hexadecimal digits. The digits of IDs are random, so these
// functions do not branch on them.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>

namespace holdfast {

inline constexpr std::string_view kHexAlphabet = "0123456789abcdef";

// Writes two digits for each byte.
inline void EncodeHex(std::span<const std::uint8_t> bytes, char* digits) {
  for (const std::uint8_t byte : bytes) {
    *digits++ = kHexAlphabet[byte >> 4U];
    *digits++ = kHexAlphabet[byte & 15U];
  }
}

// Returns false unless `digits` has exactly two lower-case digits for each of `bytes`. The bytes
// are then undefined.
inline bool DecodeHex(std::string_view digits, std::span<std::uint8_t> bytes) {
  static constexpr std::uint8_t kNoDigit = 16;
  static constexpr auto kValues = [] {
    std::array<std::uint8_t, 256> values{};
    values.fill(kNoDigit);
    for (std::uint8_t value = 0; value < kNoDigit; ++value) {
      values[static_cast<unsigned char>(kHexAlphabet[value])] = value;
    }
    return values;
  }();
  if (digits.size() != 2 * bytes.size()) {
    return false;
  }
  const char* digit = digits.data();
  unsigned all = 0;
  for (std::uint8_t& byte : bytes) {
    const unsigned high = kValues[static_cast<unsigned char>(*digit++)];
    const unsigned low = kValues[static_cast<unsigned char>(*digit++)];
    all |= high | low;
    byte = static_cast<std::uint8_t>(high << 4U | low);
  }
  return all < kNoDigit;
}

}  // namespace holdfast
