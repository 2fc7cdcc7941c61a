// What BatchGetItem and BatchWriteItem have in common: RequestItems by table, and the check of all
// keys before anything is done.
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

// The members of RequestItems. None: it is absent, empty or of a wrong type, which is noted.
std::vector<const JsonMember*> TablesOf(const Members& members);
bool IsTableName(std::string_view name);

// Nothing: the key fits the table, which exists, and none of those before it is the same. `seen`:
// of one batch.
std::optional<Reply> CheckKey(const items::Table* table, const values::Map& key,
                              std::set<std::string>& seen);

}  // namespace holdfast::dynamodb
