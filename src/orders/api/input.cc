// The validation of JSON members, idempotency keys, names, times and queries.
#include "orders/api/input.h"

#include <algorithm>
#include <charconv>

#include <absl/strings/ascii.h>
#include <absl/time/time.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/percent_decode.h"
#include "common/base/text.h"
#include "common/base/utf8.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kKeyBytesMax = 255;
constexpr std::size_t kTextBytesMax = 256;
constexpr std::size_t kMetadataKeysMax = 20;
constexpr std::size_t kMetadataKeyBytesMax = 40;

// A number beyond 64 bits makes the parser reject the whole text. This replaces such numbers by a
// float, so that the error can name their field.
std::string WithoutHugeNumbers(std::string_view text) {
  std::string sanitized;
  for (bool quoted = false; !text.empty();) {
    const bool number = !quoted && text[0] >= '0' && text[0] <= '9';
    const std::string_view piece = text.substr(0, number ? text.find_first_not_of("0123456789.eE+")
                                                  : text[0] == '\\' ? 2
                                                                    : 1);
    sanitized +=
        number && (piece.size() > 18 || piece.find_first_of("eE") != piece.npos) ? "1e99" : piece;
    quoted = quoted != (piece == "\"");
    text.remove_prefix(piece.size());
  }
  return sanitized;
}

// Removes a quoted string from the start of `text`, and returns its content.
std::optional<std::string> TakeQuoted(std::string_view& text) {
  std::string content;
  for (std::size_t i = 1; text.starts_with('"') && i < text.size(); ++i) {
    if (text[i] == '"') {
      text.remove_prefix(i + 1);
      return content;
    }
    i += text[i] == '\\' && text.find_first_of("\\\"", i + 1) == i + 1 ? 1U : 0U;
    content += text[i];
  }
  return std::nullopt;
}

// Reads a structured field (RFC 9651) whose value is a string. Parameters are not part of the
// value. A proxy may have joined repeated headers with commas, so equal copies count as one.
std::optional<std::string> ParseStructuredString(std::string_view text) {
  const std::optional<std::string> value = TakeQuoted(text);
  while (value.has_value() && !text.empty()) {
    const char separator = text.front();
    text = Trim(text.substr(1));
    if (separator == ';') {
      text.remove_prefix(std::min(text.find_first_of(";,\""), text.size()));
      TakeQuoted(text);
    } else if (separator != ',' || TakeQuoted(text) != value) {
      return std::nullopt;
    }
  }
  return value;
}

// Returns the key as tables of format 1 stored it: only the outermost quotes are removed.
std::string Unquote(std::string_view text) {
  if (text.size() < 2 || text.front() != '"' || text.back() != '"') {
    return std::string(text);
  }
  std::string key;
  for (std::size_t i = 1; i + 1 < text.size(); ++i) {
    i += text[i] == '\\' && (text[i + 1] == '\\' || text[i + 1] == '"') ? 1U : 0U;
    key += text[i];
  }
  return key;
}

}  // namespace

Result<Json> ParseBody(std::string_view body) {
  body.remove_prefix(body.starts_with("\xef\xbb\xbf") ? 3 : 0);
  Result<Json> json = json::ParseJson(body.empty() ? "{}" : body);
  if (json.ok()) {
    return json;
  }
  if (!IsUtf8(body) || body.find('\0') != body.npos) {
    return InvalidArgument("body", "JSON in UTF-8", "the body is not encoded in UTF-8");
  }
  Result<Json> sanitized = json::ParseJson(WithoutHugeNumbers(body));
  return sanitized.ok() ? std::move(sanitized) : json.error().WithContext("the body is not JSON");
}

BodyReader::BodyReader(const Json& json, std::string path,
                       std::initializer_list<std::string_view> known, Status& status)
    : object_(json.As<JsonObject>()), path_(std::move(path)), status_(status) {
  if (object_ == nullptr) {
    Refuse("", "a JSON object", "must be a JSON object");
    return;
  }
  for (auto member = object_->members.begin(); member != object_->members.end() && status_.ok();
       ++member) {
    if (std::find(known.begin(), known.end(), member->name) == known.end()) {
      const std::string names = fmt::format("{}", fmt::join(known, ", "));
      Refuse(member->name, names, "is not a known field; the fields are " + names);
    } else if (object_->Find(member->name) != &member->value) {
      Refuse(member->name, "each member once", "is given twice");
    }
  }
}

std::string BodyReader::FormatField(std::string_view name) const {
  if (name.empty()) {
    return path_.empty() ? "body" : path_;
  }
  return (path_.empty() ? "" : path_ + '.') + std::string(name);
}

void BodyReader::Refuse(std::string_view name, const std::string& limit, const std::string& what) {
  if (status_.ok()) {
    status_ = InvalidArgument(FormatField(name), limit, FormatField(name) + ' ' + what);
  }
}

