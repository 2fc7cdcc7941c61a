// Builds a Condition tree from a postfix program and validates its operands.
#include <algorithm>
#include <compare>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "dynamodb/expression/build.h"
#include "dynamodb/expression/errors.h"
#include "dynamodb/expression/parse.h"

namespace holdfast::expression {
namespace {

using Kind = Instruction::Kind;

constexpr std::size_t kChoicesMax = 100;

std::size_t CountOperators(const Program& program) {
  return static_cast<std::size_t>(
      std::count_if(program.begin(), program.end(), [](const Instruction& instruction) {
        return instruction.kind != Kind::kPath && instruction.kind != Kind::kValue;
      }));
}

Comparison ToComparison(TokenKind symbol) {
  return static_cast<Comparison>(static_cast<int>(symbol) - static_cast<int>(TokenKind::kEqual));
}

// Returns the type of a literal or of size(). The type of a path depends on the item.
std::optional<values::Type> StaticType(const Operand& operand) {
  if (const auto* const value = std::get_if<values::Value>(&operand.node)) {
    return value->type();
  }
  if (std::holds_alternative<Operand::SizeOf>(operand.node)) {
    return values::Type::kNumber;
  }
  return std::nullopt;
}

bool HasOrder(values::Type type) {
  return type == values::Type::kString || type == values::Type::kNumber ||
         type == values::Type::kBinary;
}
bool HasBytes(values::Type type) {
  return type == values::Type::kString || type == values::Type::kBinary;
}
bool HasSize(values::Type type) {
  return type != values::Type::kNumber && type != values::Type::kBool &&
         type != values::Type::kNull;
}

using Operands = std::vector<Operand>;

Status CheckTypes(const Operands& operands, std::string_view function, bool (*fits)(values::Type)) {
  for (const Operand& operand : operands) {
    const std::optional<values::Type> type = StaticType(operand);
    if (type && !fits(*type)) {
      return OperandTypeError(function, values::TypeName(*type));
    }
  }
  return {};
}

Status CheckDistinct(const Operands& operands, std::string_view function) {
  const Path* const first = std::get_if<Path>(&operands.front().node);
  if (first == nullptr ||
      std::none_of(operands.begin() + 1, operands.end(), [&](const Operand& other) {
        const Path* const path = std::get_if<Path>(&other.node);
        return path != nullptr && *path == *first;
      })) {
    return {};
  }
  return ValidationError(
      fmt::format("The first operand must be distinct from the remaining operands for this "
                  "operator or function; operator: {}, first operand: {}",
                  function, FormatPath(*first)));
}

std::string FormatBound(const values::Value& value) {
  const char* const type = values::TypeName(value.type());
  if (const auto* const text = value.As<std::string>()) {
    return fmt::format("{{{}:{}}}", type, *text);
  }
  if (const auto* const number = value.As<values::Decimal>()) {
    return fmt::format("{{{}:{}}}", type, number->ToString());
  }
  return fmt::format("{{{}:{}}}", type, absl::Base64Escape(value.As<values::Binary>()->bytes));
}

Status CheckBounds(const Operand& low, const Operand& high) {
  const auto* const from = std::get_if<values::Value>(&low.node);
  const auto* const to = std::get_if<values::Value>(&high.node);
  if (from == nullptr || to == nullptr) {
    return {};
  }
  const auto order = values::Compare(*from, *to);
  if (order && std::is_lteq(*order)) {
    return {};
  }
  return ValidationError(fmt::format(
      "The BETWEEN operator requires {}; lower bound operand: AttributeValue: {}, upper bound "
      "operand: AttributeValue: {}",
      order ? "upper bound to be greater than or equal to lower bound"
            : "same data type for lower and upper bounds",
      FormatBound(*from), FormatBound(*to)));
}

Operand SizeOperand(Operand operand) {
  if (const auto* const value = std::get_if<values::Value>(&operand.node)) {
    return {values::Number(*LengthOf(*value))};
  }
  return {Operand::SizeOf{std::move(std::get<Path>(operand.node))}};
}

class ConditionBuilder {
 public:
  explicit ConditionBuilder(Resolver& resolver) : resolver_(resolver) {}

  Result<Condition> Run(const Program& program) {
    const std::size_t operators = CountOperators(program);
    for (const Instruction& instruction : program) {
      if (const Status status = Process(instruction); !status) {
        return status.error();
      }
      // A condition with too many operators is rejected only after all other checks. Until then the
      // tree is truncated, so that its depth cannot overflow the stack.
      if (operators > kOperatorsMax && !conditions_.empty()) {
        conditions_.back() = Condition{};
      }
    }
    if (const Status status = CheckOperatorCount(operators); !status) {
      return status.error();
    }
    return std::move(conditions_.back());
  }

 private:
  Status Process(const Instruction& instruction);
  Status ProcessCall(const Instruction& instruction);
  Status ProcessTypeTest(Operands operands);
  Status ProcessCompare(const Instruction& instruction);
  Status ProcessBetween();
  Status ProcessIn(const Instruction& instruction);

  template <typename T>
  Status PushOperand(Result<T> node) {
    if (!node) {
      return node.error();
    }
    operands_.push_back({std::move(*node)});
    return {};
  }
  template <typename T>
  Status PushCondition(T node) {
    conditions_.push_back({std::move(node)});
    return {};
  }
  Operands PopOperands(std::size_t count) {
    const auto begin = operands_.end() - static_cast<std::ptrdiff_t>(count);
    Operands popped(std::make_move_iterator(begin), std::make_move_iterator(operands_.end()));
    operands_.erase(begin, operands_.end());
    return popped;
  }
  Condition PopCondition() {
    Condition popped = std::move(conditions_.back());
    conditions_.pop_back();
    return popped;
  }
  // Combines the last two conditions with And or Or. A chain of the same operator becomes one node.
  template <typename T>
  Status CombineConditions() {
    Condition right = PopCondition();
    if (auto* const left = std::get_if<T>(&conditions_.back().node);
        left != nullptr && !left->children.empty()) {
      left->children.push_back(std::move(right));
      return {};
    }
    T joined;
    joined.children.push_back(PopCondition());
    joined.children.push_back(std::move(right));
    return PushCondition(std::move(joined));
  }

