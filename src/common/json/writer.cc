// Implements the JSON writer and its escaping of strings.
#include "common/json/writer.h"

#include <algorithm>
#include <cstddef>

#include "common/base/utf8.h"

namespace holdfast::json {
namespace {

// Returns the character that follows the backslash, or 0 if `c` must be written as \u00XX.
char ShortEscape(char c, ShortEscapes escapes) {
  switch (c) {
    case '"':
    case '\\':
      return c;
    case '\n':
      return escapes == ShortEscapes::kNone ? '\0' : 'n';
    case '\r':
      return escapes == ShortEscapes::kNone ? '\0' : 'r';
    case '\t':
      return escapes == ShortEscapes::kNone ? '\0' : 't';
    case '\b':
      return escapes == ShortEscapes::kAll ? 'b' : '\0';
    case '\f':
      return escapes == ShortEscapes::kAll ? 'f' : '\0';
    default:
      return '\0';
  }
}

void AppendEscaped(std::string_view text, ShortEscapes escapes, std::string& out) {
  const auto is_plain = [](char c) {
    return static_cast<unsigned char>(c) >= 0x20 && c != '"' && c != '\\';
  };
  auto rest = text.begin();
  while (rest != text.end()) {
    const auto special = std::find_if_not(rest, text.end(), is_plain);
    out.append(rest, static_cast<std::size_t>(special - rest));
    if (special == text.end()) {
      return;
    }
    out.push_back('\\');
    if (const char escape = ShortEscape(*special, escapes); escape != '\0') {
      out.push_back(escape);
    } else {
      constexpr std::string_view kHexDigits = "0123456789abcdef";
      out.append("u00");
      out.push_back(kHexDigits[static_cast<unsigned char>(*special) >> 4U]);
      out.push_back(kHexDigits[static_cast<unsigned char>(*special) & 15U]);
    }
    rest = special + 1;
  }
}

// Most of a response is short names and numbers. It is much quicker to append each in one piece.
void AppendQuoted(std::string_view text, bool has_comma, bool has_colon, std::string& out) {
  constexpr std::size_t kShortBytesMax = 60;
  if (text.size() > kShortBytesMax) {
    out.append(has_comma ? ",\"" : "\"").append(text).append(has_colon ? "\":" : "\"");
    return;
  }
  char piece[kShortBytesMax + 4];
  piece[0] = ',';
  piece[1] = '"';
  char* end = std::copy(text.begin(), text.end(), piece + 2);
  end[0] = '"';
  end[1] = ':';
  const char* begin = has_comma ? piece : piece + 1;
  out.append(begin, static_cast<std::size_t>(end - begin) + (has_colon ? 2 : 1));
}

// `text` begins with invalid UTF-8. Returns the length of its longest prefix that more bytes could
// have completed to a character, or 1 if there is none.
std::size_t TruncatedSequenceLength(std::string_view text) {
  // Only the first two bytes of a sequence are restricted, so any continuation completes the rest.
  for (std::size_t length = std::min<std::size_t>(3, text.size()); length > 1; --length) {
    if (Utf8Length(std::string(text.substr(0, length)) + "\x80\x80") > length) {
      return length;
    }
  }
  return 1;
}

}  // namespace

void JsonWriter::Separate() {
  if (!first_) {
    out_.push_back(',');
  }
  first_ = false;
}

void JsonWriter::BeginObject() {
  Separate();
  out_.push_back('{');
  first_ = true;
}

void JsonWriter::EndObject() {
  out_.push_back('}');
  first_ = false;
}

void JsonWriter::BeginArray() {
  Separate();
  out_.push_back('[');
  first_ = true;
}

void JsonWriter::EndArray() {
  out_.push_back(']');
  first_ = false;
}

void JsonWriter::Name(std::string_view name) {
  String(name);
  out_.push_back(':');
  first_ = true;  // The value follows without a comma.
}

void JsonWriter::String(std::string_view text) {
  Separate();
  out_.push_back('"');
  AppendEscaped(text, escapes_, out_);
  out_.push_back('"');
}

void JsonWriter::EscapedName(std::string_view name) {
  AppendQuoted(name, /*has_comma=*/!first_, /*has_colon=*/true, out_);
  first_ = true;
}

void JsonWriter::EscapedString(std::string_view text) {
  AppendQuoted(text, /*has_comma=*/!first_, /*has_colon=*/false, out_);
  first_ = false;
}

void JsonWriter::Integer(std::int64_t number) {
  Raw(std::to_string(number));
}

void JsonWriter::Unsigned(std::uint64_t number) {
  Raw(std::to_string(number));
}

void JsonWriter::Bool(bool value) {
  Raw(value ? "true" : "false");
}

void JsonWriter::Null() {
  Raw("null");
}

void JsonWriter::Raw(std::string_view json_text) {
  Separate();
  out_.append(json_text);
}

std::string ReplaceInvalidUtf8(std::string_view text, Replacement replacement) {
  std::string valid;
  valid.reserve(text.size());
  while (!text.empty()) {
    std::size_t length = Utf8Length(text);
    if (length > 0) {
      valid.append(text.substr(0, length));
    } else {
      valid.append("\ufffd");
      length = replacement == Replacement::kPerByte ? 1 : TruncatedSequenceLength(text);
    }
    text.remove_prefix(length);
  }
  return valid;
}

}  // namespace holdfast::json
