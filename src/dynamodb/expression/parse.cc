// Runs the stages of parsing: the lexer, the postfix parser and a builder.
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
    return ValidationError(fmt::format(
        "Expression size has exceeded the maximum allowed size; expression size: {}", text.size()));
  }
  if (tokens.size() == 1) {
    return ValidationError("The expression can not be empty;");
  }
  return {};
}

template <typename T>
Result<T> Parse(std::string_view parameter, std::string_view text, Dialect dialect,
                Substitutions& substitutions, Result<T> (*build)(const Program&, Resolver&)) {
  const auto reject = [&](std::string_view message) {
    return ValidationError(fmt::format("Invalid {}: {}", parameter, message));
  };
  const std::vector<Token> tokens = Tokenize(text.substr(0, kExpressionBytesMax + 1), dialect);
  if (const Status status = CheckSize(text, tokens); !status) {
    return reject(status.error().message);
  }
  const std::variant<Program, std::string> program = ParseToPostfix(tokens, dialect);
  if (const auto* const error = std::get_if<std::string>(&program)) {
    return reject(*error);
  }
  Resolver resolver(tokens, substitutions);
  Result<T> built = build(std::get<Program>(program), resolver);
  if (!built) {
    return reject(built.error().message);
  }
  return built;
}

Result<Condition> BuildKeyCondition(const Program& program, Resolver& resolver) {
  Result<Condition> condition = BuildCondition(program, resolver);
  if (condition) {
    if (const Status status = CheckKeyCondition(*condition); !status) {
      return status.error();
    }
  }
  return condition;
}

Result<std::vector<Path>> BuildProjection(const Program& program, Resolver& resolver) {
  std::vector<Path> paths;
  paths.reserve(program.size());
  std::vector<const Path*> pointers;
  for (const Instruction& instruction : program) {
    Result<Path> path = resolver.ResolvePath(instruction);
    if (!path) {
      return path.error();
    }
    paths.push_back(std::move(*path));
    pointers.push_back(&paths.back());
  }
  if (const Status status = CheckDisjoint(pointers); !status) {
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
