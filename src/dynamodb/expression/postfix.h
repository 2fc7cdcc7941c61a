// Expressions as a list of steps in which operands come before what is made of them. So one pass
// checks everything in the order in which DynamoDB does, and no depth of nesting costs stack.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "dynamodb/expression/lexer.h"

namespace holdfast::expression {

struct Step {
  enum class Kind : std::uint8_t {
    // Operands.
    kPath,
    kValue,
    kCall,  // of `operands`, one at least
    // Conditions.
    kCompare,
    kBetween,
    kIn,  // the first operand, and `operands` others
    kNot,
    kAnd,
    kOr,
    // The value of an assignment.
    kSum,
    // Clauses of an update: a path and, but for kRemove, a value.
    kAssign,
    kRemove,
    kAdd,
    kDelete,
    kSection,  // the end of one
  };
  Kind kind = Kind::kPath;
  // A call that is a condition, or the whole value of an assignment, and no operand.
  bool alone = false;
  std::uint32_t token = 0;  // the first one of a path, the name of a function, the operator
  std::uint32_t operands = 0;
};
using Script = std::vector<Step>;

// Or what is wrong, without the name of the parameter. `tokens` must be of the same dialect.
std::variant<Script, std::string> ScriptOf(const std::vector<Token>& tokens, Dialect dialect);

}  // namespace holdfast::expression
