// Parses and validates the items, keys and expressions of a request.
#include "dynamodb/protocol/item_request_parser.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "dynamodb/expression/parse.h"
#include "dynamodb/protocol/legacy.h"
#include "dynamodb/protocol/operation.h"
#include "dynamodb/protocol/value_types.h"
#include "dynamodb/values/limits.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::string_view kNames = "ExpressionAttributeNames";
constexpr std::string_view kValues = "ExpressionAttributeValues";
// The order is that in which DynamoDB lists them in error messages.
constexpr std::array<std::string_view, 5> kExpressions = {
    "UpdateExpression", "ProjectionExpression", "ConditionExpression", "FilterExpression",
    "KeyConditionExpression"};
constexpr std::array<std::string_view, 7> kLegacy = {
    "AttributesToGet", "QueryFilter",         "ScanFilter",   "AttributeUpdates",
    "Expected",        "ConditionalOperator", "KeyConditions"};

// Returns null if the member is absent or null.
const Json* FindNonNull(const JsonObject& json, std::string_view name) {
  const Json* found = json.Find(name);
  return found == nullptr || found->As<std::nullptr_t>() != nullptr ? nullptr : found;
}

template <std::size_t kCount>
std::vector<std::string_view> PresentParameters(const std::array<std::string_view, kCount>& names,
                                                const JsonObject& json) {
  std::vector<std::string_view> present;
  std::copy_if(names.begin(), names.end(), std::back_inserter(present),
               [&json](std::string_view name) { return FindNonNull(json, name) != nullptr; });
  return present;
}

bool IsLegacy(std::string_view name) {
  return std::find(kLegacy.begin(), kLegacy.end(), name) != kLegacy.end();
}

void CheckNameTypes(const Json& names, const MemberReader& members) {
  const auto* object = names.As<JsonObject>();
  if (object == nullptr) {
    return members.ReportWrongType(names, "Map");
  }
  for (const JsonMember& member : object->members) {
    if (member.value.As<std::string>() == nullptr) {
      members.ReportWrongType(member.value, "String");
    }
  }
}

void CheckKeysTypes(const Json& keys, const MemberReader& members) {
  const auto* list = keys.As<JsonArray>();
  if (list == nullptr) {
    return members.ReportWrongType(keys, "List");
  }
  for (const Json& key : *list) {
    CheckItemTypes(key, members);
  }
}

bool UsesOlderMessages(OperationKind kind) {
  return kind == OperationKind::kBulk || kind == OperationKind::kTransaction;
}

MessageStyle MessageStyleOf(OperationKind kind) {
  return UsesOlderMessages(kind) ? MessageStyle::kOlder : MessageStyle::kCurrent;
}

// Returns the legacy parameter that corresponds to an expression parameter.
std::string_view LegacyParameterFor(std::string_view parameter, OperationKind kind) {
  if (parameter == "ConditionExpression") {
    return "Expected";
  }
  if (parameter == "KeyConditionExpression") {
    return "KeyConditions";
  }
  return kind == OperationKind::kBulk ? "ScanFilter" : "QueryFilter";
}

// Checks the JSON types in a legacy parameter, which maps attribute names to structures.
void CheckLegacyTypes(std::string_view name, const MemberReader& members) {
  const std::optional<MemberReader> map = members.Object(name);
  if (!map.has_value()) {
    return;
  }
  map->ForEachObject([&members](const MemberReader& one) {
    one.String("ComparisonOperator");
    one.String("Action");
    one.Bool("Exists");
    if (const Json* value = FindNonNull(one.json(), "Value")) {
      CheckValueTypes(*value, members);
    }
    if (const Json* values = FindNonNull(one.json(), "AttributeValueList")) {
      CheckValueListTypes(*values, members);
    }
  });
}

}  // namespace

std::string ReadTableName(const MemberReader& members) {
  members.Require({"TableName"});
  std::optional<std::string> name = members.String("TableName");
  if (!name.has_value()) {
    return {};
  }
  if (std::optional<std::string> table = TableNameFromArn(*name)) {
    return *std::move(table);
  }
  const std::size_t length = CharacterCount(*name);
  if (length < kNameMin || length > kNameMax) {
    members.constraints().Length(*name, members.PathTo("TableName"), length,
                                 length == 0 ? 1 : kNameMin, kNameMax);
  } else {
    members.constraints().Name(*name, members.PathTo("TableName"));
  }
  return *std::move(name);
}

