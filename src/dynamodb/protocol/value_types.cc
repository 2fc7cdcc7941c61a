// Checks the JSON types inside attribute values.
#include "dynamodb/protocol/value_types.h"

#include <string>

#include "dynamodb/protocol/value_json.h"
#include "dynamodb/values/value.h"

namespace holdfast::dynamodb {
namespace {

using values::Type;

void CheckIsString(const Json& json, const MemberReader& members) {
  if (json.As<std::string>() == nullptr) {
    members.ReportWrongType(json, "String");
  }
}

void CheckIsBinary(const Json& json, const MemberReader& members) {
  if (const auto* text = json.As<std::string>()) {
    if (const Status valid = CheckBase64(*text); !valid) {
      members.ReportWrongType(valid.error().message);
    }
  } else if (json.As<JsonObject>() != nullptr || json.As<JsonArray>() != nullptr) {
    members.ReportWrongType(json, "Blob");
  } else {
    members.ReportWrongType("only base-64-encoded strings are convertible to bytes");
  }
}

template <typename CheckOne>
void CheckIsList(const Json& json, const MemberReader& members, CheckOne check) {
  if (const auto* list = json.As<JsonArray>()) {
    for (const Json& member : *list) {
      check(member, members);
    }
  } else {
    members.ReportWrongType(json, "List");
  }
}

void CheckHasType(Type type, const Json& json, const MemberReader& members) {
  switch (type) {
    case Type::kString:
    case Type::kNumber:
      return CheckIsString(json, members);
    case Type::kBinary:
      return CheckIsBinary(json, members);
    case Type::kBool:
    case Type::kNull:
      if (json.As<bool>() == nullptr) {
        members.ReportWrongType(json, "Boolean");
      }
      return;
    case Type::kMap:
      return CheckItemTypes(json, members);
    case Type::kList:
      return CheckValueListTypes(json, members);
    case Type::kStringSet:
    case Type::kNumberSet:
      return CheckIsList(json, members, CheckIsString);
    case Type::kBinarySet:
      return CheckIsList(json, members, CheckIsBinary);
  }
}

bool IsNull(const Json& json) {
  return json.As<std::nullptr_t>() != nullptr;
}

}  // namespace

void CheckValueTypes(const Json& value, const MemberReader& members) {
  if (const auto* object = value.As<JsonObject>()) {
    for (const JsonMember& member : object->members) {
      const std::optional<Type> type = values::ParseType(member.name);
      if (type.has_value() && !IsNull(member.value)) {
        CheckHasType(*type, member.value, members);
      }
    }
  } else if (value.As<JsonArray>() != nullptr) {
    members.ReportWrongType(value, "Map");
  } else if (!IsNull(value)) {
    members.ReportWrongType("Unexpected value type in payload");
  }
}

void CheckValueListTypes(const Json& values, const MemberReader& members) {
  CheckIsList(values, members, CheckValueTypes);
}

void CheckItemTypes(const Json& item, const MemberReader& members) {
  if (const auto* object = item.As<JsonObject>()) {
    for (const JsonMember& member : object->members) {
      CheckValueTypes(member.value, members);
    }
  } else {
    members.ReportWrongType(item, "Map");
  }
}

}  // namespace holdfast::dynamodb
