// Resolves the tokens of an expression to paths, values and functions. The caller adds the name of
// the request parameter to error messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "dynamodb/expression/lexer.h"
#include "dynamodb/expression/path.h"
#include "dynamodb/expression/postfix.h"
#include "dynamodb/expression/substitutions.h"
#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::expression {

class Resolver {
 public:
  Resolver(const std::vector<Token>& tokens, Substitutions& substitutions)
      : tokens_(tokens), substitutions_(substitutions) {}

  // These return the text and the kind of the token that the instruction refers to.
  std::string_view Text(const Instruction& instruction) const {
    return tokens_[instruction.token].text;
  }
  TokenKind KindOfToken(const Instruction& instruction) const {
    return tokens_[instruction.token].kind;
  }
  // These substitute placeholders. They fail for an undefined placeholder or a reserved word, for
  // a path of more than 32 levels, and if the substitutions grow too large.
  Result<Path> ResolvePath(const Instruction& instruction);
  Result<values::Value> ResolveValue(const Instruction& instruction);

 private:
  Result<std::string_view> ResolveName(const Token& token);

  const std::vector<Token>& tokens_;
  Substitutions& substitutions_;
  // The total size of all substitutions so far. Each use of a placeholder counts.
  std::size_t name_bytes_ = 0;
  std::size_t value_bytes_ = 0;
};

enum class Function : std::uint8_t {
  kAttributeExists,
  kAttributeNotExists,
  kAttributeType,
  kBeginsWith,
  kContains,
  kSize,
  kIfNotExists,
  kListAppend,
};

// Fails if the function is unknown, belongs to another dialect, is not allowed in this position, or
// has the wrong number of operands.
Result<Function> ResolveFunction(const Instruction& call, std::string_view name, Dialect dialect);

Error OperandTypeError(std::string_view function, std::string_view type);
Error PathRequiredError(std::string_view function);

// Formats a path as in DynamoDB's messages: `[a, [3], b]`.
std::string FormatPath(const Path& path);

// Fails if one path is a prefix of another, or if two paths treat the same value as a map and as a
// list.
Status CheckDisjoint(const std::vector<const Path*>& paths);

}  // namespace holdfast::expression
