// Maps the key attributes of an item to its storage key, which is its key in the keyspace.
// Attributes that do not match the schema are rejected with DynamoDB's messages.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/values/value.h"

namespace holdfast::items {

// The reason why a single action fails.
struct ActionError {
  FailureCode code = FailureCode::kValidation;
  std::string message;
  // If true, a transaction fails with this error directly, not with a list of cancellation reasons.
  bool rejects_transaction = false;
  std::optional<values::Map> item = std::nullopt;
};
template <typename T>
using ActionResult = std::variant<T, ActionError>;

// Checks the total size of the partition key's and the sort key's attributes that the item has.
std::optional<ActionError> CheckKeyLength(const KeySchema& key, const values::Map& item);

// Returns the storage key for the `Key` of a request, which must have exactly the key attributes.
ActionResult<std::string> StorageKeyForKey(const Table& table, const values::Map& key);
// Returns the storage key for an item that a request wants to put.
ActionResult<std::string> StorageKeyForItem(const Table& table, const values::Map& item);
// Returns whether the item has the table's key attributes with the right types. Check this for a
// stored item before building keys from it, because stored bytes may be corrupt.
bool HasPrimaryKey(const Table& table, const values::Map& item);
// Returns the storage key of an item that satisfies HasPrimaryKey.
std::string StorageKeyForStoredItem(const Table& table, const values::Map& item);

// An item may lack the key attributes of an index, but those that it has must match its schema.
std::optional<ActionError> CheckIndexKeys(const Table& table, const values::Map& item);
// Returns whether the item has valid key attributes for the index, and so has an entry in it.
bool IsInIndex(const Index& index, const values::Map& item);

// Returns the storage key of the item's entry in the index, which it must be in. It ends with the
// item's primary key, so that items with the same index key have separate entries.
std::string IndexEntryKey(const Table& table, const Index& index, const values::Map& item);

// Returns the item's key attributes for the table and, unless `index` is null, for that index.
values::Map KeyAttributes(const Table& table, const Index* index, const values::Map& item);

}  // namespace holdfast::items
