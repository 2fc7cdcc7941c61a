// From the attributes of an item or a key to its place in the keyspace, with what DynamoDB says of
// those that do not fit the schema.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/values/value.h"

namespace holdfast::items {

// Why an action is refused.
struct Fault {
  Refusal why = Refusal::kValidation;
  std::string message;
  bool whole = false;  // within a transaction, it is refused as a whole instead of with reasons
  std::optional<values::Map> item = std::nullopt;
};
template <typename T>
using Or = std::variant<T, Fault>;

// Of a `Key` in a request: the key attributes and nothing else.
Or<std::string> PlaceOfKey(const Table& table, const values::Map& key);
// Of an item that is to be put.
Or<std::string> PlaceOfItem(const Table& table, const values::Map& item);
// Of an item that is stored.
std::string PlaceOfStored(const Table& table, const values::Map& item);

// An item may lack attributes that are keys of indexes, but what it has must fit them.
std::optional<Fault> CheckIndexKeys(const Table& table, const values::Map& item);
// Whether the item is in the index.
bool IsIn(const Index& index, const values::Map& item);

// In the key of an index entry behind those of the index: the key of the item itself.
void AppendPrimaryKey(const Table& table, const values::Map& item, std::string& out);
std::string PlaceOfEntry(const Table& table, const Index& index, const values::Map& item);

// The attributes of the key of the table, and of the index if there is one.
values::Map KeyAttributes(const Table& table, const Index* index, const values::Map& item);

}  // namespace holdfast::items