CapacityDetail ReadCapacityDetail(const MemberReader& members) {
  const auto text = members.Enum("ReturnConsumedCapacity", {"INDEXES", "TOTAL", "NONE"});
  return text == "INDEXES" ? CapacityDetail::kIndexes
         : text == "TOTAL" ? CapacityDetail::kTotal
                           : CapacityDetail::kNone;
}

bool WantsCollectionMetrics(const MemberReader& members) {
  return members.Enum("ReturnItemCollectionMetrics", {"SIZE", "NONE"}) == "SIZE";
}

bool WantsItemOnFailure(const MemberReader& members) {
  return members.Enum("ReturnValuesOnConditionCheckFailure", {"ALL_OLD", "NONE"}) == "ALL_OLD";
}

void CheckConditionalOperator(const MemberReader& members) {
  members.Enum("ConditionalOperator", {"OR", "AND"});
}

void CheckItemParameterTypes(const MemberReader& members) {
  for (const JsonMember& member : members.json().members) {
    const std::string_view name = member.name;
    if (member.value.As<std::nullptr_t>() != nullptr) {
      continue;
    }
    if (name == "Item" || name == "Key" || name == "ExclusiveStartKey" || name == kValues) {
      CheckItemTypes(member.value, members);
    } else if (name == "AttributesToGet") {
      members.Strings(name);
    } else if (name != "ConditionalOperator" && IsLegacy(name)) {
      CheckLegacyTypes(name, members);
    } else if (name == "Keys") {
      CheckKeysTypes(member.value, members);
    } else if (name == kNames) {
      CheckNameTypes(member.value, members);
    } else if (name.ends_with("Expression") && member.value.As<std::string>() == nullptr) {
      members.ReportWrongType(member.value, "String");
    }
  }
}

ItemRequestParser::ItemRequestParser(const JsonObject& json, OperationKind kind)
    : json_(json), kind_(kind) {
  if (kind != OperationKind::kTransaction) {
    const std::vector<std::string_view> expressions = PresentParameters(kExpressions, json);
    CheckLegacyNotMixed(expressions);
    CheckPlaceholders(expressions);
  }
  if (error_.empty()) {
    ReadPlaceholders();
  }
}

void ItemRequestParser::Fail(std::string_view message) {
  if (error_.empty()) {
    const bool has_prefix =
        kind_ == OperationKind::kWrite && message != kItemTooLarge && message != kUpdateTooLarge;
    error_ =
        has_prefix ? fmt::format("1 validation error detected: {}", message) : std::string(message);
  }
}

std::optional<ApiResponse> ItemRequestParser::Rejection() const {
  return error_.empty() ? std::nullopt : std::optional(ValidationResponse(error_));
}

void ItemRequestParser::CheckLegacyNotMixed(const std::vector<std::string_view>& expressions) {
  if (expressions.empty()) {
    return;
  }
  std::vector<std::string_view> legacy = PresentParameters(kLegacy, json_);
  if (FindNonNull(json_, "KeyConditionExpression") == nullptr) {
    std::erase(legacy, "KeyConditions");  // KeyConditions may be combined with a FilterExpression.
  }
  if (!legacy.empty()) {
    Fail(
        fmt::format("Can not use both expression and non-expression parameters in the same "
                    "request: Non-expression parameters: {{{}}} Expression parameters: {{{}}}",
                    fmt::join(legacy, ", "), fmt::join(expressions, ", ")));
  }
}

// Rejects placeholders in a request without expressions. Transactions skip this check.
void ItemRequestParser::CheckPlaceholders(const std::vector<std::string_view>& expressions) {
  const auto takes_values = [](std::string_view name) { return name != "ProjectionExpression"; };
  if (expressions.empty() && FindNonNull(json_, kNames) != nullptr) {
    Fail("ExpressionAttributeNames can only be specified when using expressions");
  }
  if (std::none_of(expressions.begin(), expressions.end(), takes_values) &&
      FindNonNull(json_, kValues) != nullptr) {
    Fail("ExpressionAttributeValues can only be specified when using expressions");
  }
}

