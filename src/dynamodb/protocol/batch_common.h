// The validation that BatchGetItem and BatchWriteItem share. Both group their requests by table in
// RequestItems, and check all keys before they execute anything.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/service.h"
#include "dynamodb/values/value.h"

namespace holdfast::dynamodb {

// Returns the members of RequestItems. If it is absent, empty or of the wrong type, this records an
// error and returns none.
std::vector<const JsonMember*> ReadRequestItems(const MemberReader& members);
bool IsTableName(std::string_view name);

// Returns an error response if the table is null, the key does not match its schema, or the key is
// already in `seen`, which collects the keys of one batch.
std::optional<ApiResponse> CheckBatchKey(const items::Table* table, const values::Map& key,
                                         std::set<std::string>& seen);

}  // namespace holdfast::dynamodb
