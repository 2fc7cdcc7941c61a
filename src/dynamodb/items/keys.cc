// Validates key attributes against a table's schema and builds storage keys from them.
#include "dynamodb/items/keys.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/check.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

constexpr const char* kKeyMismatch = "The provided key element does not match the schema";

std::size_t BytesOf(const values::Value& value) {
  if (const auto* text = value.As<std::string>()) {
    return text->size();
  }
  const auto* binary = value.As<values::Binary>();
  return binary == nullptr ? 1 : binary->bytes.size();  // A number is never empty.
}

std::optional<ActionError> CheckEmpty(const KeyPart& part, const values::Value& value) {
  if (BytesOf(value) > 0) {
    return std::nullopt;
  }
  const char* type = part.type == values::Type::kString ? "string" : "binary";
  return ActionError{.message = fmt::format(
                         "One or more parameter values are not valid. The AttributeValue for a key "
                         "attribute cannot contain an empty {} value. Key: {}",
                         type, part.name),
                     .rejects_transaction = true};
}

std::optional<ActionError> CheckLength(const values::Value& partition, const values::Value* sort) {
  if (BytesOf(partition) > kPartitionKeyBytesMax) {
    return ActionError{
        .message = fmt::format(
            "One or more parameter values were invalid: Size of hashkey has exceeded the "
            "maximum size limit of{} bytes",
            kPartitionKeyBytesMax)};
  }
  if (sort != nullptr && BytesOf(*sort) > kSortKeyBytesMax) {
    return ActionError{
        .message = fmt::format(
            "One or more parameter values were invalid: Aggregated size of all range keys "
            "has exceeded the size limit of {} bytes",
            kSortKeyBytesMax)};
  }
  return std::nullopt;
}

const values::Value& KeyValue(const KeyPart& part, const values::Map& item) {
  const values::Value* value = item.Find(part.name);
  HF_CHECK(value != nullptr && value->type() == part.type,
           "key attributes are validated before a key is built from them");
  return *value;
}

// Returns null if the schema has no sort key.
const values::Value* SortKeyValue(const KeySchema& key, const values::Map& item) {
  return key.sort.has_value() ? &KeyValue(*key.sort, item) : nullptr;
}

std::string BuildStorageKey(std::string_view base, const values::Value& partition,
                            const values::Value* sort) {
  std::string key = PartitionPrefix(base, partition);
  if (sort != nullptr) {
    values::AppendOrdered(*sort, key);
  }
  return key;
}

// Checks the lengths of the key values, whose types must already match the schema.
ActionResult<std::string> CheckedStorageKey(const Table& table, const values::Value& partition,
                                            const values::Value* sort) {
  if (std::optional<ActionError> empty = CheckEmpty(table.key.partition, partition)) {
    return std::move(*empty);
  }
  if (sort != nullptr) {
    if (std::optional<ActionError> empty = CheckEmpty(*table.key.sort, *sort)) {
      return std::move(*empty);
    }
  }
  if (std::optional<ActionError> too_long = CheckLength(partition, sort)) {
    return std::move(*too_long);
  }
  return BuildStorageKey(ItemPrefix(table.id), partition, sort);
}

std::optional<ActionError> CheckPart(const KeyPart& part, const values::Map& item) {
  const values::Value* value = item.Find(part.name);
  if (value == nullptr) {
    return ActionError{
        .message =
            fmt::format("One or more parameter values were invalid: Missing the key {} in the item",
                        part.name)};
  }
  if (value->type() != part.type) {
    return ActionError{.message = fmt::format(
                           "One or more parameter values were invalid: Type mismatch for key {} "
                           "expected: {} actual: {}",
                           part.name, TypeName(part.type), TypeName(value->type()))};
  }
  return std::nullopt;
}

std::optional<ActionError> CheckIndexPart(const Index& index, const KeyPart& part,
                                          const values::Map& item) {
  const values::Value* value = item.Find(part.name);
  if (value == nullptr) {
    return std::nullopt;
  }
  if (value->type() != part.type) {
    return ActionError{
        .message =
            fmt::format("One or more parameter values were invalid: Type mismatch for Index Key {} "
                        "Expected: {} Actual: {} IndexName: {}",
                        part.name, TypeName(part.type), TypeName(value->type()), index.name)};
  }
  if (BytesOf(*value) == 0) {
    const char* type = part.type == values::Type::kString ? "string" : "binary";
    return ActionError{
        .message = fmt::format(
            "One or more parameter values are not valid. A value specified for a secondary "
            "index key is not supported. The AttributeValue for a key attribute cannot "
            "contain an empty {} value. IndexName: {}, IndexKey: {}",
            type, index.name, part.name)};
  }
  return std::nullopt;
}

