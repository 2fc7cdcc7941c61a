// Builds the tree of a large request, except for the objects that hold attribute values.
#include "dynamodb/protocol/request_json.h"

#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "common/json/reader/scanner.h"

namespace holdfast::dynamodb {
namespace {

// What an object is in DynamoDB's API. The elements of an array have the role of the array.
enum class Role : std::uint8_t {
  kStructure,  // The API defines the names of its members.
  kMap,        // It maps the client's names of tables or attributes to structures.
  kData,       // It is an attribute value, or a map of them.
};

Role RoleOfMember(std::string_view name) {
  if (name == "Item" || name == "Key" || name == "Keys" || name == "ExclusiveStartKey" ||
      name == "ExpressionAttributeValues" || name == "Value" || name == "AttributeValueList") {
    return Role::kData;
  }
  if (name == "RequestItems" || name == "Expected" || name == "AttributeUpdates" ||
      name == "KeyConditions" || name == "QueryFilter" || name == "ScanFilter") {
    return Role::kMap;
  }
  return Role::kStructure;
}

class OutlineBuilder {
 public:
  explicit OutlineBuilder(std::string_view body) : scanner_(body) {}

  // Returns false if the request has too many values. Recursion is bounded by kJsonDepthMax.
  bool Read(Role role, Json& out) {
    if (++values_ > kRequestValuesMax) {
      return false;
    }
    if (scanner_.kind() == json::JsonKind::kArray) {
      auto& array = out.data.emplace<JsonArray>();
      return scanner_.ForEachElement([&] { return Read(role, array.emplace_back()); });
    }
    if (scanner_.kind() != json::JsonKind::kObject) {
      out = scanner_.ReadShallow();
      return true;
    }
    auto& object = out.data.emplace<JsonObject>();
    if (role == Role::kData) {
      object.unparsed = scanner_.Skip();
      return true;
    }
    return scanner_.ForEachMember([&](const std::string& name) {
      object.members.push_back({name, {}});
      return Read(role == Role::kMap ? Role::kStructure : RoleOfMember(name),
                  object.members.back().value);
    });
  }

 private:
  json::JsonScanner scanner_;
  std::size_t values_ = 0;
};

}  // namespace

Result<Json> ParseRequest(std::string_view body) {
  if (body.size() <= kSmallRequestBytesMax) {
    return ParseJson(body);
  }
  if (const Status valid = json::CheckJson(body); !valid) {
    return valid.error();
  }
  Json request;
  if (!OutlineBuilder(body).Read(Role::kStructure, request)) {
    return InvalidArgument(
        "body", "a request",
        fmt::format("The request has more than {} JSON values outside of its items and keys",
                    kRequestValuesMax));
  }
  return request;
}

}  // namespace holdfast::dynamodb
