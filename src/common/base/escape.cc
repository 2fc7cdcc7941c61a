#include "common/base/escape.h"

#include <algorithm>
#include <cstdint>

#include <fmt/core.h>

#include "common/base/utf8.h"

namespace holdfast {
namespace {

// `sequence` is one well-formed UTF-8 sequence.
std::uint32_t DecodeCodePoint(std::string_view sequence) {
  const std::uint32_t lead = static_cast<unsigned char>(sequence.front());
  std::uint32_t code = sequence.size() == 1 ? lead : lead & (0x7fU >> sequence.size());
  for (const char byte : sequence.substr(1)) {
    code = code << 6U | (static_cast<unsigned char>(byte) & 0x3fU);
  }
  return code;
}

// The joiners U+200C and U+200D are not listed, because Persian, Indic scripts and emoji need them.
bool IsUnsafeToPrint(std::uint32_t code) {
  return code < 0x20 || (code >= 0x7f && code <= 0x9f) ||       // C0, DEL and C1
         code == 0x061c || code == 0x200e || code == 0x200f ||  // directional marks
         (code >= 0x2028 && code <= 0x202e) ||  // separators, embeddings and overrides
         (code >= 0x2066 && code <= 0x206f);    // isolates and deprecated format controls
}

std::string EscapeUnsafe(std::string_view text, bool is_document) {
  std::string escaped;
  escaped.reserve(text.size());
  for (;;) {
    // Nearly all text is printable ASCII, which is copied in runs.
    const auto plain = static_cast<std::size_t>(
        std::find_if(text.begin(), text.end(), [](char c) { return c < ' ' || c > '~'; }) -
        text.begin());
    escaped.append(text.substr(0, plain));
    text.remove_prefix(plain);
    if (text.empty()) {
      return escaped;
    }
    const std::size_t length = Utf8Length(text);
    const std::string_view character = text.substr(0, std::max<std::size_t>(length, 1));
    text.remove_prefix(character.size());
    const std::uint32_t code = length == 0 ? 0xfffd : DecodeCodePoint(character);
    const bool is_layout = is_document && (code == '\n' || code == '\t');
    if (length > 0 && (is_layout || !IsUnsafeToPrint(code))) {
      escaped += character;
    } else if (is_document || length > 1) {
      escaped += fmt::format("\\u{:04x}", code);
    } else {
      escaped += fmt::format("\\x{:02x}", static_cast<unsigned char>(character.front()));
    }
  }
}

}  // namespace

std::string EscapeLine(std::string_view text) {
  return EscapeUnsafe(text, /*is_document=*/false);
}

std::string EscapeDocument(std::string_view text) {
  return EscapeUnsafe(text, /*is_document=*/true);
}

}  // namespace holdfast
