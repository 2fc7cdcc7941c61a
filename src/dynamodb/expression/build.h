// From steps to what is evaluated, with all checks that need no item. Errors lack the name of the
// parameter.
#pragma once

#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/postfix.h"
#include "dynamodb/expression/resolver.h"
#include "dynamodb/expression/update.h"
#include "holdfast/result.h"

namespace holdfast::expression {

Result<Condition> BuildCondition(const Script& script, References& references);
Result<Update> BuildUpdate(const Script& script, References& references);

}  // namespace holdfast::expression
