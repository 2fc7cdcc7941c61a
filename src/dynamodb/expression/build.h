// Builds conditions and updates from a postfix program, and performs all checks that do not need an
// item. The caller adds the name of the request parameter to error messages.
#pragma once

#include <cstddef>

#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/postfix.h"
#include "dynamodb/expression/resolver.h"
#include "dynamodb/expression/update.h"
#include "holdfast/result.h"

namespace holdfast::expression {

// Fails if an expression has more operators and function calls than DynamoDB allows.
Status CheckOperatorCount(std::size_t operators);

Result<Condition> BuildCondition(const Program& program, Resolver& resolver);
Result<Update> BuildUpdate(const Program& program, Resolver& resolver);

}  // namespace holdfast::expression