void ItemRequestParser::ReadPlaceholders() {
  std::map<std::string, std::string> names;
  if (const Json* json = FindNonNull(json_, kNames)) {
    std::size_t bytes = 0;
    for (const JsonMember& member : json->As<JsonObject>()->members) {
      const std::string& name = *member.value.As<std::string>();
      bytes += member.name.size() + name.size();
      if (bytes > kSubstitutionBytesMax) {
        return Fail("ExpressionAttributeNames exceeds max size");
      }
      names[member.name] = name;
    }
    if (names.empty()) {
      return Fail("ExpressionAttributeNames must not be empty");
    }
  }
  values::Map values;
  if (const Json* json = FindNonNull(json_, kValues)) {
    values = ValueOrFail(PlaceholderValuesFromJson(*json->As<JsonObject>(), MessageStyleOf(kind_)));
    if (values.empty()) {
      return Fail("ExpressionAttributeValues must not be empty");  // An earlier error is kept.
    }
  }
  bytes_ += values::SizeOf(values);
  substitutions_ = expression::Substitutions(std::move(names), std::move(values));
  if (const Status valid = substitutions_.Check(); !valid) {
    const std::string& message = valid.error().message;
    Fail(kind_ == OperationKind::kTransaction && message.starts_with(values::kNameTooLarge)
             ? fmt::format("{} contains invalid value: {}", kNames, message)
             : message);
  }
}

template <typename T>
T ItemRequestParser::ValueOrFail(Result<T>&& result) {
  if (!result.ok()) {
    Fail(result.error().message);
    return {};
  }
  return std::move(*result);
}

std::optional<expression::Condition> ItemRequestParser::ParseCondition(std::string_view parameter) {
  if (!error_.empty()) {
    return {};
  }
  if (const Json* text = FindNonNull(json_, parameter)) {
    return ValueOrFail(
        expression::ParseCondition(parameter, *text->As<std::string>(), substitutions_));
  }
  return kind_ == OperationKind::kTransaction
             ? std::nullopt
             : ValueOrFail(LegacyCondition(json_, LegacyParameterFor(parameter, kind_),
                                           MessageStyleOf(kind_)));
}

expression::Update ItemRequestParser::ParseUpdate() {
  if (!error_.empty()) {
    return {};
  }
  if (const Json* text = FindNonNull(json_, "UpdateExpression")) {
    return ValueOrFail(expression::ParseUpdate(*text->As<std::string>(), substitutions_));
  }
  return ValueOrFail(LegacyUpdate(json_));
}

std::optional<std::vector<expression::Path>> ItemRequestParser::ParseProjection() {
  if (!error_.empty()) {
    return {};
  }
  if (const Json* text = FindNonNull(json_, "ProjectionExpression")) {
    return ValueOrFail(expression::ParseProjection(*text->As<std::string>(), substitutions_));
  }
  return kind_ == OperationKind::kTransaction ? std::nullopt : ValueOrFail(LegacyProjection(json_));
}

void ItemRequestParser::CheckAllPlaceholdersUsed() {
  const Status used = substitutions_.CheckAllUsed();
  if (!used && !PresentParameters(kExpressions, json_).empty()) {
    Fail(used.error().message);
  }
}

values::Map ItemRequestParser::ParseKey(std::string_view parameter) {
  return ParseKeyAttributes(FindNonNull(json_, parameter));
}

std::vector<values::Map> ItemRequestParser::ParseKeys() {
  std::vector<values::Map> keys;
  if (const Json* list = FindNonNull(json_, "Keys")) {
    for (const Json& key : *list->As<JsonArray>()) {
      keys.push_back(ParseKeyAttributes(&key));
    }
  }
  return keys;
}

values::Map ItemRequestParser::ParseItem() {
  const Json* json = FindNonNull(json_, "Item");
  if (json == nullptr || !error_.empty()) {
    return {};
  }
  values::Map item = ValueOrFail(
      ItemFromJson(*json->As<JsonObject>(), MessageStyleOf(kind_), values::kItemBytesMax));
  bytes_ += values::SizeOf(item);
  return item;
}

values::Map ItemRequestParser::ParseKeyAttributes(const Json* json) {
  if (json == nullptr || !error_.empty()) {
    return {};
  }
  values::Map key = ValueOrFail(KeyFromJson(*json->As<JsonObject>(), MessageStyleOf(kind_)));
  bytes_ += values::SizeOf(key);
  return key;
}

}  // namespace holdfast::dynamodb
