// An expression as a postfix program, in which operands precede their operator. One pass over it
// validates everything in the same order as DynamoDB, and nesting needs no recursion.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "dynamodb/expression/lexer.h"

namespace holdfast::expression {

struct Instruction {
  enum class Kind : std::uint8_t {
    // Operands.
    kPath,
    kValue,
    kCall,  // a function with `operands` arguments, at least one
    // Conditions.
    kCompare,
    kBetween,
    kIn,  // takes the tested operand and `operands` choices
    kNot,
    kAnd,
    kOr,
    // The value of an assignment.
    kSum,
    // The clauses of an update take a path and, except for kRemove, a value.
    kAssign,
    kRemove,
    kAdd,
    kDelete,
    kSection,  // marks the end of a SET, REMOVE, ADD or DELETE section
  };
  Kind kind = Kind::kPath;
  // True for a call that is a whole condition or the whole value of an assignment, not an operand.
  bool standalone = false;
  // The index of the first token of a path, of a function name, or of an operator.
  std::uint32_t token = 0;
  std::uint32_t operands = 0;
};
using Program = std::vector<Instruction>;

// Returns the program, or an error message without the name of the request parameter. `tokens` must
// have been produced for the same dialect.
std::variant<Program, std::string> ParseToPostfix(const std::vector<Token>& tokens,
                                                  Dialect dialect);

}  // namespace holdfast::expression
