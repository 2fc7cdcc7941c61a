#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "dynamodb/expression/build.h"
#include "dynamodb/expression/errors.h"

namespace holdfast::expression {
namespace {

using Kind = Step::Kind;

// The names that DynamoDB has for types in this one message.
const char* LongTypeName(values::Type type) {
  switch (type) {
    case values::Type::kString:
      return "STRING";
    case values::Type::kNumber:
      return "NUMBER";
    case values::Type::kBinary:
      return "Binary";
    case values::Type::kBool:
      return "BOOLEAN";
    case values::Type::kNull:
      return "NULL";
    case values::Type::kMap:
      return "MAP";
    case values::Type::kList:
      return "LIST";
    case values::Type::kStringSet:
      return "STRING_SET";
    case values::Type::kNumberSet:
      return "NUMBER_SET";
    case values::Type::kBinarySet:
      return "BINARY_SET";
  }
  return "";
}

bool IsSet(values::Type type) {
  return type == values::Type::kStringSet || type == values::Type::kNumberSet ||
         type == values::Type::kBinarySet;
}

class UpdateBuilder {
 public:
  explicit UpdateBuilder(References& references) : references_(references) {}

  Result<Update> Run(const Script& script) {
    for (const Step& step : script) {
      if (const Status status = Take(step); !status) {
        return status.error();
      }
    }
    if (const Status status = CheckApart(TargetsAsWritten(script)); !status) {
      return status.error();
    }
    return std::move(update_);
  }

 private:
  Status Take(const Step& step);
  Status TakeCall(const Step& step);
  Status TakeAmount(const Step& step);
  Status TakeSection(const Step& step);
  std::vector<const Path*> TargetsAsWritten(const Script& script) const;

  template <typename T>
  Status Push(Result<T> what) {
    if (!what) {
      return what.error();
    }
    terms_.push_back({std::move(*what)});
    return {};
  }
  Term Pop() {
    Term popped = std::move(terms_.back());
    terms_.pop_back();
    return popped;
  }
  Path PopPath() { return std::get<Path>(Pop().what); }
  // The last two, of which values must have the type.
  Result<std::vector<Term>> PopPair(std::string_view function, values::Type type);

  References& references_;
  std::vector<Term> terms_;
  Update update_;
  std::set<TokenKind> sections_;
};

Result<std::vector<Term>> UpdateBuilder::PopPair(std::string_view function, values::Type type) {
  std::vector<Term> pair(2);
  pair[1] = Pop();
  pair[0] = Pop();
  for (const Term& term : pair) {
    const auto* const value = std::get_if<values::Value>(&term.what);
    if (value != nullptr && value->type() != type) {
      return WrongOperandType(function, values::TypeName(value->type()));
    }
  }
  return pair;
}

Status UpdateBuilder::Take(const Step& step) {
  switch (step.kind) {
    case Kind::kPath:
      return Push(references_.PathOf(step));
    case Kind::kValue:
      return Push(references_.ValueOf(step));
    case Kind::kCall:
      return TakeCall(step);
    case Kind::kSum: {
      Result<std::vector<Term>> parts = PopPair(references_.Text(step), values::Type::kNumber);
      if (!parts) {
        return parts.error();
      }
      terms_.push_back({Sum{std::move(*parts), references_.Symbol(step) == TokenKind::kMinus}});
      return {};
    }
    case Kind::kAssign: {
      Term value = Pop();
      update_.set.push_back({PopPath(), std::move(value)});
      return {};
    }
    case Kind::kRemove:
      update_.remove.push_back(PopPath());
      return {};
    case Kind::kAdd:
    case Kind::kDelete:
      return TakeAmount(step);
    case Kind::kSection:
      return TakeSection(step);
    case Kind::kCompare:
    case Kind::kBetween:
    case Kind::kIn:
    case Kind::kNot:
    case Kind::kAnd:
    case Kind::kOr:
      break;
  }
  return Error{};
}

Status UpdateBuilder::TakeCall(const Step& step) {
  const std::string_view name = references_.Text(step);
  const Result<Function> function = FunctionOf(step, name, Dialect::kUpdate);
  if (!function) {
    return function.error();
  }
  if (*function == Function::kListAppend) {
    Result<std::vector<Term>> parts = PopPair(name, values::Type::kList);
    if (!parts) {
      return parts.error();
    }
    terms_.push_back({Join{std::move(*parts)}});
    return {};
  }
  IfNotExists choice;
  choice.otherwise.push_back(Pop());
  Term first = Pop();
  Path* const path = std::get_if<Path>(&first.what);
  if (path == nullptr) {
    return NeedsPath(name);
  }
  choice.path = std::move(*path);
  terms_.push_back({std::move(choice)});
  return {};
}

Status UpdateBuilder::TakeAmount(const Step& step) {
  values::Value value = std::get<values::Value>(Pop().what);
  const bool add = step.kind == Kind::kAdd;
  if (!IsSet(value.type()) && !(add && value.type() == values::Type::kNumber)) {
    const char* const section = add ? "ADD" : "DELETE";
    return Wrong(
        fmt::format("Incorrect operand type for operator or function; operator: {}, operand type: "
                    "{}, typeSet: ALLOWED_FOR_{}_OPERAND",
                    section, LongTypeName(value.type()), section));
  }
  (add ? update_.add : update_.erase).push_back({PopPath(), std::move(value)});
  return {};
}

Status UpdateBuilder::TakeSection(const Step& step) {
  if (sections_.insert(references_.Symbol(step)).second) {
    return {};
  }
  std::string name(references_.Text(step));
  std::transform(name.begin(), name.end(), name.begin(),
                 [](char c) { return c >= 'a' ? static_cast<char>(c - 'a' + 'A') : c; });
  return Wrong(
      fmt::format("The \"{}\" section can only be used once in an update expression;", name));
}

std::vector<const Path*> UpdateBuilder::TargetsAsWritten(const Script& script) const {
  std::vector<const Path*> paths;
  auto set = update_.set.begin();
  auto remove = update_.remove.begin();
  auto add = update_.add.begin();
  auto erase = update_.erase.begin();
  for (const Step& step : script) {
    if (step.kind == Kind::kAssign) {
      paths.push_back(&(set++)->path);
    } else if (step.kind == Kind::kRemove) {
      paths.push_back(&*remove++);
    } else if (step.kind == Kind::kAdd) {
      paths.push_back(&(add++)->path);
    } else if (step.kind == Kind::kDelete) {
      paths.push_back(&(erase++)->path);
    }
  }
  return paths;
}

}  // namespace

Result<Update> BuildUpdate(const Script& script, References& references) {
  return UpdateBuilder(references).Run(script);
}

}  // namespace holdfast::expression
