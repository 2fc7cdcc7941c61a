// Key conditions: which condition a Query may have, and the range of keys that it stands for.
#include <algorithm>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/base/overloaded.h"
#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/errors.h"
#include "dynamodb/expression/resolver.h"

namespace holdfast::expression {
namespace {

using values::Value;

constexpr const char* kNoOperator = "Invalid operator used in KeyConditionExpression: {}";

constexpr std::string_view kComparators[] = {"=", "<>", "<", "<=", ">", ">="};

// One of the conditions that AND joins.
struct KeyClause {
  const Condition* condition;
  std::string_view operation;
  bool for_keys = false;  // a Query can have it
  std::vector<const Path*> paths;
  bool has_size = false;

  KeyClause(const Condition& from, std::string_view name) : condition(&from), operation(name) {}

  void Take(const Operand& operand) {
    if (const auto* const path = std::get_if<Path>(&operand.what)) {
      paths.push_back(path);
    }
    has_size = has_size || std::holds_alternative<Operand::SizeOf>(operand.what);
  }
  template <typename... More>
  KeyClause With(const Operand& operand, const More&... more) && {
    Take(operand);
    (Take(more), ...);
    return std::move(*this);
  }
  // Of a path on the left and values on the right.
  KeyClause ForKeys(const Operand& left) && {
    for_keys = std::holds_alternative<Path>(left.what);
    return std::move(*this);
  }

