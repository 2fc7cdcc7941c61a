// Expressions as text. Bounded: at most 4096 bytes, 300 operators, and a depth that the stack
// bears. Errors are kInvalidArgument, and their message is the text that DynamoDB sends with a
// ValidationException, such as `Invalid UpdateExpression: Syntax error; token: "!", near: "a !"`.
#pragma once

#include <string_view>
#include <vector>

#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/path.h"
#include "dynamodb/expression/substitutions.h"
#include "dynamodb/expression/update.h"
#include "holdfast/result.h"

namespace holdfast::expression {

constexpr std::size_t kExpressionBytesMax = 4096;
constexpr int kOperatorsMax = 300;

// `parameter`: the one that it came in, such as "ConditionExpression".
Result<Condition> ParseCondition(std::string_view parameter, std::string_view text,
                                 Substitutions& substitutions);
Result<Update> ParseUpdate(std::string_view text, Substitutions& substitutions);
Result<std::vector<Path>> ParseProjection(std::string_view text, Substitutions& substitutions);

}  // namespace holdfast::expression