template <typename T>
const T* BodyReader::Find(const char* name, Presence presence, const char* type) {
  const Json* member = status_.ok() ? object_->Find(name) : nullptr;
  if (member == nullptr || member->As<std::nullptr_t>() != nullptr) {
    if (presence == kRequired) {
      Refuse(name, type, "is missing");
    }
    return nullptr;
  }
  if (member->As<T>() == nullptr) {
    Refuse(name, type, std::string("must be ") + type);
  }
  return member->As<T>();
}

std::string BodyReader::ReadName(const char* name) {
  const auto* text = Find<std::string>(name, kRequired, "a string");
  if (text == nullptr) {
    return "";
  }
  status_ = CheckName(FormatField(name), *text);
  return *text;
}

std::string BodyReader::ReadText(const char* name, Presence presence) {
  const auto* text = Find<std::string>(name, presence, "a string");
  if (text != nullptr &&
      (text->size() > kTextBytesMax || (presence == kRequired && Trim(*text).empty()))) {
    Refuse(name, fmt::format("1 .. {} bytes", kTextBytesMax),
           text->size() > kTextBytesMax ? "is too long" : "is empty");
  }
  return text == nullptr ? "" : *text;
}

std::string BodyReader::ReadCurrency(const char* name, Presence presence) {
  const auto* text = Find<std::string>(name, presence, "a string");
  std::string code = text == nullptr ? "" : ParseCurrency(*text);
  if (text != nullptr && code.empty()) {
    Refuse(name, "three letters", "must be a three-letter currency code, such as EUR");
  }
  return code;
}

std::int64_t BodyReader::ReadInteger(const char* name, Presence presence, std::int64_t min,
                                     std::int64_t max) {
  const auto* json = Find<json::JsonNumber>(name, presence, "a whole number, without quotes");
  if (json == nullptr) {
    return 0;
  }
  std::string_view text = json->text;
  // JSON Schema counts 2.0 as an integer. A price of 19.00 is refused all the same, because whoever
  // writes it means 1900 minor units.
  if (const std::size_t point = text.find('.');
      max != kAmountMax && point != text.npos &&
      text.find_first_not_of('0', point + 1) == text.npos) {
    text = text.substr(0, point);
  }
  std::int64_t number = 0;
  const auto read = std::from_chars(text.begin(), text.end(), number);
  if (read.ec == std::errc() && read.ptr == text.end() && number >= min && number <= max) {
    return number;
  }
  const char* hint =
      text.find('.') != text.npos && max == kAmountMax ? ", in minor units: 1999 for 19.99" : "";
  Refuse(name, fmt::format("{} .. {}", min, max),
         fmt::format("must be a whole number from {} to {}{}", min, max, hint));
  return 0;
}

bool BodyReader::ReadBool(const char* name) {
  const bool* flag = Find<bool>(name, kOptional, "true or false");
  return flag != nullptr && *flag;
}

const JsonArray* BodyReader::ReadList(const char* name, Presence presence, std::size_t min,
                                      std::size_t max) {
  const auto* list = Find<JsonArray>(name, presence, "a list");
  if (list != nullptr && (list->size() < min || list->size() > max)) {
    Refuse(name, fmt::format("{} .. {}", min, max),
           fmt::format("has {} members, and must have {} to {}", list->size(), min, max));
  }
  return list;
}

Metadata BodyReader::ReadMetadata(const char* name) {
  const auto* object = Find<JsonObject>(name, kOptional, "an object whose values are strings");
  Metadata metadata;
  if (object != nullptr && object->members.size() > kMetadataKeysMax) {
    Refuse(name, fmt::format("{} keys", kMetadataKeysMax), "has too many keys");
  }
  for (std::size_t i = 0; object != nullptr && i < object->members.size() && status_.ok(); ++i) {
    const auto& [key, json] = object->members[i];
    const auto* value = json.As<std::string>();
    if (key.empty() || key.size() > kMetadataKeyBytesMax) {
      Refuse(name, fmt::format("keys of 1 .. {} bytes", kMetadataKeyBytesMax),
             "has a key that is empty or too long");
    } else if (value == nullptr || value->size() > kTextBytesMax) {
      Refuse(fmt::format("{}.{}", name, key), fmt::format("a string of {} bytes", kTextBytesMax),
             value == nullptr ? "must be a string" : "is too long");
    } else if (!metadata.emplace(key, *value).second) {
      Refuse(fmt::format("{}.{}", name, key), "each key once", "is given twice");
    }
  }
  return metadata;
}

bool BodyReader::Has(const char* name) const {
  const Json* member = object_ == nullptr ? nullptr : object_->Find(name);
  return member != nullptr && member->As<std::nullptr_t>() == nullptr;
}

bool BodyReader::IsNull(const char* name) const {
  return object_ != nullptr && object_->Find(name) != nullptr && !Has(name);
}

