// Describes tables in DynamoDB's JSON format.
#pragma once

#include <string>
#include <string_view>

#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

// The names of the entries in Table::passive_settings. Most are also the name of the member in the
// description. The value "null" means that the setting is absent.
constexpr std::string_view kTableClassSummary = "TableClassSummary";
constexpr std::string_view kSseDescription = "SSEDescription";
constexpr std::string_view kOnDemandThroughput = "OnDemandThroughput";
constexpr std::string_view kWarmThroughput = "WarmThroughput";  // stored without its status
// This is set only for a stream that --ignore-streams has left disabled.
constexpr std::string_view kStreamSpecification = "StreamSpecification";
constexpr std::string_view kBilledByRequestSince = "LastUpdateToPayPerRequestDateTime";
// This is "null" if point-in-time recovery is off.
constexpr std::string_view kRecoveryPeriod = "RecoveryPeriodInDays";

// The warm throughput that DynamoDB reports for a new on-demand table or index.
constexpr items::Throughput kWarmOnDemand{.read = 12'000, .write = 4'000};

// Returns the name of a setting of an index, such as "by_name/WarmThroughput". If `index` is
// empty, it returns the name of the table's own setting.
std::string IndexSettingName(std::string_view index, std::string_view setting);

// Formats a time as a JSON number of seconds since 1970, such as 1700000000.123.
std::string FormatEpochSeconds(WallTime time);

// Returns a passive setting as JSON, or an empty string if it is absent.
std::string_view FindSetting(const items::Table& table, std::string_view name);

// Returns "UPDATING" while an index is being backfilled, and otherwise "ACTIVE".
std::string_view StatusOf(const items::Table& table);

// Writes the member KeySchema.
void WriteKeySchema(const items::KeySchema& key, JsonWriter& out);

// The caller passes `status`, because CreateTable and UpdateTable report a transitional one.
void WriteTable(const items::Table& table, const Context& context, std::string_view status,
                JsonWriter& out);
// Writes the shorter description that DeleteTable returns.
void WriteDeletedTable(const items::Table& table, const Context& context, JsonWriter& out);

}  // namespace holdfast::dynamodb
