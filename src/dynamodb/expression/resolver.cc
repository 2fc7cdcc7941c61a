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

namespace holdfast::expression {
namespace {

// An expression of 4096 bytes could have a thousand copies of something large.
constexpr std::size_t kExpandedNameBytesMax = std::size_t{1} << 20U;
constexpr std::size_t kValueBytesMax = std::size_t{16} << 20U;
constexpr const char* kTooLong = "Expression size has exceeded the maximum allowed size;";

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

// size() is a number and no condition, and the others the reverse. A list that was put together
// cannot be an operand.
bool FitsPlace(Function function, bool alone) {
  return function == Function::kIfNotExists || alone == (function != Function::kSize);
}

Result<std::uint32_t> IndexOf(std::string_view digits) {
  std::uint32_t index = 0;
  const auto end = digits.data() + digits.size();
  if (std::from_chars(digits.data(), end, index).ec != std::errc() ||
      index > static_cast<std::uint32_t>(std::numeric_limits<std::int32_t>::max())) {
    return Wrong(fmt::format("List index is not within the allowable range; index: [{}]", digits));
  }
  return index;
}

struct PathLess {
  bool operator()(const Path* a, const Path* b) const {
    return std::tie(a->attribute, a->steps) < std::tie(b->attribute, b->steps);
  }
};

// Of two different paths: what is wrong with having both, or nothing.
const char* Clash(const Path& a, const Path& b) {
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

Result<std::string_view> References::NameOf(const Token& token) {
  if (token.kind != TokenKind::kNameReference) {
    if (IsReserved(token.text)) {
      return Wrong(
          fmt::format("Attribute name is a reserved keyword; reserved keyword: {}", token.text));
    }
    return token.text;
  }
  const std::string* const name = substitutions_.Name(token.text);
  if (name == nullptr) {
    return Wrong(fmt::format(
        "An expression attribute name used in the document path is not defined; attribute name: {}",
        token.text));
  }
  name_bytes_ += name->size();
  if (name_bytes_ > kExpandedNameBytesMax) {
    return Wrong(kTooLong);
  }
  return std::string_view(*name);
}

Result<Path> References::PathOf(const Step& step) {
  const Token* token = &tokens_[step.token];
  Result<std::string_view> name = NameOf(*token);
  if (!name) {
    return name.error();
  }
  Path path{std::string(*name), {}};
  while (true) {
    ++token;
    if (token->kind == TokenKind::kDot) {
      ++token;
      name = NameOf(*token);
      if (!name) {
        return name.error();
      }
      path.steps.emplace_back(std::string(*name));
    } else if (token->kind == TokenKind::kOpenIndex) {
      ++token;
      const Result<std::uint32_t> index = IndexOf(token->text);
      if (!index) {
        return index.error();
      }
      path.steps.emplace_back(*index);
      ++token;
    } else {
      return path;
    }
  }
}

Result<values::Value> References::ValueOf(const Step& step) {
  const values::Value* const value = substitutions_.Value(Text(step));
  if (value == nullptr) {
    return Wrong(fmt::format(
        "An expression attribute value used in expression is not defined; attribute value: {}",
        Text(step)));
  }
  value_bytes_ += values::SizeOf(*value);
  if (value_bytes_ > kValueBytesMax) {
    return Wrong(kTooLong);
  }
  return *value;
}

Result<Function> FunctionOf(const Step& call, std::string_view name, Dialect dialect) {
  const auto* const rule = std::find_if(kFunctions.begin(), kFunctions.end(),
                                        [&](const FunctionRule& one) { return one.name == name; });
  if (rule == kFunctions.end()) {
    return Wrong(fmt::format("Invalid function name; function: {}", name));
  }
  if (rule->dialect != dialect) {
    return Wrong(fmt::format("The function is not allowed in {} expression; function: {}",
                             dialect == Dialect::kUpdate ? "an update" : "a condition", name));
  }
  if (!FitsPlace(rule->function, call.alone)) {
    return Wrong(fmt::format(
        "The function is not allowed to be used this way in an expression; function: {}", name));
  }
  if (call.operands != rule->operands) {
    return Wrong(
        fmt::format("Incorrect number of operands for operator or function; operator or function: "
                    "{}, number of operands: {}",
                    name, call.operands));
  }
  return rule->function;
}

Error WrongOperandType(std::string_view function, std::string_view type) {
  return Wrong(
      fmt::format("Incorrect operand type for operator or function; operator or function: {}, "
                  "operand type: {}",
                  function, type));
}

Error NeedsPath(std::string_view function) {
  return Wrong(fmt::format(
      "Operator or function requires a document path; operator or function: {}", function));
}

std::string Describe(const Path& path) {
  std::string text = "[" + path.attribute;
  for (const auto& step : path.steps) {
    const std::uint32_t* const index = std::get_if<std::uint32_t>(&step);
    text += index != nullptr ? fmt::format(", [{}]", *index) : ", " + std::get<std::string>(step);
  }
  return text + "]";
}

// Among paths that are apart, whatever clashes with a new one is next to it in their order: a
// prefix stands right before what it begins, and names stand before indexes.
Status CheckApart(const std::vector<const Path*>& paths) {
  std::set<const Path*, PathLess> seen;
  for (const Path* const path : paths) {
    const auto next = seen.lower_bound(path);
    const Path* const neighbors[] = {next == seen.begin() ? nullptr : *std::prev(next),
                                     next == seen.end() ? nullptr : *next};
    for (const Path* const other : neighbors) {
      if (const char* const clash = other == nullptr ? nullptr : Clash(*other, *path)) {
        return Wrong(
            fmt::format("Two document paths {} with each other; must remove or rewrite one of "
                        "these paths; path one: {}, path two: {}",
                        clash, Describe(*other), Describe(*path)));
      }
    }
    seen.insert(next, path);
  }
  return {};
}

}  // namespace holdfast::expression
