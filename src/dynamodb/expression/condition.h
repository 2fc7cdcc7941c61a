// Conditions: what ConditionExpression, FilterExpression and KeyConditionExpression say, as a tree
// that is evaluated on items.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "dynamodb/expression/path.h"
#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::expression {

// What a comparison looks at. An operand without a value (nothing at its path) makes every
// comparison false, but <> true.
struct Operand {
  struct SizeOf {
    Path path;
  };
  std::variant<Path, values::Value, SizeOf> what;
};

enum class Comparison { kEqual, kNotEqual, kLess, kAtMost, kGreater, kAtLeast };

struct Condition;

struct Compare {
  Comparison how = Comparison::kEqual;
  Operand left, right;
};
struct Between {
  Operand what, low, high;
};
struct In {
  Operand what;
  std::vector<Operand> choices;
};
struct Exists {
  Path path;
  bool wanted = true;  // false: attribute_not_exists
};
struct HasType {
  Operand what;
  values::Type type = values::Type::kString;
};
struct BeginsWith {
  Operand what, prefix;
};
struct Contains {
  Operand what, part;
};
struct Not {
  std::vector<Condition> inner;  // one
};
struct All {
  std::vector<Condition> inner;  // none: always true
};
struct Any {
  std::vector<Condition> inner;
};

struct Condition {
  std::variant<All, Any, Not, Compare, Between, In, Exists, HasType, BeginsWith, Contains> what;
};

// What size() says of a value. Nothing: a number, a boolean and null have no size.
std::optional<std::int64_t> LengthOf(const values::Value& value);

// An item that does not exist is an empty one.
bool Holds(const Condition& condition, const values::Map& item);

// The attributes of items that it looks at.
std::set<std::string> AttributesOf(const Condition& condition);

// Of a Query: one partition, and a range of its sort keys.
struct KeyRange {
  struct Bound {
    values::Value value;
    bool inclusive = true;
  };
  values::Value partition;
  std::optional<Bound> low, high;
  std::optional<values::Value> prefix;  // begins_with, instead of bounds
};
struct KeyNames {
  std::string partition;
  std::string sort;  // empty: there is none
};
// What a Query refuses whatever the table. ParseCondition has checked it for a
// KeyConditionExpression. Errors are kInvalidArgument as in substitutions.h.
Status CheckKeyCondition(const Condition& condition);
// As well for conditions that do not fit the keys. Types are not compared with the schema here.
Result<KeyRange> KeyRangeOf(const Condition& condition, const KeyNames& names);

}  // namespace holdfast::expression
