#include "common/json/reader/reader.h"

#include <algorithm>

#include <fmt/format.h>
#include <simdjson.h>

#include "common/base/base64.h"
#include "common/base/overloaded.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kUsualBytes = std::size_t{64} * 1024;

Json TreeOf(const simdjson::dom::element& element);

Json TreeOf(const simdjson::dom::array& array) {
  JsonArray members;
  members.reserve(array.size());
  for (const simdjson::dom::element member : array) {
    members.push_back(TreeOf(member));
  }
  return {std::move(members)};
}

Json TreeOf(const simdjson::dom::object& object) {
  JsonObject tree;
  tree.members.reserve(object.size());
  for (const simdjson::dom::key_value_pair member : object) {
    tree.members.push_back({std::string(member.key), TreeOf(member.value)});
  }
  return {std::move(tree)};
}

// Whoever reads it has to see that it was no integer.
std::string TextOf(double number) {
  std::string text = fmt::format("{}", number);
  return text.find_first_of(".e") == std::string::npos ? text + ".0" : text;
}

// Recursion is bounded, since the parser has bounded the depth.
Json TreeOf(const simdjson::dom::element& element) {
  switch (element.type()) {
    case simdjson::dom::element_type::ARRAY:
      return TreeOf(simdjson::dom::array(element));
    case simdjson::dom::element_type::OBJECT:
      return TreeOf(simdjson::dom::object(element));
    case simdjson::dom::element_type::STRING:
      return {std::string(std::string_view(element))};
    case simdjson::dom::element_type::INT64:
      return {JsonNumber{std::to_string(std::int64_t(element))}};
    case simdjson::dom::element_type::UINT64:
      return {JsonNumber{std::to_string(std::uint64_t(element))}};
    case simdjson::dom::element_type::DOUBLE:
      return {JsonNumber{TextOf(double(element))}};
    case simdjson::dom::element_type::BOOL:
      return {bool(element)};
    case simdjson::dom::element_type::NULL_VALUE:
      break;
  }
  return {nullptr};
}

// Whether a character needs more than itself within a JSON string.
bool IsPlain(char c) {
  return static_cast<unsigned char>(c) >= 0x20 && c != '"' && c != '\\';
}

void AppendEscaped(std::string_view text, std::string& out) {
  static constexpr char kDigits[] = "0123456789abcdef";
  auto rest = text.begin();
  while (rest != text.end()) {
    const auto special = std::find_if_not(rest, text.end(), [](char c) { return IsPlain(c); });
    out.append(rest, static_cast<std::size_t>(special - rest));
    if (special == text.end()) {
      return;
    }
    const char c = *special;
    out.push_back('\\');
    switch (c) {
      case '"':
      case '\\':
        out.push_back(c);
        break;
      case '\n':
        out.push_back('n');
        break;
      case '\r':
        out.push_back('r');
        break;
      case '\t':
        out.push_back('t');
        break;
      default:
        out.append("u00");
        out.push_back(kDigits[static_cast<unsigned char>(c) >> 4U]);
        out.push_back(kDigits[static_cast<unsigned char>(c) & 15U]);
    }
    rest = special + 1;
  }
}

}  // namespace

const Json* JsonObject::Find(std::string_view name) const {
  const auto found = std::find_if(members.rbegin(), members.rend(),
                                  [name](const JsonMember& member) { return member.name == name; });
  return found == members.rend() ? nullptr : &found->value;
}

Result<Json> ParseJson(std::string_view text) {
  thread_local simdjson::dom::parser parser;  // keeps its memory, unless a large text needed more
  if (text.size() > kUsualBytes || parser.capacity() > kUsualBytes) {
    parser = simdjson::dom::parser();
  }
  simdjson::error_code error = simdjson::SUCCESS;
  if (parser.capacity() < text.size() || parser.max_depth() != kJsonDepthMax) {
    error = parser.allocate(std::max(text.size(), kUsualBytes), kJsonDepthMax);
  }
  simdjson::dom::element root;
  if (error == simdjson::SUCCESS) {
    error = parser.parse(text.data(), text.size()).get(root);
  }
  if (error != simdjson::SUCCESS) {
    return InvalidArgument("body", "JSON", simdjson::error_message(error));
  }
  return TreeOf(root);
}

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
  Text(name);
  out_.push_back(':');
  first_ = true;  // its value follows without a comma
}

void JsonWriter::Text(std::string_view text) {
  Separate();
  out_.push_back('"');
  AppendEscaped(text, out_);
  out_.push_back('"');
}

void JsonWriter::Base64(std::string_view bytes) {
  Separate();
  out_.push_back('"');
  out_.append(holdfast::Base64(bytes));
  out_.push_back('"');
}

void JsonWriter::Integer(std::int64_t number) {
  Raw(std::to_string(number));
}

void JsonWriter::Halves(std::int64_t halves) {
  Raw(std::to_string(halves / 2) + (halves % 2 == 0 ? ".0" : ".5"));
}

void JsonWriter::Seconds(std::int64_t milliseconds) {
  const std::string thousandths = std::to_string(1000 + milliseconds % 1000);
  Raw(std::to_string(milliseconds / 1000) + "." + thousandths.substr(1));
}

void JsonWriter::Bool(bool value) {
  Raw(value ? "true" : "false");
}

void JsonWriter::Null() {
  Raw("null");
}

void JsonWriter::Raw(std::string_view json) {
  Separate();
  out_.append(json);
}

void WriteJson(const Json& json, JsonWriter& out) {
  std::visit(Overloaded{
                 [&out](std::nullptr_t) { out.Null(); },
                 [&out](bool value) { out.Bool(value); },
                 [&out](const JsonNumber& number) { out.Raw(number.text); },
                 [&out](const std::string& text) { out.Text(text); },
                 [&out](const JsonArray& array) {
                   out.BeginArray();
                   for (const Json& member : array) {
                     WriteJson(member, out);
                   }
                   out.EndArray();
                 },
                 [&out](const JsonObject& object) {
                   out.BeginObject();
                   for (const JsonMember& member : object.members) {
                     out.Name(member.name);
                     WriteJson(member.value, out);
                   }
                   out.EndObject();
                 },
             },
             json.data);
}

}  // namespace holdfast::dynamodb
