// The parsed form of ConditionExpression, FilterExpression and KeyConditionExpression: a tree that
// can be evaluated on an item.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "dynamodb/expression/path.h"
#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::expression {

// An operand of a comparison or function. If an item has no value at the path, every comparison is
// false, except for <>, which is true.
struct Operand {
  struct SizeOf {
    Path path;
  };
  std::variant<Path, values::Value, SizeOf> node;
};

enum class Comparison { kEqual, kNotEqual, kLess, kLessOrEqual, kGreater, kGreaterOrEqual };

struct Condition;

// The nodes of the tree, one for each operator or function.
struct Compare {
  Comparison op = Comparison::kEqual;
  Operand left, right;
};
struct Between {
  Operand subject, low, high;
};
struct In {
  Operand subject;
  std::vector<Operand> choices;
};
struct Exists {
  Path path;
  bool wanted = true;  // false for attribute_not_exists
};
struct HasType {
  Operand subject;
  values::Type type = values::Type::kString;
};
struct BeginsWith {
  Operand subject, prefix;
};
struct Contains {
  Operand subject, part;
};
struct Not {
  std::vector<Condition> children;  // exactly one
};
struct And {
  std::vector<Condition> children;  // An empty And is true.
};
struct Or {
  std::vector<Condition> children;
};

struct Condition {
  std::variant<And, Or, Not, Compare, Between, In, Exists, HasType, BeginsWith, Contains> node;
};

// Returns the result of size(), or nullopt for a number, boolean or null, which have no size.
std::optional<std::int64_t> LengthOf(const values::Value& value);

// Evaluates the condition. Pass an empty map for an item that does not exist.
bool Matches(const Condition& condition, const values::Map& item);

// Calls `visit` for each path that the condition reads.
void ForEachPath(const Condition& condition, const std::function<void(const Path&)>& visit);

// The keys that a Query selects: one partition, and a range of its sort keys.
struct KeyRange {
  struct Bound {
    values::Value value;
    bool inclusive = true;
  };
  std::vector<values::Value> partition;  // one value for each attribute of the partition key
  // The values of the sort key's first attributes. The members below apply to the next attribute.
  std::vector<values::Value> leading;
  std::optional<Bound> low, high;
  std::optional<values::Value> prefix;  // set by begins_with, instead of bounds
};
// The attributes of the key that is queried, in the order of the key schema.
struct KeyNames {
  std::vector<std::string_view> partition;
  std::vector<std::string_view> sort;  // empty if there is no sort key
  bool is_index = false;
};
// Rejects conditions that are invalid in a Query on any table. ParseCondition already calls it for
// a KeyConditionExpression. Errors are kInvalidArgument with DynamoDB's message.
Status CheckKeyCondition(const Condition& condition);
// Converts a key condition to a range. It performs the checks of CheckKeyCondition, and also fails
// if the attributes are not the given keys. The caller must check the types against the schema.
Result<KeyRange> ToKeyRange(const Condition& condition, const KeyNames& names);

}  // namespace holdfast::expression
