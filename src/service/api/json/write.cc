// Implements the formats of strings, numbers, durations and timestamps.
#include "service/api/json/write.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <utility>

#include <fmt/format.h>
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/timestamp.pb.h>

#include "common/base/utf8.h"

namespace holdfast::api {
namespace {

constexpr std::size_t kTypicalResponseBytes = 512;

// The first and last code point of each range that is written as \uXXXX.
constexpr auto kEscapedRanges = std::to_array<std::pair<char32_t, char32_t>>({
    {0x0, 0x1f},
    {'<', '<'},
    {'>', '>'},
    {0x7f, 0x9f},
    {0xad, 0xad},
    {0x600, 0x603},
    {0x6dd, 0x6dd},
    {0x70f, 0x70f},
    {0x17b4, 0x17b5},
    {0x200b, 0x200f},
    {0x2028, 0x202e},
    {0x2060, 0x2064},
    {0x206a, 0x206f},
    {0xfeff, 0xfeff},
    {0xfff9, 0xfffb},
    {0x1d173, 0x1d17a},
    {0xe0001, 0xe0001},
    {0xe0020, 0xe007f},
});

// Says for each byte whether it is an ASCII character that needs no escape.
constexpr std::array<bool, 256> kPlainBytes = [] {
  std::array<bool, 256> plain{};
  for (std::size_t c = ' '; c <= '~'; ++c) {
    plain[c] = c != '"' && c != '\\' && c != '<' && c != '>';
  }
  return plain;
}();

bool IsPlainText(std::string_view text) {
  return std::ranges::all_of(text,
                             [](char c) { return kPlainBytes[static_cast<unsigned char>(c)]; });
}

// `character` is one well-formed UTF-8 sequence.
char32_t CodePointOf(std::string_view character) {
  char32_t point = static_cast<unsigned char>(character.front());
  if (character.size() > 1) {
    point &= 0x7fU >> character.size();
  }
  for (const char c : character.substr(1)) {
    point = point << 6U | (static_cast<unsigned char>(c) & 0x3fU);
  }
  return point;
}

void AppendCharacter(std::string_view character, std::string& out) {
  constexpr std::string_view kWithShortEscape = "\"\\\b\f\n\r\t";
  constexpr std::string_view kShortEscapes = "\"\\bfnrt";
  const std::uint32_t point = CodePointOf(character);
  const auto contains_point = [point](const auto& range) {
    return range.first <= point && point <= range.second;
  };
  if (const std::size_t at = kWithShortEscape.find(character); at != std::string_view::npos) {
    out += {'\\', kShortEscapes[at]};
  } else if (std::ranges::none_of(kEscapedRanges, contains_point)) {
    out += character;
  } else if (point <= 0xffff) {
    out += fmt::format("\\u{:04x}", point);
  } else {
    out += fmt::format("\\u{:04x}\\u{:04x}", 0xd800 + ((point - 0x10000) >> 10U),
                       0xdc00 + (point & 0x3ffU));
  }
}

std::string EscapedText(std::string_view text) {
  std::string escaped;
  while (!text.empty()) {
    const std::size_t length = Utf8Length(text);
    if (length > 0) {
      AppendCharacter(text.substr(0, length), escaped);
    }
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return escaped;
}

std::uint64_t Magnitude(std::int64_t number) {
  const auto bits = static_cast<std::uint64_t>(number);
  return number < 0 ? 0 - bits : bits;
}

template <typename Integer>
void WriteQuotedInteger(json::JsonWriter& out, Integer number) {
  // Fields without a value are written too, so this is the most common number by far.
  if (number == 0) {
    return out.Raw(R"("0")");
  }
  const fmt::format_int digits(number);
  out.EscapedString({digits.data(), digits.size()});
}

// Builds a number, a duration or a timestamp without allocating.
class ShortText {
 public:
  void Add(char c) { bytes_[size_++] = c; }

  // Pads the number with zeros to `width` digits.
  void AddDigits(std::uint64_t number, std::size_t width = 1) {
    const fmt::format_int digits(number);
    for (; width > digits.size(); --width) {
      Add('0');
    }
    std::copy_n(digits.data(), digits.size(), bytes_.data() + size_);
    size_ += digits.size();
  }

  // Adds a decimal point and 3, 6 or 9 digits, or nothing for zero.
  void AddFraction(std::uint64_t nanos) {
    if (nanos == 0) {
      return;
    }
    std::size_t width = 9;
    for (; width > 3 && nanos % 1000 == 0; width -= 3) {
      nanos /= 1000;
    }
    Add('.');
    AddDigits(nanos, width);
  }

  std::string_view view() const { return {bytes_.data(), size_}; }

 private:
  std::array<char, 48> bytes_{};
  std::size_t size_ = 0;
};

}  // namespace

json::JsonWriter ResponseWriter() {
  json::JsonWriter out;
  out.Reserve(kTypicalResponseBytes);
  return out;
}

void WriteJsonString(json::JsonWriter& out, std::string_view text) {
  IsPlainText(text) ? out.EscapedString(text) : out.EscapedString(EscapedText(text));
}

void WriteJsonKey(json::JsonWriter& out, std::string_view key) {
  IsPlainText(key) ? out.EscapedName(key) : out.EscapedName(EscapedText(key));
}

void WriteJsonInt64(json::JsonWriter& out, std::int64_t number) {
  WriteQuotedInteger(out, number);
}

void WriteJsonUint64(json::JsonWriter& out, std::uint64_t number) {
  WriteQuotedInteger(out, number);
}

void WriteJsonDouble(json::JsonWriter& out, double number) {
  if (std::isfinite(number)) {
    out.Raw(DoubleText(number));
  } else if (std::isnan(number)) {
    out.EscapedString("NaN");
  } else {
    out.EscapedString(number > 0 ? "Infinity" : "-Infinity");
  }
}

void WriteJsonEnum(json::JsonWriter& out, std::int32_t number, EnumSchema values) {
  const auto found = std::ranges::find(values, number, &EnumValue::number);
  found == values.end() ? out.Integer(number) : out.EscapedString(found->name);
}

void WriteJsonDuration(json::JsonWriter& out, const google::protobuf::Duration& duration) {
  ShortText text;
  if (duration.seconds() < 0 || duration.nanos() < 0) {
    text.Add('-');
  }
  text.AddDigits(Magnitude(duration.seconds()));
  text.AddFraction(Magnitude(duration.nanos()));
  text.Add('s');
  out.EscapedString(text.view());
}

void WriteJsonTimestamp(json::JsonWriter& out, const google::protobuf::Timestamp& time) {
  // The format has room for the years 1 to 9999.
  const std::chrono::sys_seconds instant(std::chrono::seconds(
      std::clamp<std::int64_t>(time.seconds(), -62'135'596'800, 253'402'300'799)));
  const auto midnight = std::chrono::floor<std::chrono::days>(instant);
  const std::chrono::year_month_day date(midnight);
  const std::chrono::hh_mm_ss clock(instant - midnight);
  ShortText text;
  text.AddDigits(Magnitude(static_cast<int>(date.year())), 4);
  text.Add('-');
  text.AddDigits(static_cast<unsigned>(date.month()), 2);
  text.Add('-');
  text.AddDigits(static_cast<unsigned>(date.day()), 2);
  text.Add('T');
  text.AddDigits(Magnitude(clock.hours().count()), 2);
  text.Add(':');
  text.AddDigits(Magnitude(clock.minutes().count()), 2);
  text.Add(':');
  text.AddDigits(Magnitude(clock.seconds().count()), 2);
  text.AddFraction(Magnitude(time.nanos()));
  text.Add('Z');
  out.EscapedString(text.view());
}

std::string DoubleText(double number) {
  const std::string text = fmt::format("{:.15g}", number);
  double parsed = 0;
  std::from_chars(text.data(), text.data() + text.size(), parsed);
  return parsed == number ? text : fmt::format("{:.17g}", number);
}

}  // namespace holdfast::api
