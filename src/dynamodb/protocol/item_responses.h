// What the operations on items answer beside the items: consumed capacity, item collections, and
// what it was about.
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

// One for each table.
using AllConsumed = std::vector<items::Consumed>;
void AddTo(AllConsumed& sums, const items::Consumed& consumed);
items::HalfUnits TotalOf(const AllConsumed& sums);

// The member ConsumedCapacity, if it was asked for.
void WriteConsumed(const items::Consumed& consumed, Capacity capacity, JsonWriter& out);
// `transaction`: reads and writes are told apart.
void WriteConsumed(const AllConsumed& consumed, Capacity capacity, bool transaction,
                   JsonWriter& out);

// The key attributes of the item that is written. Null: there is no such table, and no key.
values::Map KeyOf(const items::Action& action, const items::Table* table);

// The member ItemCollectionMetrics: items with the same partition key, in tables with local
// indexes. Their size is not limited here, and always said to be below a gigabyte.
class Collections {
 public:
  explicit Collections(const items::Store& store) : store_(store) {}
  void Add(const items::Action& action);
  // Of one action, or by table.
  void WriteOne(JsonWriter& out) const;
  void WriteAll(JsonWriter& out) const;

 private:
  const items::Store& store_;
  std::map<std::string, std::vector<values::Map>> partitions_;  // by table, each once
};

// For the log and for rules of faults: a key such as `p="a",s=1`, and a reply that says what it was
// about.
std::string KeyText(const values::Map& key);
Reply Concerning(Reply&& reply, const std::string& table, const values::Map& key);

}  // namespace holdfast::dynamodb
