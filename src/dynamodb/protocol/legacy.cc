// Converts DynamoDB's legacy parameters to conditions, updates and projections.
#include "dynamodb/protocol/legacy.h"

#include <algorithm>
#include <array>
#include <compare>
#include <map>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/values/limits.h"
#include "dynamodb/values/value.h"

namespace holdfast::dynamodb {
namespace {

using expression::Comparison;
using expression::Condition;
using expression::Path;
using values::Type;
using values::Value;
using Values = std::vector<Value>;

Error LegacyError(std::string message) {
  return InvalidArgument({}, {}, std::move(message));
}
template <typename... Args>
Error InvalidLegacyParameter(fmt::format_string<Args...> format, Args&&... args) {
  return LegacyError("One or more parameter values were invalid: " +
                     fmt::format(format, std::forward<Args>(args)...));
}

Status CheckAttributeName(std::string_view name) {
  if (name.empty()) {
    return InvalidLegacyParameter("An attribute name has 1 to {} bytes", values::kNameBytesMax);
  }
  return name.size() > values::kNameBytesMax
             ? Status(LegacyError(std::string(values::kNameTooLarge)))
             : Status();
}

// ---- JSON.

// Returns null if the member is absent, null or of another type.
template <typename T>
const T* FindMember(const JsonObject& object, std::string_view name) {
  const Json* const json = object.Find(name);
  return json == nullptr ? nullptr : json->As<T>();
}

// The entries of a legacy parameter, keyed by attribute name.
using Entries = std::map<std::string_view, const JsonObject*>;

Result<Entries> ReadEntries(const JsonObject& request, std::string_view parameter) {
  Entries entries;
  if (const auto* const object = FindMember<JsonObject>(request, parameter)) {
    for (const JsonMember& member : object->members) {
      if (const Status status = CheckAttributeName(member.name); !status) {
        return status.error();
      }
      if (const auto* const entry = member.value.As<JsonObject>()) {
        entries[member.name] = entry;
      }
    }
  }
  return entries;
}

Result<Values> ReadValues(const JsonArray& list, MessageStyle style) {
  Values values;
  values.reserve(list.size());
  for (const Json& json : list) {
    Result<Value> value = ValueFromJson(json, style);
    if (!value) {
      return value.error();
    }
    values.push_back(std::move(*value));
  }
  return values;
}

// ---- Comparison operators.

bool HasOrder(Type type) {
  return type == Type::kString || type == Type::kNumber || type == Type::kBinary;
}
bool HasBytes(Type type) {
  return type == Type::kString || type == Type::kBinary;
}
bool IsScalar(Type type) {
  return HasOrder(type) || type == Type::kBool || type == Type::kNull;
}
bool IsAny(Type /*type*/) {
  return true;
}

template <Comparison kOp>
Condition Compare(Path path, Values& values) {
  return {expression::Compare{kOp, {std::move(path)}, {std::move(values[0])}}};
}
template <bool wanted>
Condition Exists(Path path, Values& /*values*/) {
  return {expression::Exists{std::move(path), wanted}};
}
Condition BeginsWith(Path path, Values& values) {
  return {expression::BeginsWith{{std::move(path)}, {std::move(values[0])}}};
}
Condition Contains(Path path, Values& values) {
  return {expression::Contains{{std::move(path)}, {std::move(values[0])}}};
}
// Like CONTAINS, this is false if the attribute is missing.
Condition NotContains(Path path, Values& values) {
  Condition exists = Exists<true>(path, values);
  return {
      expression::And{{std::move(exists), {expression::Not{{Contains(std::move(path), values)}}}}}};
}
Condition In(Path path, Values& values) {
  expression::In in{{std::move(path)}, {}};
  for (Value& value : values) {
    in.choices.push_back({std::move(value)});
  }
  return {std::move(in)};
}
Condition Between(Path path, Values& values) {
  return {expression::Between{{std::move(path)}, {std::move(values[0])}, {std::move(values[1])}}};
}

struct Operator {
  std::string_view name;
  std::size_t values_min;
  std::size_t values_max;
  bool (*accepts_type)(Type);
  bool for_keys;
  Condition (*make)(Path, Values&);
};
constexpr std::size_t kMany = ~std::size_t{0};
constexpr std::array kOperators = {
    Operator{"EQ", 1, 1, IsAny, true, Compare<Comparison::kEqual>},
    Operator{"NE", 1, 1, IsAny, false, Compare<Comparison::kNotEqual>},
    Operator{"LT", 1, 1, HasOrder, true, Compare<Comparison::kLess>},
    Operator{"LE", 1, 1, HasOrder, true, Compare<Comparison::kLessOrEqual>},
    Operator{"GT", 1, 1, HasOrder, true, Compare<Comparison::kGreater>},
    Operator{"GE", 1, 1, HasOrder, true, Compare<Comparison::kGreaterOrEqual>},
    Operator{"BEGINS_WITH", 1, 1, HasBytes, true, BeginsWith},
    Operator{"BETWEEN", 2, 2, HasOrder, true, Between},
    Operator{"IN", 1, kMany, HasOrder, false, In},
    Operator{"CONTAINS", 1, 1, IsScalar, false, Contains},
    Operator{"NOT_CONTAINS", 1, 1, IsScalar, false, NotContains},
    Operator{"NULL", 0, 0, IsAny, false, Exists<false>},
    Operator{"NOT_NULL", 0, 0, IsAny, false, Exists<true>},
};

Status CheckValues(const Operator& op, const Values& values) {
  if (values.size() < op.values_min || values.size() > op.values_max) {
    return InvalidLegacyParameter("Invalid number of argument(s) for the {} ComparisonOperator",
                                  op.name);
  }
  if (values.empty()) {
    return {};
  }
  const Type type = values.front().type();
  if (!op.accepts_type(type)) {
    return InvalidLegacyParameter("ComparisonOperator {} is not valid for {} AttributeValue type",
                                  op.name, values::TypeName(type));
  }
  if (std::any_of(values.begin(), values.end(),
                  [type](const Value& value) { return value.type() != type; })) {
    return InvalidLegacyParameter("AttributeValues inside AttributeValueList must be of same type");
  }
  if (op.make == Between && std::is_gt(*values::Compare(values[0], values[1]))) {
    return InvalidLegacyParameter(
        "The BETWEEN condition was provided a range where the lower bound is greater than the "
        "upper bound");
  }
  return {};
}

Result<Condition> MakeComparison(std::string_view attribute, std::string_view name, Values values,
                                 bool for_keys) {
  const auto* const op = std::find_if(kOperators.begin(), kOperators.end(),
                                      [name](const Operator& one) { return one.name == name; });
  if (op == kOperators.end()) {
    return InvalidLegacyParameter("Invalid comparison operator");
  }
  if (const Status status = CheckValues(*op, values); !status) {
    return status.error();
  }
  if (for_keys && !op->for_keys) {
    return InvalidLegacyParameter("Attempted conditional constraint is not an indexable operation");
  }
  return op->make({std::string(attribute), {}}, values);
}

// ---- Entries.

std::string_view ReadOperatorName(const JsonObject& entry) {
  const auto* const name = FindMember<std::string>(entry, "ComparisonOperator");
  return name == nullptr ? std::string_view() : std::string_view(*name);
}

// Converts one entry of KeyConditions, QueryFilter or ScanFilter.
Result<Condition> ReadFilter(std::string_view attribute, const JsonObject& entry,
                             MessageStyle style, bool for_keys) {
  const auto* const list = FindMember<JsonArray>(entry, "AttributeValueList");
  Result<Values> values = list == nullptr ? Values() : ReadValues(*list, style);
  if (!values) {
    return values.error();
  }
  return MakeComparison(attribute, ReadOperatorName(entry), std::move(*values), for_keys);
}

Status CheckExpected(std::string_view attribute, const JsonObject& entry) {
  const bool has_value = FindMember<JsonObject>(entry, "Value") != nullptr;
  const bool has_list = FindMember<JsonArray>(entry, "AttributeValueList") != nullptr;
  const bool* const exists = FindMember<bool>(entry, "Exists");
  const auto* const op = FindMember<std::string>(entry, "ComparisonOperator");
  if (has_value && has_list) {
    return InvalidLegacyParameter(
        "Value and AttributeValueList cannot be used together for Attribute: {}", attribute);
  }
  if (op != nullptr) {
    if (exists != nullptr) {
      return InvalidLegacyParameter(
          "Exists and ComparisonOperator cannot be used together for Attribute: {}", attribute);
    }
    if (!has_value && !has_list && *op != "NULL" && *op != "NOT_NULL") {
      return InvalidLegacyParameter(
          "Value or AttributeValueList must be used with ComparisonOperator: {} for Attribute: {}",
          *op, attribute);
    }
    return {};
  }
  if (has_list) {
    return InvalidLegacyParameter(
        "AttributeValueList can only be used with a ComparisonOperator for Attribute: {}",
        attribute);
  }
  if (exists != nullptr && !*exists) {
    return has_value
               ? Status(InvalidLegacyParameter(
                     "Value cannot be used when Exists is false for Attribute: {}", attribute))
               : Status();
  }
  return has_value ? Status()
                   : Status(InvalidLegacyParameter(
                         "Value must be provided when Exists is {} for Attribute: {}",
                         exists == nullptr ? "null" : "true", attribute));
}

Result<Condition> ReadExpected(std::string_view attribute, const JsonObject& entry,
                               MessageStyle style) {
  if (const Status status = CheckExpected(attribute, entry); !status) {
    return status.error();
  }
  const std::string_view op = ReadOperatorName(entry);
  if (FindMember<JsonObject>(entry, "Value") != nullptr) {
    Result<Values> values = ReadValues({*entry.Find("Value")}, style);
    return values ? MakeComparison(attribute, op.empty() ? "EQ" : op, std::move(*values), false)
                  : values.error();
  }
  return op.empty() ? Condition{expression::Exists{{std::string(attribute), {}}, false}}
                    : ReadFilter(attribute, entry, style, false);
}

Status CheckOperatorOfEntries(const JsonObject& request, std::size_t entries) {
  if (FindMember<std::string>(request, "ConditionalOperator") == nullptr || entries > 1) {
    return {};
  }
  return LegacyError(entries == 0
                         ? "ConditionalOperator cannot be used without Filter or Expected"
                         : "ConditionalOperator can only be used when Filter or Expected has "
                           "two or more elements");
}

// `room` is the size that the remaining values to store may have.
Status AddUpdate(std::string_view attribute, const JsonObject& entry, MessageStyle style,
                 std::size_t& room, expression::Update& update) {
  const auto* const text = FindMember<std::string>(entry, "Action");
  const std::string_view action = text == nullptr ? "PUT" : std::string_view(*text);
  if (action != "PUT" && action != "ADD" && action != "DELETE") {
    return LegacyError(
        fmt::format("Value '{}' at 'attributeUpdates.{}.member.action' failed to satisfy "
                    "constraint: Member must satisfy enum value set: [ADD, DELETE, PUT]",
                    action, attribute));
  }
  Path path{std::string(attribute), {}};
  const Json* const json = entry.Find("Value");
  if (json == nullptr || json->As<JsonObject>() == nullptr) {
    if (action != "DELETE") {
      return InvalidLegacyParameter(
          "Only DELETE action is allowed when no attribute value is specified");
    }
    update.remove.push_back(std::move(path));
    return {};
  }
  const bool stores = action != "DELETE";
  Result<Value> value = ValueFromJson(*json, style, stores ? room : kNoSizeLimit);
  if (!value) {
    return value.error().message == kItemTooLarge ? LegacyError(std::string(kUpdateTooLarge))
                                                  : value.error();
  }
  room -= stores ? values::SizeOf(*value) : 0;
  const Type type = value->type();
  const bool is_set =
      type == Type::kStringSet || type == Type::kNumberSet || type == Type::kBinarySet;
  if (action == "PUT") {
    update.set.push_back({std::move(path), {std::move(*value)}});
  } else if (action == "ADD") {
    if (!is_set && type != Type::kNumber && type != Type::kList) {
      return InvalidLegacyParameter("ADD action is not supported for the type {}",
                                    values::TypeName(type));
    }
    update.add.push_back({std::move(path), std::move(*value)});
  } else {
    if (!is_set) {
      return InvalidLegacyParameter("DELETE action with value is not supported for the type {}",
                                    values::TypeName(type));
    }
    update.erase.push_back({std::move(path), std::move(*value)});
  }
  return {};
}

}  // namespace

Result<std::optional<Condition>> LegacyCondition(const JsonObject& request,
                                                 std::string_view parameter, MessageStyle style) {
  const bool for_keys = parameter == "KeyConditions";
  const Result<Entries> entries = ReadEntries(request, parameter);
  if (!entries) {
    return entries.error();
  }
  if (const Status status = CheckOperatorOfEntries(request, entries->size());
      !status && !for_keys) {
    return status.error();
  }
  std::vector<Condition> parts;
  for (const auto& [attribute, entry] : *entries) {
    Result<Condition> part = parameter == "Expected"
                                 ? ReadExpected(attribute, *entry, style)
                                 : ReadFilter(attribute, *entry, style, for_keys);
    if (!part) {
      return part.error();
    }
    parts.push_back(std::move(*part));
  }
  std::optional<Condition> condition;
  if (!parts.empty()) {
    const auto* const joined = FindMember<std::string>(request, "ConditionalOperator");
    if (joined != nullptr && *joined == "OR" && !for_keys) {
      condition = Condition{expression::Or{std::move(parts)}};
    } else {
      condition = Condition{expression::And{std::move(parts)}};
    }
  }
  return condition;
}

Result<expression::Update> LegacyUpdate(const JsonObject& request, MessageStyle style) {
  const Result<Entries> entries = ReadEntries(request, "AttributeUpdates");
  if (!entries) {
    return entries.error();
  }
  expression::Update update;
  update.legacy = true;
  std::size_t room = values::kItemBytesMax;
  for (const auto& [attribute, entry] : *entries) {
    if (const Status status = AddUpdate(attribute, *entry, style, room, update); !status) {
      return status.error();
    }
  }
  return update;
}

Result<std::optional<std::vector<Path>>> LegacyProjection(const JsonObject& request) {
  const auto* const names = FindMember<JsonArray>(request, "AttributesToGet");
  if (names == nullptr) {
    return std::optional<std::vector<Path>>();
  }
  if (names->empty()) {
    return LegacyError(
        "1 validation error detected: Value '[]' at 'attributesToGet' failed to satisfy "
        "constraint: Member must have length greater than or equal to 1");
  }
  std::vector<Path> paths;
  std::set<std::string_view> seen;
  for (const Json& json : *names) {
    const auto* const name = json.As<std::string>();
    if (name == nullptr) {
      continue;
    }
    if (const Status status = CheckAttributeName(*name); !status) {
      return status.error();
    }
    if (!seen.insert(*name).second) {
      return InvalidLegacyParameter("Duplicate value in attribute name: {}", *name);
    }
    paths.push_back({*name, {}});
  }
  return std::optional(std::move(paths));
}

}  // namespace holdfast::dynamodb
