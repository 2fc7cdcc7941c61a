// The entry points for parsing expressions. An expression has at most 4096 bytes and 300 operators,
// and no nesting can overflow the stack. Errors are kInvalidArgument with the message of DynamoDB's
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

// `parameter` names the request member that holds the text, such as "ConditionExpression".
Result<Condition> ParseCondition(std::string_view parameter, std::string_view text,
                                 Substitutions& substitutions);
Result<Update> ParseUpdate(std::string_view text, Substitutions& substitutions);
Result<std::vector<Path>> ParseProjection(std::string_view text, Substitutions& substitutions);

}  // namespace holdfast::expression
