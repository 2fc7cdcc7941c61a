// Converts the parameters that DynamoDB had before expressions into the same structures as parsed
// expressions. Errors are kInvalidArgument with the message of DynamoDB's ValidationException.
// Members of the wrong JSON type count as absent.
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

// LegacyUpdate fails with this message as soon as the values to store exceed the size of an item.
inline constexpr std::string_view kUpdateTooLarge =
    "Item size to update has exceeded the maximum allowed size";

// `parameter` is Expected, QueryFilter, ScanFilter or KeyConditions. ConditionalOperator joins the
// entries of the first three. Returns nullopt if the request has no such condition.
Result<std::optional<expression::Condition>> LegacyCondition(
    const JsonObject& request, std::string_view parameter,
    MessageStyle style = MessageStyle::kCurrent);
// Converts AttributeUpdates.
Result<expression::Update> LegacyUpdate(const JsonObject& request,
                                        MessageStyle style = MessageStyle::kCurrent);
// Converts AttributesToGet. Returns nullopt if it is absent.
Result<std::optional<std::vector<expression::Path>>> LegacyProjection(const JsonObject& request);

}  // namespace holdfast::dynamodb
