#include "dynamodb/expression/parse.h"

#include <string>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "dynamodb/expression/build.h"
#include "dynamodb/expression/errors.h"
#include "dynamodb/expression/lexer.h"
#include "dynamodb/expression/postfix.h"
#include "dynamodb/expression/resolver.h"

namespace holdfast::expression {
namespace {

Status CheckSize(std::string_view text, const std::vector<Token>& tokens) {
  if (text.size() > kExpressionBytesMax) {
    return Wrong(fmt::format(
        "Expression size has exceeded the maximum allowed size; expression size: {}", text.size()));
  }
  if (tokens.size() == 1) {
    return Wrong("The expression can not be empty;");
  }
  return {};
}

template <typename T>
Result<T> Parse(std::string_view parameter, std::string_view text, Dialect dialect,
                Substitutions& substitutions, Result<T> (*build)(const Script&, References&)) {
  const auto refuse = [&](std::string_view message) {
    return Wrong(fmt::format("Invalid {}: {}", parameter, message));
  };
  const std::vector<Token> tokens = Tokenize(text.substr(0, kExpressionBytesMax + 1), dialect);
  if (const Status status = CheckSize(text, tokens); !status) {
    return refuse(status.error().message);
  }
  const std::variant<Script, std::string> script = ScriptOf(tokens, dialect);
  if (const auto* const fault = std::get_if<std::string>(&script)) {
    return refuse(*fault);
  }
  References references(tokens, substitutions);
  Result<T> built = build(std::get<Script>(script), references);
  if (!built) {
    return refuse(built.error().message);
  }
  return built;
}

Result<Condition> BuildKeyCondition(const Script& script, References& references) {
  Result<Condition> condition = BuildCondition(script, references);
  if (condition) {
    if (const Status status = CheckKeyCondition(*condition); !status) {
      return status.error();
    }
  }
  return condition;
}

Result<std::vector<Path>> BuildProjection(const Script& script, References& references) {
  std::vector<Path> paths;
  paths.reserve(script.size());
  std::vector<const Path*> pointers;
  for (const Step& step : script) {
    Result<Path> path = references.PathOf(step);
    if (!path) {
      return path.error();
    }
    paths.push_back(std::move(*path));
    pointers.push_back(&paths.back());
  }
  if (const Status status = CheckApart(pointers); !status) {
    return status.error();
  }
  return paths;
}

}  // namespace

Result<Condition> ParseCondition(std::string_view parameter, std::string_view text,
                                 Substitutions& substitutions) {
  return Parse(parameter, text, Dialect::kCondition, substitutions,
               parameter == "KeyConditionExpression" ? BuildKeyCondition : BuildCondition);
}

Result<Update> ParseUpdate(std::string_view text, Substitutions& substitutions) {
  return Parse("UpdateExpression", text, Dialect::kUpdate, substitutions, BuildUpdate);
}

Result<std::vector<Path>> ParseProjection(std::string_view text, Substitutions& substitutions) {
  return Parse("ProjectionExpression", text, Dialect::kProjection, substitutions, BuildProjection);
}

}  // namespace holdfast::expression
