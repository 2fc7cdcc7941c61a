#include "dynamodb/protocol/member_reader.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include <fmt/format.h>

#include "common/base/overloaded.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::string_view kTableInArn = ":table/";

bool IsName(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), IsOfName);
}

// As Java counts: two units for what lies above U+FFFF.
std::size_t Utf16Count(std::string_view utf8) {
  const auto above = [](char c) { return static_cast<unsigned char>(c) >= 0xF0U; };
  return CharacterCount(utf8) +
         static_cast<std::size_t>(std::count_if(utf8.begin(), utf8.end(), above));
}

bool IsWhole(std::string_view number) {
  return number.find_first_of(".eE") == std::string_view::npos;
}

}  // namespace

std::size_t CharacterCount(std::string_view utf8) {
  const auto begins = [](char c) { return (static_cast<unsigned char>(c) & 0xC0U) != 0x80U; };
  return static_cast<std::size_t>(std::count_if(utf8.begin(), utf8.end(), begins));
}

std::optional<std::string> TableOfArn(std::string_view arn) {
  const std::size_t table = arn.find(kTableInArn);
  if (!arn.starts_with("arn:") || table == std::string_view::npos) {
    return std::nullopt;
  }
  const std::string_view rest = arn.substr(table + kTableInArn.size());
  const std::string_view name = rest.substr(0, rest.find('/'));
  if (!IsName(name) || name.size() < kNameMin || name.size() > kNameMax) {
    return std::nullopt;
  }
  return std::string(name);
}

std::optional<Reply> RequestFaults::Refusal() const {
  if (!wrong_type.empty()) {
    return ErrorReply(400, "SerializationException", wrong_type);
  }
  if (const Status valid = constraints.Check(); !valid.ok()) {
    return ErrorReply(400, "ValidationException", valid.error().message);
  }
  return std::nullopt;
}

Members::Members(const JsonObject& object, std::string at, RequestFaults& faults)
    : object_(&object), at_(std::move(at)), faults_(&faults) {}

const Json* Members::Find(std::string_view name) const {
  const Json* value = object_->Find(name);
  return value == nullptr || value->As<std::nullptr_t>() != nullptr ? nullptr : value;
}

bool Members::Has(std::string_view name) const {
  return Find(name) != nullptr;
}

std::string Members::At(std::string_view name) const {
  std::string at = at_.empty() ? std::string(name) : at_ + "." + std::string(name);
  char& first = at[at.size() - name.size()];
  if (first >= 'A' && first <= 'Z') {
    first = static_cast<char>(first - 'A' + 'a');
  }
  return at;
}

void Members::WrongType(std::string text) const {
  if (faults_->wrong_type.empty()) {
    faults_->wrong_type = std::move(text);
  }
}

void Members::WrongType(const Json& value, std::string_view wanted) const {
  const bool scalar =
      wanted == "String" || wanted == "Long" || wanted == "Integer" || wanted == "Boolean";
  const auto converted = [&](std::string_view token) {
    return scalar ? fmt::format("{} cannot be converted to {}", token, wanted)
                  : std::string("Unexpected field type");
  };
  WrongType(std::visit(
      Overloaded{
          [](std::nullptr_t) { return std::string("Unexpected null"); },
          [&](bool flag) { return converted(flag ? "TRUE_VALUE" : "FALSE_VALUE"); },
          [&](const JsonNumber& number) {
            return converted(IsWhole(number.text) ? "NUMBER_VALUE" : "DECIMAL_VALUE");
          },
          [&](const std::string& /*text*/) {
            return wanted == "Boolean" ? std::string("Unexpected token received from parser")
                                       : converted("STRING_VALUE");
          },
          [&](const JsonArray& /*list*/) {
            return fmt::format("Unrecognized collection type class java.lang.{}", wanted);
          },
          [](const JsonObject& /*object*/) {
            return std::string("Start of structure or map found where not expected");
          },
      },
      value.data));
}

std::optional<std::string> Members::Text(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  if (const auto* text = value->As<std::string>()) {
    return *text;
  }
  WrongType(*value, "String");
  return std::nullopt;
}

