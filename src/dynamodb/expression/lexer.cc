// Splits an expression into tokens.
#include "dynamodb/expression/lexer.h"

#include <algorithm>
#include <array>

#include <absl/strings/match.h>
#include <fmt/format.h>

namespace holdfast::expression {
namespace {

bool IsDigit(char c) {
  return c >= '0' && c <= '9';
}
bool IsLetter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}
bool IsNamePart(char c) {
  return IsLetter(c) || IsDigit(c) || c == '_';
}
bool IsBlank(char c) {
  return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

struct Keyword {
  std::string_view text;
  TokenKind kind;
  Dialect dialect;
};
constexpr std::array kKeywords = {
    Keyword{"AND", TokenKind::kAnd, Dialect::kCondition},
    Keyword{"OR", TokenKind::kOr, Dialect::kCondition},
    Keyword{"NOT", TokenKind::kNot, Dialect::kCondition},
    Keyword{"IN", TokenKind::kIn, Dialect::kCondition},
    Keyword{"BETWEEN", TokenKind::kBetween, Dialect::kCondition},
    Keyword{"SET", TokenKind::kSet, Dialect::kUpdate},
    Keyword{"REMOVE", TokenKind::kRemove, Dialect::kUpdate},
    Keyword{"ADD", TokenKind::kAdd, Dialect::kUpdate},
    Keyword{"DELETE", TokenKind::kDelete, Dialect::kUpdate},
};

struct Symbol {
  std::string_view text;
  TokenKind kind;
};
// A symbol comes before its prefixes, so that the first match is the longest.
constexpr std::array kSymbols = {
    Symbol{"<>", TokenKind::kNotEqual},
    Symbol{"<=", TokenKind::kLessOrEqual},
    Symbol{">=", TokenKind::kGreaterOrEqual},
    Symbol{"<", TokenKind::kLess},
    Symbol{">", TokenKind::kGreater},
    Symbol{"=", TokenKind::kEqual},
    Symbol{"(", TokenKind::kOpen},
    Symbol{")", TokenKind::kClose},
    Symbol{"[", TokenKind::kOpenIndex},
    Symbol{"]", TokenKind::kCloseIndex},
    Symbol{".", TokenKind::kDot},
    Symbol{",", TokenKind::kComma},
    Symbol{"+", TokenKind::kPlus},
    Symbol{"-", TokenKind::kMinus},
};

TokenKind NameOrKeyword(std::string_view word, Dialect dialect) {
  for (const Keyword& keyword : kKeywords) {
    if (keyword.dialect == dialect &&
        absl::EqualsIgnoreCase({word.data(), word.size()},
                               {keyword.text.data(), keyword.text.size()})) {
      return keyword.kind;
    }
  }
  return TokenKind::kName;
}

template <typename Predicate>
std::size_t LengthWhile(std::string_view text, Predicate predicate) {
  return static_cast<std::size_t>(std::find_if_not(text.begin(), text.end(), predicate) -
                                  text.begin());
}

// Returns the length of the first UTF-8 character, so that a message never shows half of one.
std::size_t CharacterLength(std::string_view text) {
  return 1 + LengthWhile(text.substr(1),
                         [](char c) { return (static_cast<unsigned char>(c) & 0xC0U) == 0x80U; });
}

// `text` must not be empty or begin with whitespace.
Token FirstToken(std::string_view text, Dialect dialect) {
  const char c = text.front();
  if (IsLetter(c)) {
    const std::string_view word = text.substr(0, LengthWhile(text, IsNamePart));
    return {NameOrKeyword(word, dialect), word};
  }
  if (IsDigit(c)) {
    return {TokenKind::kDigits, text.substr(0, LengthWhile(text, IsDigit))};
  }
  if (c == '#' || c == ':') {
    const std::size_t length = LengthWhile(text.substr(1), IsNamePart);
    if (length > 0) {
      return {c == '#' ? TokenKind::kNameReference : TokenKind::kValueReference,
              text.substr(0, 1 + length)};
    }
  }
  for (const Symbol& symbol : kSymbols) {
    if (text.starts_with(symbol.text)) {
      return {symbol.kind, text.substr(0, symbol.text.size())};
    }
  }
  return {TokenKind::kOther, text.substr(0, CharacterLength(text))};
}

}  // namespace

std::vector<Token> Tokenize(std::string_view text, Dialect dialect) {
  std::vector<Token> tokens;
  tokens.reserve(1 + text.size() / 2);
  while (true) {
    text.remove_prefix(LengthWhile(text, IsBlank));
    if (text.empty()) {
      tokens.push_back({TokenKind::kEnd, text});
      return tokens;
    }
    tokens.push_back(FirstToken(text, dialect));
    text.remove_prefix(tokens.back().text.size());
  }
}

std::string SyntaxError(const std::vector<Token>& tokens, std::size_t at) {
  const Token& token = tokens[at];
  const std::string_view first = tokens[at == 0 ? 0 : at - 1].text;
  const std::string_view last = tokens[std::min(at + 1, tokens.size() - 1)].text;
  const std::string_view near(first.data(),
                              static_cast<std::size_t>(last.data() + last.size() - first.data()));
  return fmt::format("Syntax error; token: \"{}\", near: \"{}\"",
                     token.kind == TokenKind::kEnd ? "<EOF>" : token.text, near);
}

}  // namespace holdfast::expression
