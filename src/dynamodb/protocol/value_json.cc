// Writes attribute values as DynamoDB's JSON, and checks Base64. Reading is in
// value_json_reader.cc.
#include "dynamodb/protocol/value_json.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "common/base/overloaded.h"

namespace holdfast::dynamodb {
namespace {

using values::Value;

std::string_view WithoutPadding(std::string_view text) {
  for (int i = 0; i < 2 && !text.empty() && text.back() == '='; ++i) {
    text.remove_suffix(1);
  }
  return text;
}

template <typename Members, typename WriteOne>
void WriteEach(const Members& members, JsonWriter& out, WriteOne write) {
  out.BeginArray();
  for (const auto& member : members) {
    write(member);
  }
  out.EndArray();
}

}  // namespace

Status CheckBase64(std::string_view text) {
  const auto error = [](std::string message) {
    return InvalidArgument("AttributeValue", "base64 with padding", std::move(message));
  };
  if (text.size() == 1) {
    return error("Buffer is too short for base64 encoding");
  }
  if (text.size() % 4 != 0) {
    return error(fmt::format(
        "Base64 encoded length is expected a multiple of 4 bytes but found: {}", text.size()));
  }
  const std::string_view digits = WithoutPadding(text);
  const auto is_digit = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '+' || c == '/';
  };
  // Before padding, the last digit has 2 or 4 unused bits. They are zero only in these digits.
  const std::string_view last_digits = digits.size() % 4 == 3 ? "AEIMQUYcgkosw048" : "AQgw";
  if (!std::all_of(digits.begin(), digits.end(), is_digit) ||
      (digits.size() % 4 != 0 && last_digits.find(digits.back()) == std::string_view::npos)) {
    return error("Invalid last non-pad Base64 character dectected");
  }
  return {};
}

void WriteValue(const Value& value, JsonWriter& out) {
  out.BeginObject();
  out.Name(values::TypeName(value.type()));
  const auto text = [&out](const std::string& member) { out.String(member); };
  const auto number = [&out](const values::Decimal& member) { out.String(member.ToString()); };
  const auto binary = [&out](const std::string& member) { out.String(absl::Base64Escape(member)); };
  std::visit(Overloaded{
                 text,
                 number,
                 [&](const values::Binary& data) { binary(data.bytes); },
                 [&out](bool data) { out.Bool(data); },
                 [&out](values::Null) { out.Bool(true); },
                 [&out](const values::Map& data) { WriteItem(data, out); },
                 [&out](const values::List& data) {
                   WriteEach(data, out, [&out](const Value& member) { WriteValue(member, out); });
                 },
                 [&](const values::StringSet& data) { WriteEach(data.members, out, text); },
                 [&](const values::NumberSet& data) { WriteEach(data.members, out, number); },
                 [&](const values::BinarySet& data) { WriteEach(data.members, out, binary); },
             },
             value.data);
  out.EndObject();
}

void WriteItem(const values::Map& item, JsonWriter& out) {
  out.BeginObject();
  for (const values::Attribute& attribute : item) {
    out.Name(attribute.name);
    WriteValue(attribute.value, out);
  }
  out.EndObject();
}

}  // namespace holdfast::dynamodb
