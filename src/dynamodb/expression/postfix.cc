#include "dynamodb/expression/postfix.h"

#include <utility>

namespace holdfast::expression {
namespace {

using Kind = Step::Kind;

bool IsComparator(TokenKind kind) {
  return kind >= TokenKind::kEqual && kind <= TokenKind::kAtLeast;
}

// Takes tokens from left to right. Where a function returns false, the token at `at_` does not fit,
// and nothing behind it was looked at.
class Grammar {
 public:
  Grammar(const std::vector<Token>& tokens, Dialect dialect) : tokens_(tokens), dialect_(dialect) {
    script_.reserve(tokens.size());
  }

  std::variant<Script, std::string> Run() {
    if (!Whole()) {
      return SyntaxError(tokens_, at_);
    }
    if (redundant_) {
      return "The expression has redundant parentheses;";
    }
    return std::move(script_);
  }

 private:
  // What waits for an operand, or for its other end.
  struct Pending {
    enum class What : std::uint8_t {
      kGroup,         // a parenthesis around an operand or around more
      kOperandGroup,  // a parenthesis where only an operand can be
      kCall,
      kList,  // of IN
      kNot,
      kAnd,
      kOr,
      kCompare,
      kLow,   // bound of BETWEEN
      kHigh,  // bound of BETWEEN
      kSum,
    };
    What what;
    std::uint32_t token;
    std::uint32_t operands = 1;
  };
  using What = Pending::What;

  // What was read last.
  enum class Read : std::uint8_t { kNothing, kOperand, kCall, kFormula };

  const Token& token() const { return tokens_[at_]; }
  bool Take(TokenKind kind) {
    if (token().kind != kind) {
      return false;
    }
    ++at_;
    return true;
  }
  void Emit(Kind kind, std::size_t token, std::uint32_t operands = 0) {
    script_.push_back({kind, false, static_cast<std::uint32_t>(token), operands});
  }
  void Push(What what) {
    pending_.push_back({what, static_cast<std::uint32_t>(at_)});
    ++at_;
    read_ = Read::kNothing;
  }
  // Another operand has to come.
  bool Next() {
    ++at_;
    read_ = Read::kNothing;
    return true;
  }
  bool Waits(What what) const { return !pending_.empty() && pending_.back().what == what; }
  // Else there is place for an operand only.
  bool TakesFormula() const {
    return pending_.empty() || Waits(What::kGroup) || WaitsForCondition();
  }
  bool WaitsForCondition() const {
    return Waits(What::kNot) || Waits(What::kAnd) || Waits(What::kOr);
  }

  bool Whole();
  bool Update();
  bool Clause(TokenKind section);
  bool Path();
  bool Formula();
  bool Begin();
  bool Continue();
  bool Operator(What what);
  bool Junction(What what);
  bool Close();
  void Have(Read read, bool grouped = false);
  bool Complete();
  void Join(What weakest);

