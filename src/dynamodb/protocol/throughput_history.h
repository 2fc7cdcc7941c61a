// Records when the provisioned throughput of a table or global index was last increased and
// decreased, and how often it was decreased on the current day. Auto-scaling tools read this.
#pragma once

#include <string_view>

#include "common/base/time.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/protocol/json.h"

namespace holdfast::dynamodb {

// Adds the settings to `change` that record its effect on the throughput of the table and its
// indexes. A change of the billing mode is neither an increase nor a decrease.
void RecordThroughputChanges(const items::Table& table, WallTime now, items::TableChange& change);

// Writes the history as members of ProvisionedThroughput. `index` is empty for the table itself.
void WriteThroughputHistory(const items::Table& table, std::string_view index, WallTime now,
                            JsonWriter& out);

}  // namespace holdfast::dynamodb
