#include "dynamodb/protocol/value_types.h"

#include <string>

#include "dynamodb/protocol/value_json.h"
#include "dynamodb/values/value.h"

namespace holdfast::dynamodb {
namespace {

using values::Type;

void NoteText(const Json& json, const Members& members) {
  if (json.As<std::string>() == nullptr) {
    members.WrongType(json, "String");
  }
}

void NoteBinary(const Json& json, const Members& members) {
  if (const auto* text = json.As<std::string>()) {
    if (const Status valid = CheckBase64(*text); !valid) {
      members.WrongType(valid.error().message);
    }
  } else if (json.As<JsonObject>() != nullptr || json.As<JsonArray>() != nullptr) {
    members.WrongType(json, "Blob");
  } else {
    members.WrongType("only base-64-encoded strings are convertible to bytes");
  }
}

template <typename NoteOne>
void NoteList(const Json& json, const Members& members, NoteOne note) {
  if (const auto* list = json.As<JsonArray>()) {
    for (const Json& member : *list) {
      note(member, members);
    }
  } else {
    members.WrongType(json, "List");
  }
}

void NoteAs(Type type, const Json& json, const Members& members) {
  switch (type) {
    case Type::kString:
    case Type::kNumber:
      return NoteText(json, members);
    case Type::kBinary:
      return NoteBinary(json, members);
    case Type::kBool:
    case Type::kNull:
      if (json.As<bool>() == nullptr) {
        members.WrongType(json, "Boolean");
      }
      return;
    case Type::kMap:
      return NoteItemTypes(json, members);
    case Type::kList:
      return NoteValueListTypes(json, members);
    case Type::kStringSet:
    case Type::kNumberSet:
      return NoteList(json, members, NoteText);
    case Type::kBinarySet:
      return NoteList(json, members, NoteBinary);
  }
}

bool IsNull(const Json& json) {
  return json.As<std::nullptr_t>() != nullptr;
}

}  // namespace

void NoteValueTypes(const Json& value, const Members& members) {
  if (const auto* object = value.As<JsonObject>()) {
    for (const JsonMember& member : object->members) {
      const std::optional<Type> type = values::TypeNamed(member.name);
      if (type.has_value() && !IsNull(member.value)) {
        NoteAs(*type, member.value, members);
      }
    }
  } else if (value.As<JsonArray>() != nullptr) {
    members.WrongType(value, "Map");
  } else if (!IsNull(value)) {
    members.WrongType("Unexpected value type in payload");
  }
}

void NoteValueListTypes(const Json& values, const Members& members) {
  NoteList(values, members, NoteValueTypes);
}

void NoteItemTypes(const Json& item, const Members& members) {
  if (const auto* object = item.As<JsonObject>()) {
    for (const JsonMember& member : object->members) {
      NoteValueTypes(member.value, members);
    }
  } else {
    members.WrongType(item, "Map");
  }
}

}  // namespace holdfast::dynamodb