  const std::string& attribute() const { return paths.front()->attribute; }
};

KeyClause ClauseOf(const Condition& from) {
  return std::visit(
      Overloaded{
          [&](const Compare& compare) {
            KeyClause clause = KeyClause(from, kComparators[static_cast<std::size_t>(compare.how)])
                                   .With(compare.left, compare.right);
            clause.for_keys = compare.how != Comparison::kNotEqual;
            return clause;
          },
          [&](const Between& between) {
            return KeyClause(from, "BETWEEN")
                .With(between.what, between.low, between.high)
                .ForKeys(between.what);
          },
          [&](const BeginsWith& begins_with) {
            return KeyClause(from, "begins_with")
                .With(begins_with.what, begins_with.prefix)
                .ForKeys(begins_with.what);
          },
          [&](const In& in) {
            KeyClause clause = KeyClause(from, "IN").With(in.what);
            std::for_each(in.choices.begin(), in.choices.end(),
                          [&](const Operand& choice) { clause.Take(choice); });
            return clause;
          },
          [&](const Exists& exists) {
            KeyClause clause(from, exists.wanted ? "attribute_exists" : "attribute_not_exists");
            clause.paths.push_back(&exists.path);
            return clause;
          },
          [&](const HasType& has_type) {
            return KeyClause(from, "attribute_type").With(has_type.what);
          },
          [&](const Contains& contains) {
            return KeyClause(from, "contains").With(contains.what, contains.part);
          },
          [&](const Any& /*any*/) { return KeyClause(from, "OR"); },
          [&](const Not& /*inverse*/) { return KeyClause(from, "NOT"); },
          [&](const All& /*all*/) { return KeyClause(from, "AND"); },
      },
      from.what);
}

void SplitClauses(const Condition& condition, std::vector<KeyClause>& clauses) {
  if (const auto* const all = std::get_if<All>(&condition.what)) {
    for (const Condition& inner : all->inner) {
      SplitClauses(inner, clauses);
    }
  } else {
    clauses.push_back(ClauseOf(condition));
  }
}

Status CheckClause(const KeyClause& clause) {
  if (std::holds_alternative<Any>(clause.condition->what) ||
      std::holds_alternative<Not>(clause.condition->what)) {
    return Wrong(fmt::format(kNoOperator, clause.operation));
  }
  if (clause.has_size) {
    return Wrong("KeyConditionExpressions cannot contain nested operations");
  }
  if (clause.paths.size() != 1) {
    return Wrong(fmt::format("Invalid condition in KeyConditionExpression: {}",
                             clause.paths.empty()
                                 ? "No attribute names used in a condition"
                                 : "Multiple attribute names used in one condition"));
  }
  if (!clause.paths.front()->steps.empty()) {
    return Wrong("KeyConditionExpressions cannot have conditions on nested attributes");
  }
  return {};
}

Result<std::vector<KeyClause>> ClausesOf(const Condition& condition) {
  std::vector<KeyClause> clauses;
  SplitClauses(condition, clauses);
  std::set<std::string_view> attributes;
  for (const KeyClause& clause : clauses) {
    if (const Status status = CheckClause(clause); !status) {
      return status.error();
    }
    if (!attributes.insert(clause.attribute()).second) {
      return Wrong("KeyConditionExpressions must only contain one condition per key");
    }
  }
  for (const KeyClause& clause : clauses) {
    if (!clause.for_keys) {
      return Wrong(fmt::format(kNoOperator, clause.operation));
    }
  }
  return clauses;
}

const Value& ValueOf(const Operand& operand) {
  return std::get<Value>(operand.what);
}

// With the attribute on the left.
std::pair<Comparison, const Value*> Turn(const Compare& compare) {
  if (std::holds_alternative<Path>(compare.left.what)) {
    return {compare.how, &ValueOf(compare.right)};
  }
  const Value* const value = &ValueOf(compare.left);
  switch (compare.how) {
    case Comparison::kLess:
      return {Comparison::kGreater, value};
    case Comparison::kAtMost:
      return {Comparison::kAtLeast, value};
    case Comparison::kGreater:
      return {Comparison::kLess, value};
    case Comparison::kAtLeast:
      return {Comparison::kAtMost, value};
    case Comparison::kEqual:
    case Comparison::kNotEqual:
      break;
  }
  return {compare.how, value};
}

void Bound(const KeyClause& clause, KeyRange& range) {
  if (const auto* const between = std::get_if<Between>(&clause.condition->what)) {
    range.low = {ValueOf(between->low), true};
    range.high = {ValueOf(between->high), true};
  } else if (const auto* const begins_with = std::get_if<BeginsWith>(&clause.condition->what)) {
    range.prefix = ValueOf(begins_with->prefix);
  } else {
    const auto [how, value] = Turn(std::get<Compare>(clause.condition->what));
    const bool inclusive = how != Comparison::kLess && how != Comparison::kGreater;
    if (how != Comparison::kLess && how != Comparison::kAtMost) {
      range.low = {*value, inclusive};
    }
    if (how != Comparison::kGreater && how != Comparison::kAtLeast) {
      range.high = {*value, inclusive};
    }
  }
}

Error Missed(const std::string& key) {
  return Wrong("Query condition missed key schema element: " + key);
}

}  // namespace

Status CheckKeyCondition(const Condition& condition) {
  const Result<std::vector<KeyClause>> clauses = ClausesOf(condition);
  return clauses ? Status() : clauses.error();
}

Result<KeyRange> KeyRangeOf(const Condition& condition, const KeyNames& names) {
  const Result<std::vector<KeyClause>> clauses = ClausesOf(condition);
  if (!clauses) {
    return clauses.error();
  }
  const std::size_t keys = names.sort.empty() ? 1 : 2;
  if (clauses->size() > keys) {
    return Wrong(
        fmt::format("The number of query conditions ({}) exceeds the number of key attributes "
                    "defined in the schema ({})",
                    clauses->size(), keys));
  }
  const auto partition =
      std::find_if(clauses->begin(), clauses->end(),
                   [&](const KeyClause& clause) { return clause.attribute() == names.partition; });
  if (partition == clauses->end()) {
    return Missed(names.partition);
  }
  const auto* const equal = std::get_if<Compare>(&partition->condition->what);
  if (equal == nullptr || equal->how != Comparison::kEqual) {
    return Wrong("Query key condition not supported");
  }
  KeyRange range;
  range.partition = *Turn(*equal).second;
  for (const KeyClause& clause : *clauses) {
    if (&clause == &*partition) {
      continue;
    }
    if (clause.attribute() != names.sort) {
      return Missed(names.sort);
    }
    Bound(clause, range);
  }
  return range;
}

}  // namespace holdfast::expression
