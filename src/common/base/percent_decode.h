// Decodes the %XX escapes of URLs (RFC 3986) and of lock names.
#pragma once

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>

namespace holdfast {

struct PercentDecoded {
  std::string text;
  // False if a % was not followed by two hexadecimal digits. Such a % is copied to `text`.
  bool well_formed = true;
};

// Replaces each %XX by the byte that it stands for. A + is left as it is.
inline PercentDecoded PercentDecode(std::string_view encoded) {
  PercentDecoded decoded;
  while (!encoded.empty()) {
    const std::size_t percent = std::min(encoded.find('%'), encoded.size());
    decoded.text.append(encoded.substr(0, percent));
    encoded.remove_prefix(percent);
    if (encoded.empty()) {
      break;
    }
    unsigned char byte = 0;
    const char* const start = encoded.data();
    const bool is_escape =
        encoded.size() >= 3 && std::from_chars(start + 1, start + 3, byte, 16).ptr == start + 3;
    decoded.text += is_escape ? static_cast<char>(byte) : '%';
    decoded.well_formed = decoded.well_formed && is_escape;
    encoded.remove_prefix(is_escape ? 3 : 1);
  }
  return decoded;
}

}  // namespace holdfast
