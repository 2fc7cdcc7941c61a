#include <algorithm>

#include "dynamodb/items/keys.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/item_responses.h"
#include "dynamodb/protocol/service.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

// What may be the key of an item: DynamoDB has no others, and which of them are needs the table.
values::Map KeyLike(const values::Map& item) {
  values::Map key;
  for (const values::Attribute& attribute : item) {
    const bool has_order = attribute.value.As<std::string>() != nullptr ||
                           attribute.value.As<values::Decimal>() != nullptr ||
                           attribute.value.As<values::Binary>() != nullptr;
    if (has_order && values::SizeOf(attribute.value) <= items::kPartitionKeyBytesMax) {
      key.Set(attribute.name, attribute.value);
    }
  }
  return key;
}

class Finder {
 public:
  explicit Finder(const items::Store* store) : store_(store) {}

  // Tables and keys lie in the members of these names, at whatever depth. `table`: of what lies in
  // it.
  void Look(const Json& json, const std::string& table) {
    if (const auto* list = json.As<JsonArray>()) {
      std::for_each(list->begin(), list->end(), [&](const Json& one) { Look(one, table); });
    } else if (const auto* object = json.As<JsonObject>()) {
      const Json* name = object->Find("TableName");
      const auto* text = name == nullptr ? nullptr : name->As<std::string>();
      for (const JsonMember& member : object->members) {
        LookAt(member, text == nullptr ? table : *text);
      }
    }
  }

  About Take() { return std::move(about_); }

 private:
  void LookAt(const JsonMember& member, const std::string& table) {
    const auto* text = member.value.As<std::string>();
    const auto* object = member.value.As<JsonObject>();
    if (member.name == "TableName" && text != nullptr) {
      AddTable(*text);
    } else if (member.name == "RequestItems" && object != nullptr) {
      for (const JsonMember& one : object->members) {
        AddTable(one.name);
        Look(one.value, one.name);
      }
    } else if (object != nullptr && (member.name == "Key" || member.name == "Item")) {
      AddKey(*object, table);
    } else if (const auto* keys = member.value.As<JsonArray>();
               keys != nullptr && member.name == "Keys") {
      for (const Json& key : *keys) {
        if (const auto* attributes = key.As<JsonObject>()) {
          AddKey(*attributes, table);
        }
      }
    } else if (member.name == "TransactItems" || member.name == "Put" || member.name == "Get" ||
               member.name == "Update" || member.name == "Delete" ||
               member.name == "ConditionCheck" || member.name == "PutRequest" ||
               member.name == "DeleteRequest") {
      Look(member.value, table);
    }
  }

  void AddTable(const std::string& name) {
    if (std::find(about_.tables.begin(), about_.tables.end(), name) == about_.tables.end()) {
      about_.tables.push_back(name);
    }
  }

  void AddKey(const JsonObject& attributes, const std::string& table) {
    const Result<values::Map> item = ItemFromJson(attributes);
    const items::Table* known = store_ == nullptr ? nullptr : store_->FindTable(table);
    about_.keys.push_back(!item.ok() ? std::string()
                          : known == nullptr
                              ? KeyText(KeyLike(*item))
                              : KeyText(items::KeyAttributes(*known, nullptr, *item)));
  }

  const items::Store* const store_;
  About about_;
};

}  // namespace

About AboutOf(const Call& call, const items::Store* store) {
  Finder finder(store);
  if (const Result<Json> body = ParseJson(call.body); body.ok()) {
    finder.Look(*body, {});
  }
  return finder.Take();
}

}  // namespace holdfast::dynamodb
