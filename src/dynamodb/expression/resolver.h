// What the words of an expression stand for: paths, values and functions. Errors lack the name of
// the parameter, which the parser puts in front.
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

class References {
 public:
  References(const std::vector<Token>& tokens, Substitutions& substitutions)
      : tokens_(tokens), substitutions_(substitutions) {}

  std::string_view Text(const Step& step) const { return tokens_[step.token].text; }
  TokenKind Symbol(const Step& step) const { return tokens_[step.token].kind; }
  Result<Path> PathOf(const Step& step);
  Result<values::Value> ValueOf(const Step& step);

 private:
  Result<std::string_view> NameOf(const Token& token);

  const std::vector<Token>& tokens_;
  Substitutions& substitutions_;
  // What was put in place of references, each time anew.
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

// Refused: a function that does not exist, not in this dialect, not in this place, or not with so
// many operands.
Result<Function> FunctionOf(const Step& call, std::string_view name, Dialect dialect);

Error WrongOperandType(std::string_view function, std::string_view type);
Error NeedsPath(std::string_view function);

// `[a, [3], b]`, as messages show it.
std::string Describe(const Path& path);

// Refuses paths of which one lies within the other, or that want the same value to be a map and a
// list.
Status CheckApart(const std::vector<const Path*>& paths);

}  // namespace holdfast::expression
