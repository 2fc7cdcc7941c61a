// Scans the structure of JSON. Escapes and the values of numbers are left to ParseJson, so
// that both read them alike.
#include "common/json/reader/scanner.h"

#include <algorithm>
#include <utility>

#include <simdjson.h>

namespace holdfast::json {
namespace {

bool IsWhitespace(char c) {
  return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

bool EndsWord(char c) {
  return c == ',' || c == ']' || c == '}' || c == '[' || c == '{' || c == '"' || IsWhitespace(c);
}

// Removes a run of digits from the front of `text`, and returns whether it had 1 to `count_max`.
bool CutDigits(std::string_view& text, std::size_t count_max) {
  std::size_t count = 0;
  while (count < text.size() && text[count] >= '0' && text[count] <= '9') {
    ++count;
  }
  text.remove_prefix(count);
  return count > 0 && count <= count_max;
}

bool CutOneOf(std::string_view& text, std::string_view characters) {
  const bool found = !text.empty() && characters.find(text.front()) != std::string_view::npos;
  text.remove_prefix(found ? 1 : 0);
  return found;
}

// Recognizes the numbers that are too short to be out of range.
bool IsShortNumber(std::string_view word) {
  constexpr std::size_t kDigitsMax = 18;
  CutOneOf(word, "-");
  if (!CutDigits(word, word.starts_with('0') ? 1 : kDigitsMax) ||
      (CutOneOf(word, ".") && !CutDigits(word, kDigitsMax))) {
    return false;
  }
  if (CutOneOf(word, "eE")) {
    CutOneOf(word, "+-");
    return CutDigits(word, 2) && word.empty();
  }
  return word.empty();
}

}  // namespace

Status CheckJson(std::string_view text) {
  JsonScanner scanner(text);
  scanner.Skip();
  if (!scanner.finished() || !simdjson::validate_utf8(text.data(), text.size())) {
    return InvalidArgument("body", "JSON",
                           "The text is not JSON, is not UTF-8, or is nested too deeply");
  }
  return {};
}

JsonScanner::JsonScanner(std::string_view text) : rest_(text) {
  Advance(0);
}

JsonKind JsonScanner::kind() const {
  switch (rest_.empty() ? 'n' : rest_.front()) {
    case '{':
      return JsonKind::kObject;
    case '[':
      return JsonKind::kArray;
    case '"':
      return JsonKind::kString;
    case 't':
    case 'f':
      return JsonKind::kBool;
    case 'n':
      return JsonKind::kNull;
    default:
      return JsonKind::kNumber;
  }
}

Json JsonScanner::ReadShallow() {
  Json value;
  const JsonKind next = kind();
  if (next == JsonKind::kObject) {
    value.data.emplace<JsonObject>();
    Skip();
  } else if (next == JsonKind::kArray) {
    value.data.emplace<JsonArray>();
    Skip();
  } else if (next == JsonKind::kString) {
    ReadString(&value.data.emplace<std::string>());
  } else {
    ReadWord(&value);
  }
  return value;
}

// Recursion is bounded, since Enter bounds the depth.
std::string_view JsonScanner::Skip() {
  const std::string_view start = rest_;
  const JsonKind next = kind();
  if (next == JsonKind::kObject) {
    ForEachMember([](const std::string& /*name*/) { return true; });
  } else if (next == JsonKind::kArray) {
    ForEachElement([] { return true; });
  } else if (next == JsonKind::kString) {
    ReadString(nullptr);
  } else {
    ReadWord(nullptr);
  }
  return start.substr(0, start.size() - rest_.size());
}

bool JsonScanner::Enter(char close) {
  if (!Consume(close == '}' ? '{' : '[')) {
    Fail();
    return false;
  }
  if (Consume(close)) {
    return false;
  }
  if (++depth_ >= kJsonDepthMax) {
    Fail();
  }
  return !failed_;
}

bool JsonScanner::MoveToNext(char close) {
  if (Consume(',')) {
    return true;
  }
  if (!Consume(close)) {
    Fail();
  }
  --depth_;
  return false;
}

void JsonScanner::ReadName(std::string& name) {
  if (kind() != JsonKind::kString) {
    return Fail();
  }
  ReadString(&name);
  if (!Consume(':')) {
    Fail();
  }
}

void JsonScanner::ReadString(std::string* out) {
  bool is_plain = true;
  std::size_t end = 1;
  for (; end < rest_.size() && rest_[end] != '"'; ++end) {
    if (rest_[end] == '\\') {
      is_plain = false;
      ++end;
    } else if (static_cast<unsigned char>(rest_[end]) < ' ') {
      return Fail();
    }
  }
  if (end >= rest_.size()) {
    return Fail();
  }
  if (!is_plain) {
    Result<Json> parsed = ParseJson(rest_.substr(0, end + 1));
    if (!parsed.ok()) {
      return Fail();
    }
    if (out != nullptr) {
      *out = std::get<std::string>(std::move(parsed->data));
    }
  } else if (out != nullptr) {
    out->assign(rest_.substr(1, end - 1));
  }
  Advance(end + 1);
}

void JsonScanner::ReadWord(Json* out) {
  const auto size =
      static_cast<std::size_t>(std::find_if(rest_.begin(), rest_.end(), EndsWord) - rest_.begin());
  const std::string_view word = rest_.substr(0, size);
  Json value;
  if (word == "true" || word == "false") {
    value.data = word == "true";
  } else if (word != "null" && (out != nullptr || !IsShortNumber(word))) {
    Result<Json> parsed = ParseJson(word);
    if (!parsed.ok() || parsed->As<JsonNumber>() == nullptr) {
      return Fail();
    }
    value = std::move(*parsed);
  }
  if (out != nullptr) {
    *out = std::move(value);
  }
  Advance(size);
}

void JsonScanner::Advance(std::size_t bytes) {
  while (bytes < rest_.size() && IsWhitespace(rest_[bytes])) {
    ++bytes;
  }
  rest_.remove_prefix(bytes);
}

bool JsonScanner::Consume(char expected) {
  if (rest_.empty() || rest_.front() != expected) {
    return false;
  }
  Advance(1);
  return true;
}

void JsonScanner::Fail() {
  failed_ = true;
  rest_ = {};
}

}  // namespace holdfast::json
