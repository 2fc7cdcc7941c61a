// The parts of responses that item operations share: consumed capacity, item collection metrics,
// and the table and key for the request log.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/store.h"
#include "dynamodb/protocol/item_request_parser.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/service.h"

namespace holdfast::dynamodb {

// The consumed capacity of a request, with one entry per table.
using ConsumedByTable = std::vector<items::ConsumedCapacity>;
void AddConsumed(ConsumedByTable& sums, const items::ConsumedCapacity& consumed);
items::HalfUnits TotalUnits(const ConsumedByTable& sums);

// Writes the member ConsumedCapacity, unless `capacity` is kNone.
void WriteConsumed(const items::ConsumedCapacity& consumed, CapacityDetail capacity,
                   JsonWriter& out);
// If `transaction` is true, each entry also has ReadCapacityUnits or WriteCapacityUnits.
void WriteConsumed(const ConsumedByTable& consumed, CapacityDetail capacity, bool transaction,
                   JsonWriter& out);

// Returns the key attributes of the item that the action writes, or an empty map if `table` is
// null.
values::Map KeyOf(const items::Action& action, const items::Table* table);

// Builds the member ItemCollectionMetrics. An item collection is the items with one partition key
// in a table with a local index. Its size is not limited here, and is always reported as below 1
// GB.
class ItemCollectionMetrics {
 public:
  explicit ItemCollectionMetrics(const items::Store& store) : store_(store) {}
  // Adds the collection that the action writes to, if its table has a local index.
  void Add(const items::Action& action);
  // WriteOne writes the form for a single write, and WriteAll the form that is grouped by table.
  void WriteOne(JsonWriter& out) const;
  void WriteAll(JsonWriter& out) const;

 private:
  const items::Store& store_;
  // The distinct partition keys of each table.
  std::map<std::string, std::vector<values::Map>> partitions_;
};

// Formats a key for the request log and for fault rules, such as `p="a",s=1`.
std::string FormatKey(const values::Map& key);
// Records the table and key in the response, for the request log.
ApiResponse WithTarget(ApiResponse&& response, const std::string& table, const values::Map& key);

}  // namespace holdfast::dynamodb
