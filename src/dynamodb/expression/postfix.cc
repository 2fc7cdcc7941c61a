// Checks the syntax of an expression and converts its tokens to postfix order.
#include "dynamodb/expression/postfix.h"

#include <utility>

namespace holdfast::expression {
namespace {

using Kind = Instruction::Kind;

bool IsComparator(TokenKind kind) {
  return kind >= TokenKind::kEqual && kind <= TokenKind::kGreaterOrEqual;
}

// An operator-precedence parser with an explicit stack. When a method returns false, the token at
// `position_` is the syntax error, and no later token has been examined.
class PostfixParser {
 public:
  PostfixParser(const std::vector<Token>& tokens, Dialect dialect)
      : tokens_(tokens), dialect_(dialect) {
    program_.reserve(tokens.size());
  }

  std::variant<Program, std::string> Run() {
    if (!ParseAll()) {
      return SyntaxError(tokens_, position_);
    }
    if (redundant_parentheses_) {
      return "The expression has redundant parentheses;";
    }
    return std::move(program_);
  }

 private:
  // An operator that waits for an operand, or a parenthesis that is still open.
  struct Pending {
    enum class Type : std::uint8_t {
      kGroup,         // a parenthesis that may contain an operand or a formula
      kOperandGroup,  // a parenthesis that may contain only an operand
      kCall,
      kList,  // the list of IN
      kNot,
      kAnd,
      kOr,
      kCompare,
      kLowerBound,  // BETWEEN, before its AND
      kUpperBound,  // BETWEEN, after its AND
      kSum,
    };
    Type type;
    std::uint32_t token;
    std::uint32_t operands = 1;
  };
  using Type = Pending::Type;

  // The kind of the last parsed element. A formula is a complete condition or sum.
  enum class Parsed : std::uint8_t { kNothing, kOperand, kCall, kFormula };

  const Token& token() const { return tokens_[position_]; }
  bool Accept(TokenKind kind) {
    if (token().kind != kind) {
      return false;
    }
    ++position_;
    return true;
  }
  void Emit(Kind kind, std::size_t token, std::uint32_t operands = 0) {
    program_.push_back({kind, false, static_cast<std::uint32_t>(token), operands});
  }
  void Push(Type type) {
    pending_.push_back({type, static_cast<std::uint32_t>(position_)});
    ++position_;
    last_ = Parsed::kNothing;
  }
  // Skips a separator, after which another operand must follow.
  bool ExpectOperand() {
    ++position_;
    last_ = Parsed::kNothing;
    return true;
  }
  bool IsPending(Type type) const { return !pending_.empty() && pending_.back().type == type; }
  // Returns false if only a plain operand is allowed at this position.
  bool AllowsFormula() const {
    return pending_.empty() || IsPending(Type::kGroup) || IsLogicalOperatorPending();
  }
  bool IsLogicalOperatorPending() const {
    return IsPending(Type::kNot) || IsPending(Type::kAnd) || IsPending(Type::kOr);
  }

  bool ParseAll();
  bool ParseSections();
  bool ParseClause(TokenKind section);
  bool ParsePath();
  bool ParseFormula();
  bool ParseOperand();
  bool ParseOperator();
  bool PushOperator(Type type);
  bool PushLogicalOperator(Type type);
  bool CloseParenthesis();
  void FinishOperand(Parsed parsed, bool grouped = false);
  bool FinishTerm();
  void ReduceLogicalOperators(Type weakest);

