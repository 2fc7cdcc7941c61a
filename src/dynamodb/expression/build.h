// Builds conditions and updates from a postfix program, and performs all checks that do not need an
// item. The caller adds the name of the request parameter to error messages.
#pragma once

#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/postfix.h"
#include "dynamodb/expression/resolver.h"
#include "dynamodb/expression/update.h"
#include "holdfast/result.h"

namespace holdfast::expression {

Result<Condition> BuildCondition(const Program& program, Resolver& resolver);
Result<Update> BuildUpdate(const Program& program, Resolver& resolver);

}  // namespace holdfast::expression
