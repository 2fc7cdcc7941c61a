#include "dynamodb/protocol/item_request_parser.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/expression/parse.h"
#include "dynamodb/protocol/legacy.h"
#include "dynamodb/protocol/operation.h"
#include "dynamodb/protocol/value_types.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::string_view kNames = "ExpressionAttributeNames";
constexpr std::string_view kValues = "ExpressionAttributeValues";
// In the order in which DynamoDB lists them.
constexpr std::array<std::string_view, 5> kExpressions = {
    "UpdateExpression", "ProjectionExpression", "ConditionExpression", "FilterExpression",
    "KeyConditionExpression"};
constexpr std::array<std::string_view, 7> kLegacy = {
    "AttributesToGet", "QueryFilter",         "ScanFilter",   "AttributeUpdates",
    "Expected",        "ConditionalOperator", "KeyConditions"};

// Null: it is absent, or null.
const Json* FindIn(const JsonObject& json, std::string_view name) {
  const Json* found = json.Find(name);
  return found == nullptr || found->As<std::nullptr_t>() != nullptr ? nullptr : found;
}

template <std::size_t kCount>
std::vector<std::string_view> Present(const std::array<std::string_view, kCount>& names,
                                      const JsonObject& json) {
  std::vector<std::string_view> present;
  std::copy_if(names.begin(), names.end(), std::back_inserter(present),
               [&json](std::string_view name) { return FindIn(json, name) != nullptr; });
  return present;
}

bool IsLegacy(std::string_view name) {
  return std::find(kLegacy.begin(), kLegacy.end(), name) != kLegacy.end();
}

void NoteNameTypes(const Json& names, const Members& members) {
  const auto* object = names.As<JsonObject>();
  if (object == nullptr) {
    return members.WrongType(names, "Map");
  }
  for (const JsonMember& member : object->members) {
    if (member.value.As<std::string>() == nullptr) {
      members.WrongType(member.value, "String");
    }
  }
}

void NoteKeysTypes(const Json& keys, const Members& members) {
  const auto* list = keys.As<JsonArray>();
  if (list == nullptr) {
    return members.WrongType(keys, "List");
  }
  for (const Json& key : *list) {
    NoteItemTypes(key, members);
  }
}

bool IsOlder(Layer layer) {
  return layer == Layer::kBulk || layer == Layer::kTransaction;
}

Wording WordingOf(Layer layer) {
  return IsOlder(layer) ? Wording::kOlder : Wording::kCurrent;
}

// The parameter that said the same before there were expressions.
std::string_view BeforeExpressions(std::string_view parameter, Layer layer) {
  if (parameter == "ConditionExpression") {
    return "Expected";
  }
  if (parameter == "KeyConditionExpression") {
    return "KeyConditions";
  }
  return layer == Layer::kBulk ? "ScanFilter" : "QueryFilter";
}

// Of a map with structures, which have values and some other members.
void NoteLegacyTypes(std::string_view name, const Members& members) {
  const std::optional<Members> map = members.Object(name);
  if (!map.has_value()) {
    return;
  }
  map->EachObject([&members](const Members& one) {
    one.Text("ComparisonOperator");
    one.Text("Action");
    one.Flag("Exists");
    if (const Json* value = FindIn(one.json(), "Value")) {
      NoteValueTypes(*value, members);
    }
    if (const Json* values = FindIn(one.json(), "AttributeValueList")) {
      NoteValueListTypes(*values, members);
    }
  });
}

}  // namespace

std::string TableOf(const Members& members) {
  members.Need({"TableName"});
  std::optional<std::string> name = members.Text("TableName");
  if (!name.has_value()) {
    return {};
  }
  if (std::optional<std::string> table = TableOfArn(*name)) {
    return *std::move(table);
  }
  const std::size_t length = CharacterCount(*name);
  if (length < kNameMin || length > kNameMax) {
    members.constraints().Length(*name, members.At("TableName"), length, length == 0 ? 1 : kNameMin,
                                 kNameMax);
  } else {
    members.constraints().Name(*name, members.At("TableName"));
  }
  return *std::move(name);
}

