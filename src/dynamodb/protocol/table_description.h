// Tables as DynamoDB describes them.
#pragma once

#include <string>
#include <string_view>

#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

// Settings that have no effect here are kept in Table::remembered under these names, most as the
// member of the description that they become. A value "null" stands for none.
constexpr std::string_view kTableClassSummary = "TableClassSummary";
constexpr std::string_view kSseDescription = "SSEDescription";
constexpr std::string_view kOnDemandThroughput = "OnDemandThroughput";
constexpr std::string_view kWarmThroughput = "WarmThroughput";  // without its status
constexpr std::string_view kStreamSpecification = "StreamSpecification";
constexpr std::string_view kBilledByRequestSince = "LastUpdateToPayPerRequestDateTime";
constexpr std::string_view kRecoveryPeriod = "RecoveryPeriodInDays";  // of backups; null: off

// What every table and index that is billed by request can bear from its first day.
constexpr items::Throughput kWarmOnDemand{.read = 12'000, .write = 4'000};

// Of an index, such as "by_name/WarmThroughput".
std::string NameOfIndexSetting(std::string_view index, std::string_view setting);

// As a number of JSON.
std::string SecondsOf(WallTime time);

// JSON, or empty for none.
std::string_view Remembered(const items::Table& table, std::string_view name);

// "ACTIVE", or "UPDATING" while an index is being filled.
std::string_view StatusOf(const items::Table& table);

// `status`: of the table, since the replies that create and delete one differ from what it is.
void WriteTable(const items::Table& table, const Context& context, std::string_view status,
                JsonWriter& out);
// What is left to say of a table that is gone.
void WriteDeletedTable(const items::Table& table, const Context& context, JsonWriter& out);

}  // namespace holdfast::dynamodb