  const std::vector<Token>& tokens_;
  const Dialect dialect_;
  std::size_t at_ = 0;
  Script script_;
  std::vector<Pending> pending_;
  Read read_ = Read::kNothing;
  bool grouped_ = false;  // what was read last is a parenthesis and nothing else
  bool redundant_ = false;
};

bool Grammar::Whole() {
  switch (dialect_) {
    case Dialect::kCondition:
      return Formula() && token().kind == TokenKind::kEnd;
    case Dialect::kUpdate:
      return Update();
    case Dialect::kProjection:
      do {
        if (!Path()) {
          return false;
        }
      } while (Take(TokenKind::kComma));
      return token().kind == TokenKind::kEnd;
  }
  return false;
}

bool Grammar::Update() {
  do {
    const std::size_t section = at_;
    const TokenKind kind = token().kind;
    if (!Take(TokenKind::kSet) && !Take(TokenKind::kRemove) && !Take(TokenKind::kAdd) &&
        !Take(TokenKind::kDelete)) {
      return false;
    }
    do {
      if (!Clause(kind)) {
        return false;
      }
    } while (Take(TokenKind::kComma));
    Emit(Kind::kSection, section);
  } while (token().kind != TokenKind::kEnd);
  return true;
}

bool Grammar::Clause(TokenKind section) {
  const std::size_t begin = at_;
  if (!Path()) {
    return false;
  }
  if (section == TokenKind::kRemove) {
    Emit(Kind::kRemove, begin);
    return true;
  }
  if (section == TokenKind::kSet) {
    if (!Take(TokenKind::kEqual) || !Formula()) {
      return false;
    }
    Emit(Kind::kAssign, begin);
    return true;
  }
  if (!Take(TokenKind::kValueReference)) {
    return false;
  }
  Emit(Kind::kValue, at_ - 1);
  Emit(section == TokenKind::kAdd ? Kind::kAdd : Kind::kDelete, begin);
  return true;
}

bool Grammar::Path() {
  const std::size_t begin = at_;
  do {
    if (!Take(TokenKind::kName) && !Take(TokenKind::kNameReference)) {
      return false;
    }
    while (Take(TokenKind::kOpenIndex)) {
      if (!Take(TokenKind::kDigits) || !Take(TokenKind::kCloseIndex)) {
        return false;
      }
    }
  } while (Take(TokenKind::kDot));
  Emit(Kind::kPath, begin);
  return true;
}

// A condition, or the value of an assignment: as much as fits. What follows is for the caller.
bool Grammar::Formula() {
  read_ = Read::kNothing;
  while (read_ == Read::kNothing ? Begin() : Continue()) {
  }
  if (read_ == Read::kNothing || !Complete()) {
    return false;
  }
  Join(What::kOr);
  return pending_.empty();
}

// Where an operand has to come.
bool Grammar::Begin() {
  const TokenKind kind = token().kind;
  if (kind == TokenKind::kName && tokens_[at_ + 1].kind == TokenKind::kOpen) {
    Push(What::kCall);
    ++at_;
    return true;
  }
  if (kind == TokenKind::kOpen) {
    Push(TakesFormula() ? What::kGroup : What::kOperandGroup);
    return true;
  }
  if (kind == TokenKind::kNot && TakesFormula()) {
    Push(What::kNot);
    return true;
  }
  if (kind == TokenKind::kValueReference) {
    Emit(Kind::kValue, at_++);
  } else if (!Path()) {
    return false;
  }
  Have(Read::kOperand);
  return true;
}

// Behind an operand, or behind more.
bool Grammar::Continue() {
  const TokenKind kind = token().kind;
  if (dialect_ == Dialect::kUpdate && (kind == TokenKind::kPlus || kind == TokenKind::kMinus)) {
    return Operator(What::kSum);
  }
  if (dialect_ == Dialect::kCondition && IsComparator(kind)) {
    return Operator(What::kCompare);
  }
  if (kind == TokenKind::kBetween) {
    return Operator(What::kLow);
  }
  if (kind == TokenKind::kIn) {
    return Operator(What::kList) && Take(TokenKind::kOpen);
  }
  if (kind == TokenKind::kAnd && Waits(What::kLow)) {
    pending_.back().what = What::kHigh;
    return Next();
  }
  if (kind == TokenKind::kAnd || kind == TokenKind::kOr) {
    return Junction(kind == TokenKind::kAnd ? What::kAnd : What::kOr);
  }
  if (kind == TokenKind::kComma && (Waits(What::kCall) || Waits(What::kList))) {
    ++pending_.back().operands;
    return Next();
  }
  return kind == TokenKind::kClose && Close();
}

// One that stands behind an operand and makes more of it.
bool Grammar::Operator(What what) {
  if (read_ == Read::kFormula || !TakesFormula()) {
    return false;
  }
  Push(what);
  return true;
}

bool Grammar::Junction(What what) {
  if (!TakesFormula() || !Complete()) {
    return false;
  }
  Join(what);
  Push(what);
  return true;
}

bool Grammar::Close() {
  if (WaitsForCondition()) {
    if (!Complete()) {
      return false;
    }
    Join(What::kOr);
  }
  if (pending_.empty()) {
    return false;
  }
  const Pending pending = pending_.back();
  if (pending.what == What::kLow) {
    return false;
  }
  pending_.pop_back();
  ++at_;
  if (pending.what == What::kCall) {
    Emit(Kind::kCall, pending.token, pending.operands);
    Have(Read::kCall);
  } else if (pending.what == What::kList) {
    Emit(Kind::kIn, pending.token, pending.operands);
    Have(Read::kFormula);
  } else {
    redundant_ = redundant_ || grouped_;
    Have(read_, true);
  }
  return true;
}

// An operand ends what waited for it.
void Grammar::Have(Read read, bool grouped) {
  read_ = read;
  grouped_ = grouped;
  if (Waits(What::kCompare) || Waits(What::kHigh) || Waits(What::kSum)) {
    const What what = pending_.back().what;
    Emit(what == What::kCompare ? Kind::kCompare
         : what == What::kHigh  ? Kind::kBetween
                                : Kind::kSum,
         pending_.back().token);
    pending_.pop_back();
    read_ = Read::kFormula;
    grouped_ = false;
  }
}

// Nothing more can be made of what was read. A path or a value is no condition.
bool Grammar::Complete() {
  if (read_ == Read::kCall) {
    script_.back().alone = true;
    read_ = Read::kFormula;
  }
  return read_ == Read::kFormula || dialect_ == Dialect::kUpdate;
}

// Ends the operators that bind as strongly as `weakest`, or more.
void Grammar::Join(What weakest) {
  while (WaitsForCondition() && pending_.back().what <= weakest) {
    const Pending& pending = pending_.back();
    Emit(pending.what == What::kNot   ? Kind::kNot
         : pending.what == What::kAnd ? Kind::kAnd
                                      : Kind::kOr,
         pending.token);
    pending_.pop_back();
    grouped_ = false;
  }
}

}  // namespace

std::variant<Script, std::string> ScriptOf(const std::vector<Token>& tokens, Dialect dialect) {
  return Grammar(tokens, dialect).Run();
}

}  // namespace holdfast::expression