Capacity CapacityOf(const Members& members) {
  const auto text = members.Choice("ReturnConsumedCapacity", {"INDEXES", "TOTAL", "NONE"});
  return text == "INDEXES" ? Capacity::kIndexes
         : text == "TOTAL" ? Capacity::kTotal
                           : Capacity::kNone;
}

bool WantsCollection(const Members& members) {
  return members.Choice("ReturnItemCollectionMetrics", {"SIZE", "NONE"}) == "SIZE";
}

bool WantsItemOfFailure(const Members& members) {
  return members.Choice("ReturnValuesOnConditionCheckFailure", {"ALL_OLD", "NONE"}) == "ALL_OLD";
}

void CheckConditionalOperator(const Members& members) {
  members.Choice("ConditionalOperator", {"OR", "AND"});
}

void NotePartTypes(const Members& members) {
  for (const JsonMember& member : members.json().members) {
    const std::string_view name = member.name;
    if (member.value.As<std::nullptr_t>() != nullptr) {
      continue;
    }
    if (name == "Item" || name == "Key" || name == "ExclusiveStartKey" || name == kValues) {
      NoteItemTypes(member.value, members);
    } else if (name == "AttributesToGet") {
      members.Texts(name);
    } else if (name != "ConditionalOperator" && IsLegacy(name)) {
      NoteLegacyTypes(name, members);
    } else if (name == "Keys") {
      NoteKeysTypes(member.value, members);
    } else if (name == kNames) {
      NoteNameTypes(member.value, members);
    } else if (name.ends_with("Expression") && member.value.As<std::string>() == nullptr) {
      members.WrongType(member.value, "String");
    }
  }
}

Parts::Parts(const JsonObject& json, Layer layer) : json_(json), layer_(layer) {
  if (layer != Layer::kTransaction) {
    const std::vector<std::string_view> expressions = Present(kExpressions, json);
    CheckMixture(expressions);
    CheckPlaceholders(expressions);
  }
  if (fault_.empty()) {
    ReadPlaceholders();
  }
}

void Parts::Fail(std::string_view message) {
  if (fault_.empty()) {
    fault_ = layer_ == Layer::kWrite ? fmt::format("1 validation error detected: {}", message)
                                     : std::string(message);
  }
}

std::optional<Reply> Parts::Refusal() const {
  return fault_.empty() ? std::nullopt : std::optional(ValidationReply(fault_));
}

void Parts::CheckMixture(const std::vector<std::string_view>& expressions) {
  if (expressions.empty()) {
    return;
  }
  std::vector<std::string_view> legacy = Present(kLegacy, json_);
  if (FindIn(json_, "KeyConditionExpression") == nullptr) {
    std::erase(legacy, "KeyConditions");  // which may stand beside a FilterExpression
  }
  if (!legacy.empty()) {
    Fail(
        fmt::format("Can not use both expression and non-expression parameters in the same "
                    "request: Non-expression parameters: {{{}}} Expression parameters: {{{}}}",
                    fmt::join(legacy, ", "), fmt::join(expressions, ", ")));
  }
}

// Transactions take placeholders without an expression, the others do not.
void Parts::CheckPlaceholders(const std::vector<std::string_view>& expressions) {
  const auto takes_values = [](std::string_view name) { return name != "ProjectionExpression"; };
  if (expressions.empty() && FindIn(json_, kNames) != nullptr) {
    Fail("ExpressionAttributeNames can only be specified when using expressions");
  }
  if (std::none_of(expressions.begin(), expressions.end(), takes_values) &&
      FindIn(json_, kValues) != nullptr) {
    Fail("ExpressionAttributeValues can only be specified when using expressions");
  }
}

