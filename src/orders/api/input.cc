// The validation of request bodies, idempotency keys, names and queries.
#include "orders/api/input.h"

#include <algorithm>
#include <charconv>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "common/base/percent_decode.h"
#include "common/base/text.h"
#include "common/base/utf8.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kKeyBytesMax = 255;
constexpr std::size_t kTextBytesMax = 256;
constexpr std::int64_t kHoldSecondsMax = std::int64_t{30} * 86'400;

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

void ParseLines(const JsonArray& lines, Request& request, Status& status) {
  std::int64_t total = 0;
  std::map<std::string, std::int64_t> units;
  for (std::size_t i = 0; i < lines.size() && status.ok(); ++i) {
    BodyReader reader(lines[i], fmt::format("lines[{}]", i),
                      {"item", "quantity", "unit_price", "currency"}, status);
    Line line{reader.ReadName("item"),
              reader.ReadInteger("quantity", BodyReader::kRequired, 1, kQuantityMax),
              reader.ReadInteger("unit_price", BodyReader::kRequired, 0, kAmountMax)};
    const std::string currency = reader.ReadCurrency("currency", BodyReader::kOptional);
    if (!currency.empty() && currency != request.currency) {
      reader.Refuse("currency", request.currency,
                    fmt::format("is {}, but the order is in {}", currency, request.currency));
    }
    if ((units[line.item] += line.quantity) > kQuantityMax) {
      reader.Refuse("quantity", fmt::format("{} of one item", kQuantityMax),
                    "is too large together with the other lines of its item");
    }
    if (status.ok() && line.unit_price > (kAmountMax - total) / line.quantity) {
      reader.Refuse("unit_price", fmt::format("a total of {}", kAmountMax),
                    "makes the total too large");
    }
    total += status.ok() ? line.quantity * line.unit_price : 0;
    request.lines.push_back(std::move(line));
  }
}

BodyReader MakeReader(Kind kind, const Json& json, Status& status) {
  if (kind == Kind::kBuy) {
    return {json, "", {"customer", "currency", "lines", "note"}, status};
  }
  if (kind == Kind::kReserve) {
    return {json, "", {"customer", "currency", "lines", "hold_seconds", "note"}, status};
  }
  if (kind == Kind::kReceive) {
    return {json, "", {"quantity", "currency", "shards", "note"}, status};
  }
  if (kind == Kind::kAdjust) {
    return {json, "", {"quantity", "note"}, status};
  }
  return {json, "", {"note"}, status};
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
  std::string code = text == nullptr ? "" : Lower(Trim(*text));
  if (text != nullptr &&
      (code.size() != 3 || code.find_first_not_of("abcdefghijklmnopqrstuvwxyz") != code.npos)) {
    Refuse(name, "three letters", "must be a three-letter currency code, such as EUR");
  }
  return absl::AsciiStrToUpper(code);
}

std::int64_t BodyReader::ReadInteger(const char* name, Presence presence, std::int64_t min,
                                     std::int64_t max) {
  const auto* json = Find<json::JsonNumber>(name, presence, "a whole number, without quotes");
  if (json == nullptr) {
    return 0;
  }
  const std::string_view text = json->text;
  std::int64_t number = 0;
  const auto read = std::from_chars(text.begin(), text.end(), number);
  if (read.ec == std::errc() && read.ptr == text.end() && number >= min && number <= max) {
    return number;
  }
  // 19.00 is refused too, because whoever writes it means 1900 minor units.
  const char* hint = text.find('.') == text.npos ? ""
                     : max == kAmountMax         ? ", in minor units: 1999 for 19.99"
                                                 : ", without a decimal point";
  Refuse(name, fmt::format("{} .. {}", min, max),
         fmt::format("must be a whole number from {} to {}{}", min, max, hint));
  return 0;
}

bool BodyReader::ReadBool(const char* name) {
  const bool* flag = Find<bool>(name, kOptional, "true or false");
  return flag != nullptr && *flag;
}

const JsonArray* BodyReader::ReadList(const char* name, std::size_t max) {
  const auto* list = Find<JsonArray>(name, kRequired, "a list");
  if (list != nullptr && (list->empty() || list->size() > max)) {
    Refuse(name, fmt::format("1 .. {}", max),
           fmt::format("has {} members, and must have 1 to {}", list->size(), max));
  }
  return list;
}

Result<Request> ParseRequest(Kind kind, const std::string& subject, std::string_view body) {
  const Result<Json> json = ParseBody(body);
  if (!json.ok()) {
    return json.error();
  }
  Status status;
  BodyReader reader = MakeReader(kind, *json, status);
  Request request{.kind = kind, .note = reader.ReadText("note", BodyReader::kOptional)};
  if (kind == Kind::kBuy || kind == Kind::kReserve) {
    request.customer = reader.ReadName("customer");
    request.currency = reader.ReadCurrency("currency", BodyReader::kRequired);
    request.hold_seconds =
        reader.ReadInteger("hold_seconds", BodyReader::kOptional, 1, kHoldSecondsMax);
    if (const JsonArray* lines = reader.ReadList("lines", kLinesMax)) {
      ParseLines(*lines, request, status);
    }
  } else if (kind == Kind::kReceive || kind == Kind::kAdjust) {
    request.item = subject;
    request.quantity = reader.ReadInteger("quantity", BodyReader::kRequired,
                                          kind == Kind::kAdjust ? -kQuantityMax : 1, kQuantityMax);
    if (request.quantity == 0) {
      reader.Refuse("quantity", "not 0",
                    "must be above 0 to add units, or below 0 to write them off");
    }
    request.currency = reader.ReadCurrency("currency", BodyReader::kOptional);
    request.shards = reader.ReadInteger("shards", BodyReader::kOptional, 1, kShardsMax);
  } else {
    request.order = subject;
  }
  if (!status.ok()) {
    return status.error();
  }
  return request;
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

Result<std::string> ParseKey(const std::string& field, std::string_view text) {
  std::string key(text);
  if (text.size() >= 2 && text.front() == '"' && text.back() == '"') {
    key.clear();
    for (std::size_t i = 1; i + 1 < text.size(); ++i) {
      i += text[i] == '\\' && (text[i + 1] == '\\' || text[i + 1] == '"') ? 1U : 0U;
      key += text[i];
    }
  }
  const bool plain =
      std::all_of(key.begin(), key.end(), [](char c) { return c >= ' ' && c <= '~'; });
  const char* problem = key.empty() ? " is missing: generate one per logical request, such as a "
                                      "UUID, and reuse it for retries"
                        : key.size() > kKeyBytesMax ? " is too long"
                        : !plain                    ? " has characters that are not printable ASCII"
                                                    : nullptr;
  if (problem != nullptr) {
    return InvalidArgument(field, fmt::format("1 .. {} characters of ASCII", kKeyBytesMax),
                           field + problem);
  }
  return key;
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
