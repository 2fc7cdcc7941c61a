// Converts the output of simdjson into the tree of reader.h. document.cc runs the parser.
#include "common/json/reader/reader.h"

#include <algorithm>

#include <fmt/format.h>
#include <simdjson.h>

#include "common/base/overloaded.h"
#include "common/json/reader/document.h"

namespace holdfast::json {
namespace {

Json ToTree(const simdjson::dom::element& element);

Json ToTree(const simdjson::dom::array& array) {
  JsonArray members;
  members.reserve(array.size());
  for (const simdjson::dom::element member : array) {
    members.push_back(ToTree(member));
  }
  return {std::move(members)};
}

Json ToTree(const simdjson::dom::object& object) {
  JsonObject tree;
  tree.members.reserve(object.size());
  for (const simdjson::dom::key_value_pair member : object) {
    tree.members.push_back({std::string(member.key), ToTree(member.value)});
  }
  return {std::move(tree)};
}

// Appends ".0" if necessary, so that the caller can tell that the input was not an integer.
std::string FormatDouble(double number) {
  std::string text = fmt::format("{}", number);
  return text.find_first_of(".e") == std::string::npos ? text + ".0" : text;
}

// Recursion is bounded, since the parser has bounded the depth.
Json ToTree(const simdjson::dom::element& element) {
  // This is no switch, because newer versions of simdjson have more types, which are opt-in.
  using Type = simdjson::dom::element_type;
  const Type type = element.type();
  if (type == Type::STRING) {
    return {std::string(std::string_view(element))};
  }
  if (type == Type::OBJECT) {
    return ToTree(simdjson::dom::object(element));
  }
  if (type == Type::ARRAY) {
    return ToTree(simdjson::dom::array(element));
  }
  if (type == Type::INT64) {
    return {JsonNumber{std::to_string(std::int64_t(element))}};
  }
  if (type == Type::UINT64) {
    return {JsonNumber{std::to_string(std::uint64_t(element))}};
  }
  if (type == Type::DOUBLE) {
    return {JsonNumber{FormatDouble(double(element))}};
  }
  if (type == Type::BOOL) {
    return {bool(element)};
  }
  return {nullptr};
}

}  // namespace

const Json* JsonObject::Find(std::string_view name) const {
  const auto found = std::find_if(members.rbegin(), members.rend(),
                                  [name](const JsonMember& member) { return member.name == name; });
  return found == members.rend() ? nullptr : &found->value;
}

Result<Json> ParseJson(std::string_view text) {
  simdjson::dom::element root;
  const Status parsed = ParseDocument(text, root);
  return parsed.ok() ? Result<Json>(ToTree(root)) : parsed.error();
}

Result<Json> ParseJsonLeniently(std::string_view text) {
  simdjson::dom::element root;
  const Status parsed = ParseDocumentLeniently(text, root);
  return parsed.ok() ? Result<Json>(ToTree(root)) : parsed.error();
}

void WriteJson(const Json& value, JsonWriter& out) {
  std::visit(Overloaded{
                 [&out](std::nullptr_t) { out.Null(); },
                 [&out](bool flag) { out.Bool(flag); },
                 [&out](const JsonNumber& number) { out.Raw(number.text); },
                 [&out](const std::string& text) { out.String(text); },
                 [&out](const JsonArray& array) {
                   out.BeginArray();
                   for (const Json& member : array) {
                     WriteJson(member, out);
                   }
                   out.EndArray();
                 },
                 [&out](const JsonObject& object) {
                   if (!object.unparsed.empty()) {
                     out.Raw(object.unparsed);
                     return;
                   }
                   out.BeginObject();
                   for (const JsonMember& member : object.members) {
                     out.Name(member.name);
                     WriteJson(member.value, out);
                   }
                   out.EndObject();
                 },
             },
             value.data);
}

}  // namespace holdfast::json
