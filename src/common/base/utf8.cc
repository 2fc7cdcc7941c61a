#include "common/base/utf8.h"

namespace holdfast {

namespace {

bool IsContinuation(unsigned char byte) {
  return (byte & 0xc0U) == 0x80U;
}

}  // namespace

std::size_t Utf8Length(std::string_view text) {
  const auto byte = [&](std::size_t i) {
    return i < text.size() ? static_cast<unsigned char>(text[i]) : 0U;
  };
  const unsigned lead = byte(0);
  if (lead < 0x80) {
    return 1;
  }
  const auto continued = [&](std::size_t count) {
    for (std::size_t i = 1; i <= count; ++i) {
      if (!IsContinuation(static_cast<unsigned char>(byte(i)))) {
        return false;
      }
    }
    return true;
  };
  if (lead >= 0xc2 && lead <= 0xdf && continued(1)) {
    return 2;
  }
  if ((lead & 0xf0U) == 0xe0 && continued(2)) {
    const bool overlong = lead == 0xe0 && byte(1) < 0xa0;
    const bool surrogate = lead == 0xed && byte(1) >= 0xa0;
    return overlong || surrogate ? 0 : 3;
  }
  if (lead >= 0xf0 && lead <= 0xf4 && continued(3)) {
    const bool overlong = lead == 0xf0 && byte(1) < 0x90;
    const bool too_large = lead == 0xf4 && byte(1) >= 0x90;
    return overlong || too_large ? 0 : 4;
  }
  return 0;
}

bool IsUtf8(std::string_view text) {
  while (!text.empty()) {
    const std::size_t size = Utf8Length(text);
    if (size == 0) {
      return false;
    }
    text.remove_prefix(size);
  }
  return true;
}

std::size_t PrintableLength(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text.front());
  const std::size_t size = Utf8Length(text);
  const bool control = lead < 0x20 || lead == 0x7f ||
                       (size == 2 && lead == 0xc2 && static_cast<unsigned char>(text[1]) < 0xa0);
  return control ? 0 : size;
}

bool IsPrintable(std::string_view text) {
  while (!text.empty()) {
    const bool is_ascii = text.front() >= ' ' && text.front() <= '~';
    const std::size_t size = is_ascii ? 1 : PrintableLength(text);
    if (size == 0) {
      return false;
    }
    text.remove_prefix(size);
  }
  return true;
}

}  // namespace holdfast