  const std::vector<Token>& tokens_;
  const Dialect dialect_;
  std::size_t position_ = 0;
  Program program_;
  std::vector<Pending> pending_;
  Parsed last_ = Parsed::kNothing;
  bool grouped_ = false;  // The last parsed element is a parenthesized group.
  bool redundant_parentheses_ = false;
};

bool PostfixParser::ParseAll() {
  switch (dialect_) {
    case Dialect::kCondition:
      return ParseFormula() && token().kind == TokenKind::kEnd;
    case Dialect::kUpdate:
      return ParseSections();
    case Dialect::kProjection:
      do {
        if (!ParsePath()) {
          return false;
        }
      } while (Accept(TokenKind::kComma));
      return token().kind == TokenKind::kEnd;
  }
  return false;
}

bool PostfixParser::ParseSections() {
  do {
    const std::size_t section = position_;
    const TokenKind kind = token().kind;
    if (!Accept(TokenKind::kSet) && !Accept(TokenKind::kRemove) && !Accept(TokenKind::kAdd) &&
        !Accept(TokenKind::kDelete)) {
      return false;
    }
    do {
      if (!ParseClause(kind)) {
        return false;
      }
    } while (Accept(TokenKind::kComma));
    Emit(Kind::kSection, section);
  } while (token().kind != TokenKind::kEnd);
  return true;
}

bool PostfixParser::ParseClause(TokenKind section) {
  const std::size_t begin = position_;
  if (!ParsePath()) {
    return false;
  }
  if (section == TokenKind::kRemove) {
    Emit(Kind::kRemove, begin);
    return true;
  }
  if (section == TokenKind::kSet) {
    if (!Accept(TokenKind::kEqual) || !ParseFormula()) {
      return false;
    }
    Emit(Kind::kAssign, begin);
    return true;
  }
  if (!Accept(TokenKind::kValueReference)) {
    return false;
  }
  Emit(Kind::kValue, position_ - 1);
  Emit(section == TokenKind::kAdd ? Kind::kAdd : Kind::kDelete, begin);
  return true;
}

bool PostfixParser::ParsePath() {
  const std::size_t begin = position_;
  do {
    if (!Accept(TokenKind::kName) && !Accept(TokenKind::kNameReference)) {
      return false;
    }
    while (Accept(TokenKind::kOpenIndex)) {
      if (!Accept(TokenKind::kDigits) || !Accept(TokenKind::kCloseIndex)) {
        return false;
      }
    }
  } while (Accept(TokenKind::kDot));
  Emit(Kind::kPath, begin);
  return true;
}

// Parses a condition or the value of an assignment. It stops at the first token that cannot
// continue the formula, and leaves that token to the caller.
bool PostfixParser::ParseFormula() {
  last_ = Parsed::kNothing;
  while (last_ == Parsed::kNothing ? ParseOperand() : ParseOperator()) {
  }
  if (last_ == Parsed::kNothing || !FinishTerm()) {
    return false;
  }
  ReduceLogicalOperators(Type::kOr);
  return pending_.empty();
}

// Parses one token or path at a position where an operand must begin.
bool PostfixParser::ParseOperand() {
  const TokenKind kind = token().kind;
  if (kind == TokenKind::kName && tokens_[position_ + 1].kind == TokenKind::kOpen) {
    Push(Type::kCall);
    ++position_;
    return true;
  }
  if (kind == TokenKind::kOpen) {
    Push(AllowsFormula() ? Type::kGroup : Type::kOperandGroup);
    return true;
  }
  if (kind == TokenKind::kNot && AllowsFormula()) {
    Push(Type::kNot);
    return true;
  }
  if (kind == TokenKind::kValueReference) {
    Emit(Kind::kValue, position_++);
  } else if (!ParsePath()) {
    return false;
  }
  FinishOperand(Parsed::kOperand);
  return true;
}

// Parses the token that follows an operand or formula.
bool PostfixParser::ParseOperator() {
  const TokenKind kind = token().kind;
  if (dialect_ == Dialect::kUpdate && (kind == TokenKind::kPlus || kind == TokenKind::kMinus)) {
    return PushOperator(Type::kSum);
  }
  if (dialect_ == Dialect::kCondition && IsComparator(kind)) {
    return PushOperator(Type::kCompare);
  }
  if (kind == TokenKind::kBetween) {
    return PushOperator(Type::kLowerBound);
  }
  if (kind == TokenKind::kIn) {
    return PushOperator(Type::kList) && Accept(TokenKind::kOpen);
  }
  if (kind == TokenKind::kAnd && IsPending(Type::kLowerBound)) {
    pending_.back().type = Type::kUpperBound;
    return ExpectOperand();
  }
  if (kind == TokenKind::kAnd || kind == TokenKind::kOr) {
    return PushLogicalOperator(kind == TokenKind::kAnd ? Type::kAnd : Type::kOr);
  }
  if (kind == TokenKind::kComma && (IsPending(Type::kCall) || IsPending(Type::kList))) {
    ++pending_.back().operands;
    return ExpectOperand();
  }
  return kind == TokenKind::kClose && CloseParenthesis();
}

// Pushes a comparison, BETWEEN, IN or arithmetic operator, which must follow an operand.
bool PostfixParser::PushOperator(Type type) {
  if (last_ == Parsed::kFormula || !AllowsFormula()) {
    return false;
  }
  Push(type);
  return true;
}

bool PostfixParser::PushLogicalOperator(Type type) {
  if (!AllowsFormula() || !FinishTerm()) {
    return false;
  }
  ReduceLogicalOperators(type);
  Push(type);
  return true;
}

bool PostfixParser::CloseParenthesis() {
  if (IsLogicalOperatorPending()) {
    if (!FinishTerm()) {
      return false;
    }
    ReduceLogicalOperators(Type::kOr);
  }
  if (pending_.empty()) {
    return false;
  }
  const Pending pending = pending_.back();
  if (pending.type == Type::kLowerBound) {
    return false;
  }
  pending_.pop_back();
  ++position_;
  if (pending.type == Type::kCall) {
    Emit(Kind::kCall, pending.token, pending.operands);
    FinishOperand(Parsed::kCall);
  } else if (pending.type == Type::kList) {
    Emit(Kind::kIn, pending.token, pending.operands);
    FinishOperand(Parsed::kFormula);
  } else {
    redundant_parentheses_ = redundant_parentheses_ || grouped_;
    FinishOperand(last_, true);
  }
  return true;
}

// Records a parsed operand, and emits the pending operator that it completes, if any.
void PostfixParser::FinishOperand(Parsed parsed, bool grouped) {
  last_ = parsed;
  grouped_ = grouped;
  if (IsPending(Type::kCompare) || IsPending(Type::kUpperBound) || IsPending(Type::kSum)) {
    const Type type = pending_.back().type;
    Emit(type == Type::kCompare      ? Kind::kCompare
         : type == Type::kUpperBound ? Kind::kBetween
                                     : Kind::kSum,
         pending_.back().token);
    pending_.pop_back();
    last_ = Parsed::kFormula;
    grouped_ = false;
  }
}

// Ends the current term. Returns false if a condition is required but the term is a bare path or
// value.
bool PostfixParser::FinishTerm() {
  if (last_ == Parsed::kCall) {
    program_.back().standalone = true;
    last_ = Parsed::kFormula;
  }
  return last_ == Parsed::kFormula || dialect_ == Dialect::kUpdate;
}

// Emits the pending NOT, AND and OR operators that bind at least as tightly as `weakest`.
void PostfixParser::ReduceLogicalOperators(Type weakest) {
  while (IsLogicalOperatorPending() && pending_.back().type <= weakest) {
    const Pending& pending = pending_.back();
    Emit(pending.type == Type::kNot   ? Kind::kNot
         : pending.type == Type::kAnd ? Kind::kAnd
                                      : Kind::kOr,
         pending.token);
    pending_.pop_back();
    grouped_ = false;
  }
}

}  // namespace

std::variant<Program, std::string> ParseToPostfix(const std::vector<Token>& tokens,
                                                  Dialect dialect) {
  return PostfixParser(tokens, dialect).Run();
}

}  // namespace holdfast::expression
