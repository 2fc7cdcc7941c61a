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

using Kind = Step::Kind;

constexpr std::size_t kChoicesMax = 100;

std::size_t CountOperators(const Script& script) {
  return static_cast<std::size_t>(std::count_if(script.begin(), script.end(), [](const Step& step) {
    return step.kind != Kind::kPath && step.kind != Kind::kValue;
  }));
}

Comparison ComparisonOf(TokenKind symbol) {
  return static_cast<Comparison>(static_cast<int>(symbol) - static_cast<int>(TokenKind::kEqual));
}

// Known before there is an item: of a value, and of size().
std::optional<values::Type> TypeOf(const Operand& operand) {
  if (const auto* const value = std::get_if<values::Value>(&operand.what)) {
    return value->type();
  }
  if (std::holds_alternative<Operand::SizeOf>(operand.what)) {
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
    const std::optional<values::Type> type = TypeOf(operand);
    if (type && !fits(*type)) {
      return WrongOperandType(function, values::TypeName(*type));
    }
  }
  return {};
}

Status CheckDistinct(const Operands& operands, std::string_view function) {
  const Path* const first = std::get_if<Path>(&operands.front().what);
  if (first == nullptr ||
      std::none_of(operands.begin() + 1, operands.end(), [&](const Operand& other) {
        const Path* const path = std::get_if<Path>(&other.what);
        return path != nullptr && *path == *first;
      })) {
    return {};
  }
  return Wrong(
      fmt::format("The first operand must be distinct from the remaining operands for this "
                  "operator or function; operator: {}, first operand: {}",
                  function, Describe(*first)));
}

std::string Show(const values::Value& value) {
  const char* const type = values::TypeName(value.type());
  if (const auto* const text = value.As<std::string>()) {
    return fmt::format("{{{}:{}}}", type, *text);
  }
  if (const auto* const number = value.As<values::Decimal>()) {
    return fmt::format("{{{}:{}}}", type, number->Text());
  }
  return fmt::format("{{{}:{}}}", type, absl::Base64Escape(value.As<values::Binary>()->bytes));
}

Status CheckBounds(const Operand& low, const Operand& high) {
  const auto* const from = std::get_if<values::Value>(&low.what);
  const auto* const to = std::get_if<values::Value>(&high.what);
  if (from == nullptr || to == nullptr) {
    return {};
  }
  const auto order = values::Compare(*from, *to);
  if (order && std::is_lteq(*order)) {
    return {};
  }
  return Wrong(fmt::format(
      "The BETWEEN operator requires {}; lower bound operand: AttributeValue: {}, upper bound "
      "operand: AttributeValue: {}",
      order ? "upper bound to be greater than or equal to lower bound"
            : "same data type for lower and upper bounds",
      Show(*from), Show(*to)));
}

Operand SizeOperand(Operand operand) {
  if (const auto* const value = std::get_if<values::Value>(&operand.what)) {
    return {values::Number(*LengthOf(*value))};
  }
  return {Operand::SizeOf{std::move(std::get<Path>(operand.what))}};
}

class ConditionBuilder {
 public:
  explicit ConditionBuilder(References& references) : references_(references) {}

  Result<Condition> Run(const Script& script) {
    const std::size_t operators = CountOperators(script);
    for (const Step& step : script) {
      if (const Status status = Take(step); !status) {
        return status.error();
      }
      // Such a condition is refused once everything else in it was checked; until then it must not
      // grow deeper than the stack bears.
      if (operators > kOperatorsMax && !conditions_.empty()) {
        conditions_.back() = Condition{};
      }
    }
    if (operators > kOperatorsMax) {
      return Wrong(
          fmt::format("The expression contains too many operators; operator count: {}", operators));
    }
    return std::move(conditions_.back());
  }

 private:
  Status Take(const Step& step);
  Status TakeCall(const Step& step);
  Status TakeTypeTest(Operands operands);
  Status TakeCompare(const Step& step);
  Status TakeBetween();
  Status TakeIn(const Step& step);

