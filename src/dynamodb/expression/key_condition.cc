// Validates the key condition of a Query and converts it to a range of keys.
#include <algorithm>
#include <set>
#include <span>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/overloaded.h"
#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/errors.h"
#include "dynamodb/expression/resolver.h"

namespace holdfast::expression {
namespace {

using values::Value;

constexpr const char* kNoOperator = "Invalid operator used in KeyConditionExpression: {}";
constexpr const char* kNotSupported = "Query key condition not supported";

constexpr std::string_view kComparators[] = {"=", "<>", "<", "<=", ">", ">="};

// One of the conditions that AND joins.
struct KeyClause {
  const Condition* condition;
  std::string_view operation;
  bool allowed_in_query = false;  // A Query may use this operator.
  std::vector<const Path*> paths;
  bool has_size = false;

  KeyClause(const Condition& from, std::string_view name) : condition(&from), operation(name) {}

  void AddOperand(const Operand& operand) {
    if (const auto* const path = std::get_if<Path>(&operand.node)) {
      paths.push_back(path);
    }
    has_size = has_size || std::holds_alternative<Operand::SizeOf>(operand.node);
  }
  template <typename... More>
  KeyClause With(const Operand& operand, const More&... more) && {
    AddOperand(operand);
    (AddOperand(more), ...);
    return std::move(*this);
  }
  // Allows the clause in a Query if its first operand is a path.
  KeyClause AllowIfPath(const Operand& left) && {
    allowed_in_query = std::holds_alternative<Path>(left.node);
    return std::move(*this);
  }

