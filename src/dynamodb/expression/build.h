// From steps to what is evaluated, with all checks that need no item. Errors lack the name of the
// parameter.
#pragma once

#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/references.h"
#include "dynamodb/expression/script.h"
#include "dynamodb/expression/update.h"
#include "holdfast/result.h"

namespace holdfast::expression {

Result<Condition> BuildCondition(const Script& script, References& references);
Result<Update> BuildUpdate(const Script& script, References& references);

}  // namespace holdfast::expression
