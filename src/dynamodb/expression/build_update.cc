// Builds an Update from a postfix program and validates its operands and paths.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "dynamodb/expression/build.h"
#include "dynamodb/expression/errors.h"

namespace holdfast::expression {
namespace {

using Kind = Instruction::Kind;

// Returns the type name that DynamoDB uses in the error message for ADD and DELETE.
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
  explicit UpdateBuilder(Resolver& resolver) : resolver_(resolver) {}

  Result<Update> Run(const Program& program) {
    for (const Instruction& instruction : program) {
      if (const Status status = Process(instruction); !status) {
        return status.error();
      }
    }
    if (const Status status = CheckDisjoint(TargetsAsWritten(program)); !status) {
      return status.error();
    }
    return std::move(update_);
  }

 private:
  Status Process(const Instruction& instruction);
  Status ProcessCall(const Instruction& instruction);
  Status ProcessAddOrDelete(const Instruction& instruction);
  Status ProcessSection(const Instruction& instruction);
  std::vector<const Path*> TargetsAsWritten(const Program& program) const;

  template <typename T>
  Status PushOperand(Result<T> node) {
    if (!node) {
      return node.error();
    }
    terms_.push_back({std::move(*node)});
    return {};
  }
  Term Pop() {
    Term popped = std::move(terms_.back());
    terms_.pop_back();
    return popped;
  }
  Path PopPath() { return std::get<Path>(Pop().node); }
  // Pops two operands. Those that are literals must have the given type.
  Result<std::vector<Term>> PopPair(std::string_view function, values::Type type);

  Resolver& resolver_;
  std::vector<Term> terms_;
  Update update_;
  std::set<TokenKind> sections_;
};

Result<std::vector<Term>> UpdateBuilder::PopPair(std::string_view function, values::Type type) {
  std::vector<Term> pair(2);
  pair[1] = Pop();
  pair[0] = Pop();
  for (const Term& term : pair) {
    const auto* const value = std::get_if<values::Value>(&term.node);
    if (value != nullptr && value->type() != type) {
      return OperandTypeError(function, values::TypeName(value->type()));
    }
  }
  return pair;
}

Status UpdateBuilder::Process(const Instruction& instruction) {
  switch (instruction.kind) {
    case Kind::kPath:
      return PushOperand(resolver_.ResolvePath(instruction));
    case Kind::kValue:
      return PushOperand(resolver_.ResolveValue(instruction));
    case Kind::kCall:
      return ProcessCall(instruction);
    case Kind::kSum: {
      Result<std::vector<Term>> parts = PopPair(resolver_.Text(instruction), values::Type::kNumber);
      if (!parts) {
        return parts.error();
      }
      terms_.push_back(
          {Sum{std::move(*parts), resolver_.KindOfToken(instruction) == TokenKind::kMinus}});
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
      return ProcessAddOrDelete(instruction);
    case Kind::kSection:
      return ProcessSection(instruction);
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

Status UpdateBuilder::ProcessCall(const Instruction& instruction) {
  const std::string_view name = resolver_.Text(instruction);
  const Result<Function> function = ResolveFunction(instruction, name, Dialect::kUpdate);
  if (!function) {
    return function.error();
  }
  if (*function == Function::kListAppend) {
    Result<std::vector<Term>> parts = PopPair(name, values::Type::kList);
    if (!parts) {
      return parts.error();
    }
    terms_.push_back({ListAppend{std::move(*parts)}});
    return {};
  }
  IfNotExists choice;
  choice.otherwise.push_back(Pop());
  Term first = Pop();
  Path* const path = std::get_if<Path>(&first.node);
  if (path == nullptr) {
    return PathRequiredError(name);
  }
  choice.path = std::move(*path);
  terms_.push_back({std::move(choice)});
  return {};
}

Status UpdateBuilder::ProcessAddOrDelete(const Instruction& instruction) {
  values::Value value = std::get<values::Value>(Pop().node);
  const bool add = instruction.kind == Kind::kAdd;
  if (!IsSet(value.type()) && !(add && value.type() == values::Type::kNumber)) {
    const char* const section = add ? "ADD" : "DELETE";
    return ValidationError(
        fmt::format("Incorrect operand type for operator or function; operator: {}, operand type: "
                    "{}, typeSet: ALLOWED_FOR_{}_OPERAND",
                    section, LongTypeName(value.type()), section));
  }
  (add ? update_.add : update_.erase).push_back({PopPath(), std::move(value)});
  return {};
}

Status UpdateBuilder::ProcessSection(const Instruction& instruction) {
  if (sections_.insert(resolver_.KindOfToken(instruction)).second) {
    return {};
  }
  const std::string name = absl::AsciiStrToUpper(std::string(resolver_.Text(instruction)));
  return ValidationError(
      fmt::format("The \"{}\" section can only be used once in an update expression;", name));
}

std::vector<const Path*> UpdateBuilder::TargetsAsWritten(const Program& program) const {
  std::vector<const Path*> paths;
  auto set = update_.set.begin();
  auto remove = update_.remove.begin();
  auto add = update_.add.begin();
  auto erase = update_.erase.begin();
  for (const Instruction& instruction : program) {
    if (instruction.kind == Kind::kAssign) {
      paths.push_back(&(set++)->path);
    } else if (instruction.kind == Kind::kRemove) {
      paths.push_back(&*remove++);
    } else if (instruction.kind == Kind::kAdd) {
      paths.push_back(&(add++)->path);
    } else if (instruction.kind == Kind::kDelete) {
      paths.push_back(&(erase++)->path);
    }
  }
  return paths;
}

}  // namespace

Result<Update> BuildUpdate(const Program& program, Resolver& resolver) {
  Result<Update> update = UpdateBuilder(resolver).Run(program);
  const auto operators = std::count_if(program.begin(), program.end(), [](const Instruction& one) {
    return one.kind == Instruction::Kind::kSum || one.kind == Instruction::Kind::kCall;
  });
  if (const Status status = CheckOperatorCount(static_cast<std::size_t>(operators));
      update && !status) {
    return status.error();
  }
  return update;
}

}  // namespace holdfast::expression