  Resolver& resolver_;
  Operands operands_;
  std::vector<Condition> conditions_;
};

Status ConditionBuilder::Process(const Instruction& instruction) {
  switch (instruction.kind) {
    case Kind::kPath:
      return PushOperand(resolver_.ResolvePath(instruction));
    case Kind::kValue:
      return PushOperand(resolver_.ResolveValue(instruction));
    case Kind::kCall:
      return ProcessCall(instruction);
    case Kind::kCompare:
      return ProcessCompare(instruction);
    case Kind::kBetween:
      return ProcessBetween();
    case Kind::kIn:
      return ProcessIn(instruction);
    case Kind::kNot: {
      Not inverse;
      inverse.children.push_back(PopCondition());
      return PushCondition(std::move(inverse));
    }
    case Kind::kAnd:
      return CombineConditions<And>();
    case Kind::kOr:
      return CombineConditions<Or>();
    case Kind::kSum:
    case Kind::kAssign:
    case Kind::kRemove:
    case Kind::kAdd:
    case Kind::kDelete:
    case Kind::kSection:
      break;
  }
  return Error{};
}

Status ConditionBuilder::ProcessCompare(const Instruction& instruction) {
  Operands operands = PopOperands(2);
  const std::string_view text = resolver_.Text(instruction);
  const Comparison op = ToComparison(resolver_.KindOfToken(instruction));
  Status status = CheckDistinct(operands, text);
  if (status && op != Comparison::kEqual && op != Comparison::kNotEqual) {
    status = CheckTypes(operands, text, HasOrder);
  }
  return status ? PushCondition(Compare{op, std::move(operands[0]), std::move(operands[1])})
                : status;
}

Status ConditionBuilder::ProcessBetween() {
  Operands operands = PopOperands(3);
  const std::string_view text = "BETWEEN";
  Status status = CheckDistinct(operands, text);
  if (status) {
    status = CheckTypes(operands, text, HasOrder);
  }
  if (status) {
    status = CheckBounds(operands[1], operands[2]);
  }
  return status ? PushCondition(Between{std::move(operands[0]), std::move(operands[1]),
                                        std::move(operands[2])})
                : status;
}

Status ConditionBuilder::ProcessIn(const Instruction& instruction) {
  Operands choices = PopOperands(instruction.operands);
  Operand subject = PopOperands(1).front();
  if (choices.size() > kChoicesMax) {
    return ValidationError(
        fmt::format("The IN operator is provided with too many operands; number of operands: {}",
                    choices.size()));
  }
  return PushCondition(In{std::move(subject), std::move(choices)});
}

Status ConditionBuilder::ProcessCall(const Instruction& instruction) {
  const std::string_view name = resolver_.Text(instruction);
  const Result<Function> function = ResolveFunction(instruction, name, Dialect::kCondition);
  if (!function) {
    return function.error();
  }
  Operands operands = PopOperands(instruction.operands);
  if (const Status status = CheckDistinct(operands, name); !status) {
    return status;
  }
  switch (*function) {
    case Function::kAttributeExists:
    case Function::kAttributeNotExists: {
      Path* const path = std::get_if<Path>(&operands[0].node);
      return path == nullptr
                 ? PathRequiredError(name)
                 : PushCondition(Exists{std::move(*path), *function == Function::kAttributeExists});
    }
    case Function::kAttributeType:
      return ProcessTypeTest(std::move(operands));
    case Function::kBeginsWith: {
      const Status status = CheckTypes(operands, name, HasBytes);
      return status ? PushCondition(BeginsWith{std::move(operands[0]), std::move(operands[1])})
                    : status;
    }
    case Function::kContains:
      return PushCondition(Contains{std::move(operands[0]), std::move(operands[1])});
    case Function::kSize: {
      const Status status = CheckTypes(operands, name, HasSize);
      if (!status) {
        return status;
      }
      operands_.push_back(SizeOperand(std::move(operands[0])));
      return {};
    }
    case Function::kIfNotExists:
    case Function::kListAppend:
      break;
  }
  return Error{};
}

Status ConditionBuilder::ProcessTypeTest(Operands operands) {
  constexpr std::string_view kTypes = "{S,SS,N,NS,B,BS,BOOL,NULL,L,M}";
  const auto* const value = std::get_if<values::Value>(&operands[1].node);
  const auto* const name = value == nullptr ? nullptr : value->As<std::string>();
  if (name == nullptr) {
    return OperandTypeError("attribute_type",
                            value == nullptr ? kTypes : values::TypeName(value->type()));
  }
  const std::optional<values::Type> type = values::ParseType(*name);
  if (!type) {
    return ValidationError(
        fmt::format("Invalid attribute type name found; type: {}, valid types: {}", *name, kTypes));
  }
  return PushCondition(HasType{std::move(operands[0]), *type});
}

}  // namespace

Status CheckOperatorCount(std::size_t operators) {
  if (operators > kOperatorsMax) {
    return ValidationError(
        fmt::format("The expression contains too many operators; operator count: {}", operators));
  }
  return {};
}

Result<Condition> BuildCondition(const Program& program, Resolver& resolver) {
  return ConditionBuilder(resolver).Run(program);
}

}  // namespace holdfast::expression