  template <typename T>
  Status Push(Result<T> what) {
    if (!what) {
      return what.error();
    }
    operands_.push_back({std::move(*what)});
    return {};
  }
  template <typename T>
  Status Have(T what) {
    conditions_.push_back({std::move(what)});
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
  // One of AND or OR, with as many conditions as stand side by side.
  template <typename T>
  Status Join() {
    Condition right = PopCondition();
    if (auto* const left = std::get_if<T>(&conditions_.back().what);
        left != nullptr && !left->inner.empty()) {
      left->inner.push_back(std::move(right));
      return {};
    }
    T joined;
    joined.inner.push_back(PopCondition());
    joined.inner.push_back(std::move(right));
    return Have(std::move(joined));
  }

  References& references_;
  Operands operands_;
  std::vector<Condition> conditions_;
};

Status ConditionBuilder::Take(const Step& step) {
  switch (step.kind) {
    case Kind::kPath:
      return Push(references_.PathOf(step));
    case Kind::kValue:
      return Push(references_.ValueOf(step));
    case Kind::kCall:
      return TakeCall(step);
    case Kind::kCompare:
      return TakeCompare(step);
    case Kind::kBetween:
      return TakeBetween();
    case Kind::kIn:
      return TakeIn(step);
    case Kind::kNot: {
      Not inverse;
      inverse.inner.push_back(PopCondition());
      return Have(std::move(inverse));
    }
    case Kind::kAnd:
      return Join<All>();
    case Kind::kOr:
      return Join<Any>();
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

Status ConditionBuilder::TakeCompare(const Step& step) {
  Operands operands = PopOperands(2);
  const std::string_view text = references_.Text(step);
  const Comparison how = ComparisonOf(references_.Symbol(step));
  Status status = CheckDistinct(operands, text);
  if (status && how != Comparison::kEqual && how != Comparison::kNotEqual) {
    status = CheckTypes(operands, text, HasOrder);
  }
  return status ? Have(Compare{how, std::move(operands[0]), std::move(operands[1])}) : status;
}

Status ConditionBuilder::TakeBetween() {
  Operands operands = PopOperands(3);
  const std::string_view text = "BETWEEN";
  Status status = CheckDistinct(operands, text);
  if (status) {
    status = CheckTypes(operands, text, HasOrder);
  }
  if (status) {
    status = CheckBounds(operands[1], operands[2]);
  }
  return status
             ? Have(Between{std::move(operands[0]), std::move(operands[1]), std::move(operands[2])})
             : status;
}

Status ConditionBuilder::TakeIn(const Step& step) {
  Operands choices = PopOperands(step.operands);
  Operand what = PopOperands(1).front();
  if (choices.size() > kChoicesMax) {
    return Wrong(
        fmt::format("The IN operator is provided with too many operands; number of operands: {}",
                    choices.size()));
  }
  return Have(In{std::move(what), std::move(choices)});
}

Status ConditionBuilder::TakeCall(const Step& step) {
  const std::string_view name = references_.Text(step);
  const Result<Function> function = FunctionOf(step, name, Dialect::kCondition);
  if (!function) {
    return function.error();
  }
  Operands operands = PopOperands(step.operands);
  if (const Status status = CheckDistinct(operands, name); !status) {
    return status;
  }
  switch (*function) {
    case Function::kAttributeExists:
    case Function::kAttributeNotExists: {
      Path* const path = std::get_if<Path>(&operands[0].what);
      return path == nullptr
                 ? NeedsPath(name)
                 : Have(Exists{std::move(*path), *function == Function::kAttributeExists});
    }
    case Function::kAttributeType:
      return TakeTypeTest(std::move(operands));
    case Function::kBeginsWith: {
      const Status status = CheckTypes(operands, name, HasBytes);
      return status ? Have(BeginsWith{std::move(operands[0]), std::move(operands[1])}) : status;
    }
    case Function::kContains:
      return Have(Contains{std::move(operands[0]), std::move(operands[1])});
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

Status ConditionBuilder::TakeTypeTest(Operands operands) {
  constexpr std::string_view kTypes = "{S,SS,N,NS,B,BS,BOOL,NULL,L,M}";
  const auto* const value = std::get_if<values::Value>(&operands[1].what);
  const auto* const name = value == nullptr ? nullptr : value->As<std::string>();
  if (name == nullptr) {
    return WrongOperandType("attribute_type",
                            value == nullptr ? kTypes : values::TypeName(value->type()));
  }
  const std::optional<values::Type> type = values::TypeNamed(*name);
  if (!type) {
    return Wrong(
        fmt::format("Invalid attribute type name found; type: {}, valid types: {}", *name, kTypes));
  }
  return Have(HasType{std::move(operands[0]), *type});
}

}  // namespace

Result<Condition> BuildCondition(const Script& script, References& references) {
  return ConditionBuilder(references).Run(script);
}

}  // namespace holdfast::expression