std::optional<std::int64_t> Members::Integer(std::string_view name, std::string_view type) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  const auto* number = value->As<JsonNumber>();
  if (number == nullptr) {
    WrongType(*value, type);
    return std::nullopt;
  }
  const std::string& text = number->text;
  std::int64_t integer = 0;
  if (IsWhole(text)) {
    const auto read = std::from_chars(text.data(), text.data() + text.size(), integer);
    if (read.ec == std::errc{}) {
      return integer;
    }
  } else if (const double real = std::trunc(std::strtod(text.c_str(), nullptr));
             std::abs(real) < 9e18) {
    return static_cast<std::int64_t>(real);
  }
  if (faults_->wrong_type.empty()) {
    faults_->wrong_type = fmt::format("Numeric value ({}) out of range of Long", text);
  }
  return std::nullopt;
}

std::optional<bool> Members::Flag(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  if (const bool* flag = value->As<bool>()) {
    return *flag;
  }
  WrongType(*value, "Boolean");
  return std::nullopt;
}

std::optional<Members> Members::Object(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  if (const auto* object = value->As<JsonObject>()) {
    return Members(*object, At(name), *faults_);
  }
  WrongType(*value, "Object");
  return std::nullopt;
}

void Members::EachObject(const std::function<void(const Members&)>& look) const {
  for (const JsonMember& member : object_->members) {
    if (const auto* object = member.value.As<JsonObject>()) {
      look(Members(*object, At(member.name), *faults_));
    } else if (member.value.As<std::nullptr_t>() == nullptr) {
      WrongType(member.value, "Object");
    }
  }
}

std::optional<std::vector<Members>> Members::Objects(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  const auto* list = value->As<JsonArray>();
  if (list == nullptr) {
    WrongType(*value, "List");
    return std::nullopt;
  }
  std::vector<Members> objects;
  for (const Json& member : *list) {
    if (const auto* object = member.As<JsonObject>()) {
      objects.emplace_back(*object, fmt::format("{}.{}.member", At(name), objects.size() + 1),
                           *faults_);
    } else {
      WrongType(member, "Object");
    }
  }
  return objects;
}

std::optional<std::vector<std::string>> Members::Texts(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  const auto* list = value->As<JsonArray>();
  if (list == nullptr) {
    WrongType(*value, "List");
    return std::nullopt;
  }
  std::vector<std::string> texts;
  for (const Json& member : *list) {
    if (const auto* text = member.As<std::string>()) {
      texts.push_back(*text);
    } else {
      WrongType(member, "String");
    }
  }
  return texts;
}

void Members::Need(std::initializer_list<std::string_view> names) const {
  for (const std::string_view name : names) {
    if (!Has(name)) {
      constraints().NotNull(At(name));
    }
  }
}

std::optional<std::string> Members::Choice(std::string_view name,
                                           std::initializer_list<std::string_view> allowed) const {
  std::optional<std::string> text = Text(name);
  if (text.has_value()) {
    constraints().Enum(*text, At(name), allowed);
  }
  return text;
}

std::string Members::IndexName(std::string_view name) const {
  const std::optional<std::string> text = Text(name);
  if (!text.has_value()) {
    return {};
  }
  constraints().Length(*text, At(name), CharacterCount(*text), kNameMin, kNameMax);
  if (!IsName(*text)) {
    constraints().Pattern(*text, At(name), kNamePattern);
  }
  return *text;
}

std::string Members::TableName() const {
  Need({"TableName"});
  const std::optional<std::string> text = Text("TableName");
  if (!text.has_value()) {
    return {};
  }
  if (std::optional<std::string> table = TableOfArn(*text)) {
    return *table;
  }
  constraints().Length(*text, At("TableName"), Utf16Count(*text), kNameMin, kNameMax);
  if (!IsName(*text)) {
    constraints().Pattern(*text, At("TableName"), kNamePattern);
  }
  return *text;
}

}  // namespace holdfast::dynamodb