void AppendPrimaryKey(const Table& table, const values::Map& item, std::string& out) {
  values::AppendOrdered(KeyValue(table.key.partition, item), out);
  if (table.key.sort.has_value()) {
    values::AppendOrdered(KeyValue(*table.key.sort, item), out);
  }
}

void CopyAttribute(const KeyPart& part, const values::Map& from, values::Map& to) {
  if (const values::Value* value = from.Find(part.name)) {
    to.Set(part.name, *value);
  }
}

void CopyKey(const KeySchema& key, const values::Map& from, values::Map& to) {
  CopyAttribute(key.partition, from, to);
  if (key.sort.has_value()) {
    CopyAttribute(*key.sort, from, to);
  }
}

}  // namespace

ActionResult<std::string> StorageKeyForKey(const Table& table, const values::Map& key) {
  const values::Value* partition = key.Find(table.key.partition.name);
  const values::Value* sort = table.key.sort.has_value() ? key.Find(table.key.sort->name) : nullptr;
  const bool fits =
      key.size() == (table.key.sort.has_value() ? 2 : 1) && partition != nullptr &&
      partition->type() == table.key.partition.type &&
      (!table.key.sort.has_value() || (sort != nullptr && sort->type() == table.key.sort->type));
  if (!fits) {
    return ActionError{.message = kKeyMismatch};
  }
  return CheckedStorageKey(table, *partition, sort);
}

ActionResult<std::string> StorageKeyForItem(const Table& table, const values::Map& item) {
  if (std::optional<ActionError> error = CheckPart(table.key.partition, item)) {
    return std::move(*error);
  }
  if (table.key.sort.has_value()) {
    if (std::optional<ActionError> error = CheckPart(*table.key.sort, item)) {
      return std::move(*error);
    }
  }
  return CheckedStorageKey(table, *item.Find(table.key.partition.name),
                           table.key.sort.has_value() ? item.Find(table.key.sort->name) : nullptr);
}

bool HasPrimaryKey(const Table& table, const values::Map& item) {
  const auto has = [&item](const KeyPart& part) {
    const values::Value* value = item.Find(part.name);
    return value != nullptr && value->type() == part.type;
  };
  return has(table.key.partition) && (!table.key.sort.has_value() || has(*table.key.sort));
}

std::string StorageKeyForStoredItem(const Table& table, const values::Map& item) {
  return BuildStorageKey(ItemPrefix(table.id), KeyValue(table.key.partition, item),
                         SortKeyValue(table.key, item));
}

std::optional<ActionError> CheckIndexKeys(const Table& table, const values::Map& item) {
  for (const Index& index : table.indexes) {
    if (std::optional<ActionError> error = CheckIndexPart(index, index.key.partition, item)) {
      return error;
    }
    if (index.key.sort.has_value()) {
      if (std::optional<ActionError> error = CheckIndexPart(index, *index.key.sort, item)) {
        return error;
      }
    }
    const values::Value* partition = item.Find(index.key.partition.name);
    const values::Value* sort =
        index.key.sort.has_value() ? item.Find(index.key.sort->name) : nullptr;
    if (partition != nullptr) {
      if (std::optional<ActionError> error = CheckLength(*partition, sort)) {
        return error;
      }
    }
  }
  return std::nullopt;
}

bool IsInIndex(const Index& index, const values::Map& item) {
  const auto fits = [&item](const KeyPart& part, std::size_t bytes_max) {
    const values::Value* value = item.Find(part.name);
    return value != nullptr && value->type() == part.type && BytesOf(*value) > 0 &&
           BytesOf(*value) <= bytes_max;
  };
  return fits(index.key.partition, kPartitionKeyBytesMax) &&
         (!index.key.sort.has_value() || fits(*index.key.sort, kSortKeyBytesMax));
}

std::string IndexEntryKey(const Table& table, const Index& index, const values::Map& item) {
  std::string key =
      BuildStorageKey(IndexPrefix(table.id, index.id), KeyValue(index.key.partition, item),
                      SortKeyValue(index.key, item));
  AppendPrimaryKey(table, item, key);
  return key;
}

values::Map KeyAttributes(const Table& table, const Index* index, const values::Map& item) {
  values::Map key;
  key.Reserve(index == nullptr ? 2 : 4);
  CopyKey(table.key, item, key);
  if (index != nullptr) {
    CopyKey(index->key, item, key);
  }
  return key;
}

}  // namespace holdfast::items
