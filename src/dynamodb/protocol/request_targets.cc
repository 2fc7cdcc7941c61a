// Extracts the tables and item keys that a request refers to, without executing it.
#include <algorithm>

#include "dynamodb/items/keys.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/item_responses.h"
#include "dynamodb/protocol/request_json.h"
#include "dynamodb/protocol/service.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

// No valid request has more tables or items.
constexpr std::size_t kTargetsMax = 100;

// Returns the attributes whose type and size allow them to be part of a key. Which of them really
// are depends on the table.
values::Map PossibleKeyAttributes(const values::Map& item) {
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

class TargetFinder {
 public:
  explicit TargetFinder(const items::Store* store) : store_(store) {}

  // Searches `json` recursively for tables and keys. `table` is the table that encloses it.
  void Visit(const Json& json, const std::string& table) {
    if (const auto* list = json.As<JsonArray>()) {
      std::for_each(list->begin(), list->end(), [&](const Json& one) { Visit(one, table); });
    } else if (const auto* object = json.As<JsonObject>()) {
      const Json* name = object->Find("TableName");
      const auto* text = name == nullptr ? nullptr : name->As<std::string>();
      for (const JsonMember& member : object->members) {
        VisitMember(member, text == nullptr ? table : *text);
      }
    }
  }

  RequestTargets Take() { return std::move(targets_); }

 private:
  void VisitMember(const JsonMember& member, const std::string& table) {
    const auto* text = member.value.As<std::string>();
    const auto* object = member.value.As<JsonObject>();
    if (member.name == "TableName" && text != nullptr) {
      AddTable(*text);
    } else if (member.name == "RequestItems" && object != nullptr) {
      for (const JsonMember& one : object->members) {
        AddTable(one.name);
        Visit(one.value, one.name);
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
      Visit(member.value, table);
    }
  }

  void AddTable(const std::string& name) {
    if (targets_.tables.size() < kTargetsMax &&
        std::find(targets_.tables.begin(), targets_.tables.end(), name) == targets_.tables.end()) {
      targets_.tables.push_back(name);
    }
  }

  void AddKey(const JsonObject& attributes, const std::string& table) {
    if (targets_.keys.size() == kTargetsMax) {
      return;
    }
    const Result<values::Map> item =
        ItemFromJson(attributes, MessageStyle::kCurrent, values::kItemBytesMax);
    const items::Table* known = store_ == nullptr ? nullptr : store_->FindTable(table);
    targets_.keys.push_back(!item.ok() ? std::string()
                            : known == nullptr
                                ? FormatKey(PossibleKeyAttributes(*item))
                                : FormatKey(items::KeyAttributes(*known, nullptr, *item)));
  }

  const items::Store* const store_;
  RequestTargets targets_;
};

}  // namespace

RequestTargets FindTargets(const ApiRequest& api_request, const items::Store* store) {
  TargetFinder finder(store);
  if (const Result<Json> body = ParseRequest(api_request.body); body.ok()) {
    finder.Visit(*body, {});
  }
  return finder.Take();
}

}  // namespace holdfast::dynamodb