std::string ParseCurrency(std::string_view text) {
  const std::string code = absl::AsciiStrToUpper(std::string(Trim(text)));
  const bool letters = code.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ") == code.npos;
  return code.size() == 3 && letters ? code : "";
}

Result<WallTime> ParseTime(const std::string& field, std::string_view text) {
  // In a query, the + of a time zone becomes a space unless it was escaped.
  std::string plain(Trim(text));
  if (plain.size() > 19 && plain[plain.size() - 6] == ' ') {
    plain[plain.size() - 6] = '+';
  }
  if (plain.size() > 10 && plain[10] == ' ') {
    plain[10] = 'T';
  }
  absl::Time time;
  const bool parsed = absl::ParseTime(plain.size() == 10 ? "%E4Y-%m-%d" : absl::RFC3339_full, plain,
                                      &time, nullptr);
  if (!parsed || plain.find('\0') != plain.npos) {
    return InvalidArgument(field, "a date, or a time in RFC 3339",
                           field +
                               " must be a date in UTC such as 2026-01-31, or a time with its "
                               "zone such as 2026-01-31T12:00:00Z");
  }
  // Stored times are whole milliseconds, so rounding up selects the same entries.
  const std::int64_t millis = absl::ToUnixMillis(time + absl::Nanoseconds(999'999));
  return WallTime(
      Millis(std::clamp<std::int64_t>(millis, 0, ToMillis(kEndOfTime.time_since_epoch()))));
}

Status CheckName(const std::string& field, const std::string& name) {
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; };
  const char* problem = name.empty()                  ? " is empty"
                        : name.size() > kNameBytesMax ? " is too long"
                        : !IsUtf8(name)               ? " is not UTF-8"
                        : std::any_of(name.begin(), name.end(), is_control)
                            ? " has a control character"
                        : Trim(name) != name ? " begins or ends with a space"
                                             : nullptr;
  return problem == nullptr
             ? Status()
             : InvalidArgument(field, fmt::format("1 .. {} bytes of UTF-8", kNameBytesMax),
                               field + problem);
}

Result<ParsedKey> ParseKey(const std::string& field, std::string_view text) {
  std::string released = Unquote(text);
  // An empty string with parameters was a usable key.
  std::string key = ParseStructuredString(text).value_or("");
  key = key.empty() ? released : key;
  const auto printable = [](char c) { return c >= ' ' && c <= '~'; };
  const bool plain = std::all_of(key.begin(), key.end(), printable);
  const char* problem = key.empty() ? " is missing: generate one per logical request, such as a "
                                      "UUID, and reuse it for retries"
                        : key.size() > kKeyBytesMax ? " is too long"
                        : !plain                    ? " has characters that are not printable ASCII"
                                                    : nullptr;
  if (problem != nullptr) {
    return InvalidArgument(field, fmt::format("1 .. {} characters of ASCII", kKeyBytesMax),
                           field + problem);
  }
  if (released == key || released.size() > kKeyBytesMax ||
      !std::all_of(released.begin(), released.end(), printable)) {
    released.clear();
  }
  return ParsedKey{std::move(key), std::move(released)};
}

std::string ParseTraceparent(std::string_view text) {
  constexpr std::size_t kLength = 55;
  // Later versions of the header may append more fields.
  std::string known = Lower(text.substr(0, kLength));
  for (std::size_t i = 0; i < known.size(); ++i) {
    if (i == 2 || i == 35 || i == 52 ? known[i] != '-'
                                     : std::isxdigit(static_cast<unsigned char>(known[i])) == 0) {
      return "";
    }
  }
  return known.size() == kLength ? known : "";
}

Result<std::string> Unescaped(const std::string& field, std::string_view text) {
  PercentDecoded decoded = PercentDecode(text);
  if (!decoded.well_formed) {
    return InvalidArgument(field, "% and two hexadecimal digits",
                           field + " has an invalid percent-escape; write % itself as %25");
  }
  return std::move(decoded.text);
}

Result<std::map<std::string, std::string>> ParseQuery(std::string_view target,
                                                      std::string_view known) {
  std::map<std::string, std::string> query;
  for (CutAt(target, '?'); !target.empty();) {
    std::string_view pair = CutAt(target, '&');
    if (pair.empty()) {
      continue;
    }
    const std::string name(CutAt(pair, '='));
    if (name.empty() || fmt::format(" {} ", known).find(' ' + name + ' ') == std::string::npos) {
      return InvalidArgument("query", known.empty() ? "none" : std::string(known),
                             "unknown query parameter " + Quoted(name) + " for this path");
    }
    std::string escaped(pair);
    std::replace(escaped.begin(), escaped.end(), '+', ' ');
    Result<std::string> value = Unescaped(name, escaped);
    if (!value.ok()) {
      return value.error();
    }
    if (!query.emplace(name, std::move(*value)).second) {
      return InvalidArgument(name, "once", name + " is given twice");
    }
  }
  return query;
}

}  // namespace holdfast::orders
