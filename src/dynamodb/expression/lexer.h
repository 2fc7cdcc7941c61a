// The tokens of expressions, and DynamoDB's message for a syntax error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::expression {

enum class TokenKind : std::uint8_t {
  kName,            // attribute or function
  kNameReference,   // #name
  kValueReference,  // :value
  kDigits,
  kOpen,
  kClose,
  kOpenIndex,
  kCloseIndex,
  kDot,
  kComma,
  kPlus,
  kMinus,
  kEqual,  // kEqual to kGreaterOrEqual have the same order as Comparison.
  kNotEqual,
  kLess,
  kLessOrEqual,
  kGreater,
  kGreaterOrEqual,
  kAnd,
  kOr,
  kNot,
  kIn,
  kBetween,
  kSet,
  kRemove,
  kAdd,
  kDelete,
  kOther,  // a character that begins no token
  kEnd,
};

struct Token {
  TokenKind kind = TokenKind::kEnd;
  // Points into the expression. For kEnd, it is the empty string at its end.
  std::string_view text;
};

// The kind of expression. It determines which words are keywords rather than names.
enum class Dialect { kCondition, kUpdate, kProjection };

// The tokens point into `text`. The last one is always kEnd.
std::vector<Token> Tokenize(std::string_view text, Dialect dialect);

// Returns a message such as `Syntax error; token: "!", near: "a !b"`, which quotes the token at
// index `at` and its two neighbors.
std::string SyntaxError(const std::vector<Token>& tokens, std::size_t at);

}  // namespace holdfast::expression
