// Implements typed access to request members, with DynamoDB's error messages.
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
  return !text.empty() && std::all_of(text.begin(), text.end(), IsNameCharacter);
}

// Counts UTF-16 code units, as Java does: a character above U+FFFF counts as two.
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

std::optional<std::string> TableNameFromArn(std::string_view arn) {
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

std::optional<ApiResponse> RequestErrors::Rejection() const {
  if (!wrong_type.empty()) {
    return ErrorResponse(400, "SerializationException", wrong_type);
  }
  if (const Status valid = constraints.Check(); !valid.ok()) {
    return ErrorResponse(400, "ValidationException", valid.error().message);
  }
  return std::nullopt;
}

MemberReader::MemberReader(const JsonObject& object, std::string path, RequestErrors& errors)
    : object_(&object), path_(std::move(path)), errors_(&errors) {}

const Json* MemberReader::Find(std::string_view name) const {
  const Json* value = object_->Find(name);
  return value == nullptr || value->As<std::nullptr_t>() != nullptr ? nullptr : value;
}

bool MemberReader::Has(std::string_view name) const {
  return Find(name) != nullptr;
}

std::string MemberReader::PathTo(std::string_view name) const {
  std::string path = path_.empty() ? std::string(name) : path_ + "." + std::string(name);
  char& first = path[path.size() - name.size()];
  if (first >= 'A' && first <= 'Z') {
    first = static_cast<char>(first - 'A' + 'a');
  }
  return path;
}

void MemberReader::ReportWrongType(std::string text) const {
  if (errors_->wrong_type.empty()) {
    errors_->wrong_type = std::move(text);
  }
}

void MemberReader::ReportWrongType(const Json& value, std::string_view wanted) const {
  const bool scalar =
      wanted == "String" || wanted == "Long" || wanted == "Integer" || wanted == "Boolean";
  const auto converted = [&](std::string_view token) {
    return scalar ? fmt::format("{} cannot be converted to {}", token, wanted)
                  : std::string("Unexpected field type");
  };
  ReportWrongType(std::visit(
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

std::optional<std::string> MemberReader::String(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  if (const auto* text = value->As<std::string>()) {
    return *text;
  }
  ReportWrongType(*value, "String");
  return std::nullopt;
}

std::optional<std::int64_t> MemberReader::Integer(std::string_view name,
                                                  std::string_view type) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  const auto* number = value->As<JsonNumber>();
  if (number == nullptr) {
    ReportWrongType(*value, type);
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
  if (errors_->wrong_type.empty()) {
    errors_->wrong_type = fmt::format("Numeric value ({}) out of range of Long", text);
  }
  return std::nullopt;
}

std::optional<bool> MemberReader::Bool(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  if (const bool* flag = value->As<bool>()) {
    return *flag;
  }
  ReportWrongType(*value, "Boolean");
  return std::nullopt;
}

std::optional<MemberReader> MemberReader::Object(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  if (const auto* object = value->As<JsonObject>()) {
    return MemberReader(*object, PathTo(name), *errors_);
  }
  ReportWrongType(*value, "Object");
  return std::nullopt;
}

void MemberReader::ForEachObject(const std::function<void(const MemberReader&)>& visit) const {
  for (const JsonMember& member : object_->members) {
    if (const auto* object = member.value.As<JsonObject>()) {
      visit(MemberReader(*object, PathTo(member.name), *errors_));
    } else if (member.value.As<std::nullptr_t>() == nullptr) {
      ReportWrongType(member.value, "Object");
    }
  }
}

std::optional<std::vector<MemberReader>> MemberReader::Objects(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  const auto* list = value->As<JsonArray>();
  if (list == nullptr) {
    ReportWrongType(*value, "List");
    return std::nullopt;
  }
  std::vector<MemberReader> objects;
  for (const Json& member : *list) {
    if (const auto* object = member.As<JsonObject>()) {
      objects.emplace_back(*object, fmt::format("{}.{}.member", PathTo(name), objects.size() + 1),
                           *errors_);
    } else {
      ReportWrongType(member, "Object");
    }
  }
  return objects;
}

std::optional<std::vector<std::string>> MemberReader::Strings(std::string_view name) const {
  const Json* value = Find(name);
  if (value == nullptr) {
    return std::nullopt;
  }
  const auto* list = value->As<JsonArray>();
  if (list == nullptr) {
    ReportWrongType(*value, "List");
    return std::nullopt;
  }
  std::vector<std::string> texts;
  for (const Json& member : *list) {
    if (const auto* text = member.As<std::string>()) {
      texts.push_back(*text);
    } else {
      ReportWrongType(member, "String");
    }
  }
  return texts;
}

void MemberReader::Require(std::initializer_list<std::string_view> names) const {
  for (const std::string_view name : names) {
    if (!Has(name)) {
      constraints().NotNull(PathTo(name));
    }
  }
}

std::optional<std::string> MemberReader::Enum(
    std::string_view name, std::initializer_list<std::string_view> allowed) const {
  std::optional<std::string> text = String(name);
  if (text.has_value()) {
    constraints().Enum(*text, PathTo(name), allowed);
  }
  return text;
}

std::string MemberReader::IndexName(std::string_view name) const {
  const std::optional<std::string> text = String(name);
  if (!text.has_value()) {
    return {};
  }
  constraints().Length(*text, PathTo(name), CharacterCount(*text), kNameMin, kNameMax);
  if (!IsName(*text)) {
    constraints().Pattern(*text, PathTo(name), kNamePattern);
  }
  return *text;
}

std::string MemberReader::TableName() const {
  Require({"TableName"});
  const std::optional<std::string> text = String("TableName");
  if (!text.has_value()) {
    return {};
  }
  if (std::optional<std::string> table = TableNameFromArn(*text)) {
    return *table;
  }
  constraints().Length(*text, PathTo("TableName"), Utf16Count(*text), kNameMin, kNameMax);
  if (!IsName(*text)) {
    constraints().Pattern(*text, PathTo("TableName"), kNamePattern);
  }
  return *text;
}

}  // namespace holdfast::dynamodb
