// Expressions as tokens, and the words in which DynamoDB refuses one that is not well-formed.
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
  kEqual,  // from here to kAtLeast in the order of Comparison
  kNotEqual,
  kLess,
  kAtMost,
  kGreater,
  kAtLeast,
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
  std::string_view text;  // within the expression, for kEnd an empty text at its end
};

// Which words are keywords; elsewhere they are names.
enum class Dialect { kCondition, kUpdate, kProjection };

// The last token is kEnd. They refer to `text`.
std::vector<Token> Tokenize(std::string_view text, Dialect dialect);

// `Syntax error; token: "!", near: "a !b"`: near are the tokens around it, as they were written.
std::string SyntaxError(const std::vector<Token>& tokens, std::size_t at);

// ASCII only, as DynamoDB's keywords are.
bool EqualsIgnoringCase(std::string_view text, std::string_view upper);

}  // namespace holdfast::expression
