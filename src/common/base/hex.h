// Converts between bytes and lower-case hexadecimal digits. The digits of IDs are random, so these
// functions do not branch on them.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>

namespace holdfast {

inline constexpr std::string_view kHexAlphabet = "0123456789abcdef";

// Writes two digits for each byte.
inline void EncodeHex(std::span<const std::uint8_t> bytes, char* digits) {
  // This spreads the eight halves of four bytes over the bytes of one word, and converts them all.
  for (; std::endian::native == std::endian::little && bytes.size() >= 4; digits += 8) {
    std::uint32_t four = 0;
    std::memcpy(&four, bytes.data(), sizeof four);
    std::uint64_t word = four;
    word = (word | word << 16U) & 0x0000ffff0000ffffU;
    word = (word | word << 8U) & 0x00ff00ff00ff00ffU;
    word = (word >> 4U | word << 8U) & 0x0f0f0f0f0f0f0f0fU;
    const std::uint64_t is_letter = (word + 0x0606060606060606U) >> 4U & 0x0101010101010101U;
    word += 0x3030303030303030U + is_letter * ('a' - '0' - 10);
    std::memcpy(digits, &word, sizeof word);
    bytes = bytes.subspan(4);
  }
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