void Parts::ReadPlaceholders() {
  std::map<std::string, std::string> names;
  if (const Json* json = FindIn(json_, kNames)) {
    for (const JsonMember& member : json->As<JsonObject>()->members) {
      names[member.name] = *member.value.As<std::string>();
    }
    if (names.empty()) {
      return Fail("ExpressionAttributeNames must not be empty");
    }
  }
  values::Map values;
  if (const Json* json = FindIn(json_, kValues)) {
    for (const JsonMember& member : json->As<JsonObject>()->members) {
      Result<values::Value> value = ValueFromJson(member.value, WordingOf(layer_));
      if (!value.ok()) {
        return Fail(
            IsOlder(layer_)
                ? fmt::format("ExpressionAttributeValues contains invalid value: {} for key {}",
                              value.error().message, member.name)
                : value.error().message);
      }
      values.Set(member.name, std::move(*value));
    }
    if (values.empty()) {
      return Fail("ExpressionAttributeValues must not be empty");
    }
  }
  bytes_ += values::SizeOf(values);
  substitutions_ = expression::Substitutions(std::move(names), std::move(values));
  if (const Status valid = substitutions_.Check(); !valid) {
    Fail(valid.error().message);
  }
}

template <typename T>
T Parts::Taken(Result<T>&& result) {
  if (!result.ok()) {
    Fail(result.error().message);
    return {};
  }
  return std::move(*result);
}

std::optional<expression::Condition> Parts::Condition(std::string_view parameter) {
  if (!fault_.empty()) {
    return {};
  }
  if (const Json* text = FindIn(json_, parameter)) {
    return Taken(expression::ParseCondition(parameter, *text->As<std::string>(), substitutions_));
  }
  return layer_ == Layer::kTransaction
             ? std::nullopt
             : Taken(
                   LegacyCondition(json_, BeforeExpressions(parameter, layer_), WordingOf(layer_)));
}

expression::Update Parts::Update() {
  if (!fault_.empty()) {
    return {};
  }
  if (const Json* text = FindIn(json_, "UpdateExpression")) {
    return Taken(expression::ParseUpdate(*text->As<std::string>(), substitutions_));
  }
  return Taken(LegacyUpdate(json_));
}

std::optional<std::vector<expression::Path>> Parts::Projection() {
  if (!fault_.empty()) {
    return {};
  }
  if (const Json* text = FindIn(json_, "ProjectionExpression")) {
    return Taken(expression::ParseProjection(*text->As<std::string>(), substitutions_));
  }
  return layer_ == Layer::kTransaction ? std::nullopt : Taken(LegacyProjection(json_));
}

void Parts::EndExpressions() {
  const Status used = substitutions_.CheckAllUsed();
  if (!used && !Present(kExpressions, json_).empty()) {
    Fail(used.error().message);
  }
}

values::Map Parts::Key(std::string_view parameter) {
  return Attributes(FindIn(json_, parameter));
}

std::vector<values::Map> Parts::Keys() {
  std::vector<values::Map> keys;
  if (const Json* list = FindIn(json_, "Keys")) {
    for (const Json& key : *list->As<JsonArray>()) {
      keys.push_back(Attributes(&key));
    }
  }
  return keys;
}

values::Map Parts::NewItem() {
  const std::size_t others = bytes_;
  values::Map item = Attributes(FindIn(json_, "Item"));
  if (bytes_ - others > values::kItemBytesMax && fault_.empty()) {
    fault_ = "Item size has exceeded the maximum allowed size";
  }
  return item;
}

values::Map Parts::Attributes(const Json* json) {
  if (json == nullptr || !fault_.empty()) {
    return {};
  }
  values::Map item = Taken(ItemFromJson(*json->As<JsonObject>(), WordingOf(layer_)));
  bytes_ += values::SizeOf(item);
  return item;
}

}  // namespace holdfast::dynamodb
