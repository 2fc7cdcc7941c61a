// Resolves and validates the paths, values and functions of an expression.
#include "dynamodb/expression/resolver.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <iterator>
#include <limits>
#include <set>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/expression/errors.h"
#include "dynamodb/expression/reserved_words.h"
#include "dynamodb/values/limits.h"

namespace holdfast::expression {
namespace {

// These limits bound expansion: an expression of 4096 bytes could refer to a large name or value a
// thousand times.
constexpr std::size_t kExpandedNameBytesMax = std::size_t{1} << 20U;
constexpr std::size_t kValueBytesMax = std::size_t{16} << 20U;
constexpr const char* kTooLong = "Expression size has exceeded the maximum allowed size;";

// Each name and each list index of a path is one level.
constexpr std::size_t kPathLevelsMax = 32;

struct FunctionRule {
  std::string_view name;
  Function function;
  Dialect dialect;
  std::uint32_t operands;
};
constexpr std::array kFunctions = {
    FunctionRule{"attribute_exists", Function::kAttributeExists, Dialect::kCondition, 1},
    FunctionRule{"attribute_not_exists", Function::kAttributeNotExists, Dialect::kCondition, 1},
    FunctionRule{"attribute_type", Function::kAttributeType, Dialect::kCondition, 2},
    FunctionRule{"begins_with", Function::kBeginsWith, Dialect::kCondition, 2},
    FunctionRule{"contains", Function::kContains, Dialect::kCondition, 2},
    FunctionRule{"size", Function::kSize, Dialect::kCondition, 1},
    FunctionRule{"if_not_exists", Function::kIfNotExists, Dialect::kUpdate, 2},
    FunctionRule{"list_append", Function::kListAppend, Dialect::kUpdate, 2},
};

// size() may only be an operand, and if_not_exists may appear anywhere. All other functions,
// including list_append, must stand alone.
bool IsAllowedInPosition(Function function, bool standalone) {
  return function == Function::kIfNotExists || standalone == (function != Function::kSize);
}

Result<std::uint32_t> ParseListIndex(std::string_view digits) {
  std::uint32_t index = 0;
  const auto end = digits.data() + digits.size();
  if (std::from_chars(digits.data(), end, index).ec != std::errc() ||
      index > static_cast<std::uint32_t>(std::numeric_limits<std::int32_t>::max())) {
    return ValidationError(
        fmt::format("List index is not within the allowable range; index: [{}]", digits));
  }
  return index;
}

struct PathLess {
  bool operator()(const Path* a, const Path* b) const {
    return std::tie(a->attribute, a->steps) < std::tie(b->attribute, b->steps);
  }
};

// Returns "overlap" or "conflict" if the two paths cannot be used together, and null otherwise.
const char* FindConflict(const Path& a, const Path& b) {
  if (a.attribute != b.attribute) {
    return nullptr;
  }
  const auto [in_a, in_b] =
      std::mismatch(a.steps.begin(), a.steps.end(), b.steps.begin(), b.steps.end());
  if (in_a == a.steps.end() || in_b == b.steps.end()) {
    return "overlap";
  }
  return in_a->index() == in_b->index() ? nullptr : "conflict";
}

}  // namespace

Result<std::string_view> Resolver::ResolveName(const Token& token) {
  if (token.kind != TokenKind::kNameReference) {
    if (IsReserved(token.text)) {
      return ValidationError(
          fmt::format("Attribute name is a reserved keyword; reserved keyword: {}", token.text));
    }
    return token.text;
  }
  const std::string* const name = substitutions_.Name(token.text);
  if (name == nullptr) {
    return ValidationError(fmt::format(
        "An expression attribute name used in the document path is not defined; attribute name: {}",
        token.text));
  }
  name_bytes_ += name->size();
  if (name_bytes_ > kExpandedNameBytesMax) {
    return ValidationError(kTooLong);
  }
  return std::string_view(*name);
}

Result<Path> Resolver::ResolvePath(const Instruction& instruction) {
  const Token* token = &tokens_[instruction.token];
  Result<std::string_view> name = ResolveName(*token);
  if (!name) {
    return name.error();
  }
  Path path{std::string(*name), {}};
  while (true) {
    ++token;
    if (token->kind == TokenKind::kDot) {
      ++token;
      name = ResolveName(*token);
      if (!name) {
        return name.error();
      }
      path.steps.emplace_back(std::string(*name));
    } else if (token->kind == TokenKind::kOpenIndex) {
      ++token;
      const Result<std::uint32_t> index = ParseListIndex(token->text);
      if (!index) {
        return index.error();
      }
      path.steps.emplace_back(*index);
      ++token;
    } else {
      break;
    }
  }
  if (const std::size_t levels = 1 + path.steps.size(); levels > kPathLevelsMax) {
    return ValidationError(
        fmt::format("The document path has too many nesting levels; nesting levels: {}", levels));
  }
  return path;
}

Result<values::Value> Resolver::ResolveValue(const Instruction& instruction) {
  const values::Value* const value = substitutions_.Value(Text(instruction));
  if (value == nullptr) {
    return ValidationError(fmt::format(
        "An expression attribute value used in expression is not defined; attribute value: {}",
        Text(instruction)));
  }
  value_bytes_ += values::SizeOf(*value);
  if (value_bytes_ > kValueBytesMax || substitutions_.value_memory() > values::kMemberMemoryMax) {
    return ValidationError(kTooLong);
  }
  return *value;
}

Result<Function> ResolveFunction(const Instruction& call, std::string_view name, Dialect dialect) {
  const auto* const rule = std::find_if(kFunctions.begin(), kFunctions.end(),
                                        [&](const FunctionRule& one) { return one.name == name; });
  if (rule == kFunctions.end()) {
    return ValidationError(fmt::format("Invalid function name; function: {}", name));
  }
  if (rule->dialect != dialect) {
    return ValidationError(fmt::format("The function is not allowed in {} expression; function: {}",
                                       dialect == Dialect::kUpdate ? "an update" : "a condition",
                                       name));
  }
  if (!IsAllowedInPosition(rule->function, call.standalone)) {
    return ValidationError(fmt::format(
        "The function is not allowed to be used this way in an expression; function: {}", name));
  }
  if (call.operands != rule->operands) {
    return ValidationError(
        fmt::format("Incorrect number of operands for operator or function; operator or function: "
                    "{}, number of operands: {}",
                    name, call.operands));
  }
  return rule->function;
}

Error OperandTypeError(std::string_view function, std::string_view type) {
  return ValidationError(
      fmt::format("Incorrect operand type for operator or function; operator or function: {}, "
                  "operand type: {}",
                  function, type));
}

Error PathRequiredError(std::string_view function) {
  return ValidationError(fmt::format(
      "Operator or function requires a document path; operator or function: {}", function));
}

std::string FormatPath(const Path& path) {
  std::string text = "[" + path.attribute;
  for (const auto& step : path.steps) {
    const std::uint32_t* const index = std::get_if<std::uint32_t>(&step);
    text += index != nullptr ? fmt::format(", [{}]", *index) : ", " + std::get<std::string>(step);
  }
  return text + "]";
}

// In a sorted set of disjoint paths, only the neighbors of a new path can conflict with it: a
// prefix sorts directly before its extensions, and names sort before indexes.
Status CheckDisjoint(const std::vector<const Path*>& paths) {
  std::set<const Path*, PathLess> seen;
  for (const Path* const path : paths) {
    const auto next = seen.lower_bound(path);
    const Path* const neighbors[] = {next == seen.begin() ? nullptr : *std::prev(next),
                                     next == seen.end() ? nullptr : *next};
    for (const Path* const other : neighbors) {
      if (const char* const conflict = other == nullptr ? nullptr : FindConflict(*other, *path)) {
        return ValidationError(
            fmt::format("Two document paths {} with each other; must remove or rewrite one of "
                        "these paths; path one: {}, path two: {}",
                        conflict, FormatPath(*other), FormatPath(*path)));
      }
    }
    seen.insert(next, path);
  }
  return {};
}

}  // namespace holdfast::expression
