// The parameters that DynamoDB had before expressions, as what expressions give. Errors are
// kInvalidArgument, and their message is the text that DynamoDB sends with a ValidationException.
// Members of a wrong JSON type count as absent.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/path.h"
#include "dynamodb/expression/update.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/value_json.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb {

// `parameter`: Expected, QueryFilter, ScanFilter or KeyConditions. ConditionalOperator joins the
// parts of the first three. Nothing: the request has no such condition.
Result<std::optional<expression::Condition>> LegacyCondition(const JsonObject& request,
                                                             std::string_view parameter,
                                                             Wording wording = Wording::kCurrent);
// AttributeUpdates.
Result<expression::Update> LegacyUpdate(const JsonObject& request,
                                        Wording wording = Wording::kCurrent);
// AttributesToGet.
Result<std::optional<std::vector<expression::Path>>> LegacyProjection(const JsonObject& request);

}  // namespace holdfast::dynamodb