  const std::string& attribute() const { return paths.front()->attribute; }
};

KeyClause ToClause(const Condition& from) {
  return std::visit(
      Overloaded{
          [&](const Compare& compare) {
            KeyClause clause = KeyClause(from, kComparators[static_cast<std::size_t>(compare.op)])
                                   .With(compare.left, compare.right);
            clause.allowed_in_query = compare.op != Comparison::kNotEqual;
            return clause;
          },
          [&](const Between& between) {
            return KeyClause(from, "BETWEEN")
                .With(between.subject, between.low, between.high)
                .AllowIfPath(between.subject);
          },
          [&](const BeginsWith& begins_with) {
            return KeyClause(from, "begins_with")
                .With(begins_with.subject, begins_with.prefix)
                .AllowIfPath(begins_with.subject);
          },
          [&](const In& in) {
            KeyClause clause = KeyClause(from, "IN").With(in.subject);
            std::for_each(in.choices.begin(), in.choices.end(),
                          [&](const Operand& choice) { clause.AddOperand(choice); });
            return clause;
          },
          [&](const Exists& exists) {
            KeyClause clause(from, exists.wanted ? "attribute_exists" : "attribute_not_exists");
            clause.paths.push_back(&exists.path);
            return clause;
          },
          [&](const HasType& has_type) {
            return KeyClause(from, "attribute_type").With(has_type.subject);
          },
          [&](const Contains& contains) {
            return KeyClause(from, "contains").With(contains.subject, contains.part);
          },
          [&](const Or& /*any*/) { return KeyClause(from, "OR"); },
          [&](const Not& /*inverse*/) { return KeyClause(from, "NOT"); },
          [&](const And& /*all*/) { return KeyClause(from, "AND"); },
      },
      from.node);
}

void SplitClauses(const Condition& condition, std::vector<KeyClause>& clauses) {
  if (const auto* const all = std::get_if<And>(&condition.node)) {
    for (const Condition& child : all->children) {
      SplitClauses(child, clauses);
    }
  } else {
    clauses.push_back(ToClause(condition));
  }
}

Status CheckClause(const KeyClause& clause) {
  if (std::holds_alternative<Or>(clause.condition->node) ||
      std::holds_alternative<Not>(clause.condition->node)) {
    return ValidationError(fmt::format(kNoOperator, clause.operation));
  }
  if (clause.has_size) {
    return ValidationError("KeyConditionExpressions cannot contain nested operations");
  }
  if (clause.paths.size() != 1) {
    return ValidationError(fmt::format("Invalid condition in KeyConditionExpression: {}",
                                       clause.paths.empty()
                                           ? "No attribute names used in a condition"
                                           : "Multiple attribute names used in one condition"));
  }
  if (!clause.paths.front()->steps.empty()) {
    return ValidationError("KeyConditionExpressions cannot have conditions on nested attributes");
  }
  return {};
}

Result<std::vector<KeyClause>> CollectClauses(const Condition& condition) {
  std::vector<KeyClause> clauses;
  SplitClauses(condition, clauses);
  std::set<std::string_view> attributes;
  for (const KeyClause& clause : clauses) {
    if (const Status status = CheckClause(clause); !status) {
      return status.error();
    }
    if (!attributes.insert(clause.attribute()).second) {
      return ValidationError("KeyConditionExpressions must only contain one condition per key");
    }
  }
  for (const KeyClause& clause : clauses) {
    if (!clause.allowed_in_query) {
      return ValidationError(fmt::format(kNoOperator, clause.operation));
    }
  }
  return clauses;
}

const Value& ValueOf(const Operand& operand) {
  return std::get<Value>(operand.node);
}

// Returns the operator and the literal, mirrored if necessary so that the attribute is on the left.
std::pair<Comparison, const Value*> WithAttributeOnLeft(const Compare& compare) {
  if (std::holds_alternative<Path>(compare.left.node)) {
    return {compare.op, &ValueOf(compare.right)};
  }
  const Value* const value = &ValueOf(compare.left);
  switch (compare.op) {
    case Comparison::kLess:
      return {Comparison::kGreater, value};
    case Comparison::kLessOrEqual:
      return {Comparison::kGreaterOrEqual, value};
    case Comparison::kGreater:
      return {Comparison::kLess, value};
    case Comparison::kGreaterOrEqual:
      return {Comparison::kLessOrEqual, value};
    case Comparison::kEqual:
    case Comparison::kNotEqual:
      break;
  }
  return {compare.op, value};
}

void ApplySortKeyClause(const KeyClause& clause, KeyRange& range) {
  if (const auto* const between = std::get_if<Between>(&clause.condition->node)) {
    range.low = {ValueOf(between->low), true};
    range.high = {ValueOf(between->high), true};
  } else if (const auto* const begins_with = std::get_if<BeginsWith>(&clause.condition->node)) {
    range.prefix = ValueOf(begins_with->prefix);
  } else {
    const auto [op, value] = WithAttributeOnLeft(std::get<Compare>(clause.condition->node));
    const bool inclusive = op != Comparison::kLess && op != Comparison::kGreater;
    if (op != Comparison::kLess && op != Comparison::kLessOrEqual) {
      range.low = {*value, inclusive};
    }
    if (op != Comparison::kGreater && op != Comparison::kGreaterOrEqual) {
      range.high = {*value, inclusive};
    }
  }
}

Error MissingKeyError(std::string_view key) {
  return ValidationError(fmt::format("Query condition missed key schema element: {}", key));
}

// Returns null if no clause names the attribute.
const KeyClause* FindClause(const std::vector<KeyClause>& clauses, std::string_view attribute) {
  const auto found = std::find_if(clauses.begin(), clauses.end(), [&](const KeyClause& clause) {
    return clause.attribute() == attribute;
  });
  return found == clauses.end() ? nullptr : &*found;
}

// Appends the value that each of the attributes must equal. Returns the attributes without an
// equality condition.
std::vector<std::string_view> CollectEqualities(const std::vector<KeyClause>& clauses,
                                                std::span<const std::string_view> attributes,
                                                std::vector<Value>& values) {
  std::vector<std::string_view> missing;
  for (const std::string_view attribute : attributes) {
    const KeyClause* clause = FindClause(clauses, attribute);
    const auto* equal =
        clause == nullptr ? nullptr : std::get_if<Compare>(&clause->condition->node);
    if (equal != nullptr && equal->op == Comparison::kEqual) {
      values.push_back(*WithAttributeOnLeft(*equal).second);
    } else {
      missing.push_back(attribute);
    }
  }
  return missing;
}

Status CheckClauseCount(std::size_t clauses, const KeyNames& names) {
  const std::size_t keys = names.partition.size() + names.sort.size();
  if (clauses <= keys) {
    return {};
  }
  if (names.is_index && clauses == 2) {
    return ValidationError(kNotSupported);
  }
  return ValidationError(
      fmt::format("The number of query conditions ({}) exceeds the number of key attributes "
                  "defined in the schema ({})",
                  clauses, keys));
}

Status SelectPartition(const std::vector<KeyClause>& clauses, const KeyNames& names,
                       KeyRange& range) {
  const std::vector<std::string_view> missing =
      CollectEqualities(clauses, names.partition, range.partition);
  if (missing.empty()) {
    return {};
  }
  if (names.partition.size() > 1 || names.sort.size() > 1) {
    return ValidationError(
        fmt::format("HASH key attributes {} must have equality conditions specified in the query",
                    fmt::join(missing, ", ")));
  }
  return FindClause(clauses, missing.front()) == nullptr ? MissingKeyError(missing.front())
                                                         : ValidationError(kNotSupported);
}

// Only the last sort key attribute that has a condition may have a range. All before it must be
// compared for equality. The number of clauses and the partition must have been checked.
Status SelectSortRange(const std::vector<KeyClause>& clauses, const KeyNames& names,
                       KeyRange& range) {
  std::size_t used = names.partition.size();
  const KeyClause* last = nullptr;
  std::size_t leading = 0;
  for (std::size_t i = 0; i < names.sort.size(); ++i) {
    if (const KeyClause* clause = FindClause(clauses, names.sort[i])) {
      ++used;
      last = clause;
      leading = i;
    }
  }
  if (used < clauses.size()) {
    // A clause names another attribute, so at least one key attribute is left without a clause.
    return MissingKeyError(*std::find_if(names.sort.begin(), names.sort.end(), [&](auto name) {
      return FindClause(clauses, name) == nullptr;
    }));
  }
  if (last == nullptr) {
    return {};
  }
  const std::vector<std::string_view> missing =
      CollectEqualities(clauses, std::span(names.sort).first(leading), range.leading);
  if (!missing.empty()) {
    return ValidationError(
        fmt::format("RANGE key attributes {} must have equality conditions specified in the query "
                    "because a condition is present on key attribute {}",
                    fmt::join(missing, ", "), last->attribute()));
  }
  ApplySortKeyClause(*last, range);
  return {};
}

}  // namespace

Status CheckKeyCondition(const Condition& condition) {
  const Result<std::vector<KeyClause>> clauses = CollectClauses(condition);
  return clauses ? Status() : clauses.error();
}

Result<KeyRange> ToKeyRange(const Condition& condition, const KeyNames& names) {
  const Result<std::vector<KeyClause>> clauses = CollectClauses(condition);
  if (!clauses) {
    return clauses.error();
  }
  KeyRange range;
  Status status = CheckClauseCount(clauses->size(), names);
  if (status) {
    status = SelectPartition(*clauses, names, range);
  }
  if (status) {
    status = SelectSortRange(*clauses, names, range);
  }
  if (!status) {
    return status.error();
  }
  return range;
}

}  // namespace holdfast::expression
