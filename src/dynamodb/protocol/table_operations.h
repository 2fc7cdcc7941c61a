// Declares the table operations that are implemented in separate files, and their shared helpers.
// FindTableOperation finds all table operations by name.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "dynamodb/items/requests.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

ApiResponse CreateTable(const Context& context, const JsonObject& request);
ApiResponse UpdateTable(const Context& context, const JsonObject& request);

ApiResponse UpdateTimeToLive(const Context& context, const JsonObject& request);
ApiResponse DescribeTimeToLive(const Context& context, const JsonObject& request);
ApiResponse UpdateContinuousBackups(const Context& context, const JsonObject& request);
ApiResponse DescribeContinuousBackups(const Context& context, const JsonObject& request);

ApiResponse EnableKinesisStreamingDestination(const Context& context, const JsonObject& request);
ApiResponse DisableKinesisStreamingDestination(const Context& context, const JsonObject& request);
ApiResponse UpdateKinesisStreamingDestination(const Context& context, const JsonObject& request);
ApiResponse DescribeKinesisStreamingDestination(const Context& context, const JsonObject& request);

ApiResponse TagResource(const Context& context, const JsonObject& request);
ApiResponse UntagResource(const Context& context, const JsonObject& request);
ApiResponse ListTagsOfResource(const Context& context, const JsonObject& request);

// Returns the table including uncommitted changes, as the basis for a further change.
items::Outcome<items::Table> FindUncommittedTable(const Context& context, const std::string& name);
// Returns the committed table.
items::Outcome<items::Table> FindCommittedTable(const Context& context, const std::string& name);

// Implements an operation that only describes the table in TableName. `write` adds the members of
// the response object.
ApiResponse RespondForTable(const Context& context, const JsonObject& request,
                            const std::function<void(const items::Table&, JsonWriter&)>& write);

// Returns {"TableDescription": ...}.
ApiResponse DescriptionResponse(const items::Table& table, const Context& context,
                                std::string_view status);

}  // namespace holdfast::dynamodb
