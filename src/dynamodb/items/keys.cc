// Validates key attributes against a table's schema and builds storage keys from them.
#include "dynamodb/items/keys.h"

#include <algorithm>
#include <span>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/planted.h"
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
  return binary == nullptr ? values::SizeOf(value) : binary->bytes.size();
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

// Returns the total size of those attributes that the item has.
std::size_t BytesOf(const std::vector<KeyPart>& parts, const values::Map& item) {
  std::size_t bytes = 0;
  for (const KeyPart& part : parts) {
    const values::Value* value = item.Find(part.name);
    bytes += value == nullptr ? 0 : BytesOf(*value);
  }
  return bytes;
}

// Calls `check` for each attribute of the key, and returns the first error.
template <typename Check>
std::optional<ActionError> CheckEachPart(const KeySchema& key, const Check& check) {
  for (const std::vector<KeyPart>* parts : {&key.partition, &key.sort}) {
    for (const KeyPart& part : *parts) {
      if (std::optional<ActionError> error = check(part)) {
        return error;
      }
    }
  }
  return std::nullopt;
}

// Returns whether the item has each attribute of the key with its type, and `accept` its value.
template <typename Accept>
bool HasKey(const KeySchema& key, const values::Map& item, const Accept& accept) {
  const auto has = [&](const KeyPart& part) {
    const values::Value* value = item.Find(part.name);
    return value != nullptr && value->type() == part.type && accept(*value);
  };
  return std::all_of(key.partition.begin(), key.partition.end(), has) &&
         std::all_of(key.sort.begin(), key.sort.end(), has);
}

const values::Value& KeyValue(const KeyPart& part, const values::Map& item) {
  const values::Value* value = item.Find(part.name);
  HF_CHECK(value != nullptr && value->type() == part.type,
           "key attributes are validated before a key is built from them");
  return *value;
}

void AppendOrdered(std::span<const KeyPart> parts, const values::Map& item, std::string& out) {
  for (const KeyPart& part : parts) {
    values::AppendOrdered(KeyValue(part, item), out);
  }
}

std::string BuildStorageKey(std::string_view base, const KeySchema& key, const values::Map& item) {
  constexpr std::size_t kUsualKeyBytes = 64;
  std::string partition;
  partition.reserve(kUsualKeyBytes);
  AppendOrdered(key.partition, item, partition);
  std::string storage_key = PartitionPrefix(base, partition);
  const bool omits_last = Planted(Bug::kIndexKeyLacksAttribute) && key.sort.size() > 1;
  AppendOrdered(std::span(key.sort).first(key.sort.size() - (omits_last ? 1 : 0)), item,
                storage_key);
  return storage_key;
}

// Checks the lengths of the key values, whose types must already match the schema.
ActionResult<std::string> CheckedStorageKey(const Table& table, const values::Map& item) {
  std::optional<ActionError> error = CheckEachPart(
      table.key, [&item](const KeyPart& part) { return CheckEmpty(part, KeyValue(part, item)); });
  if (!error.has_value()) {
    error = CheckKeyLength(table.key, item);
  }
  if (error.has_value()) {
    return std::move(*error);
  }
  return StorageKeyForStoredItem(table, item);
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

void CopyKey(const KeySchema& key, const values::Map& from, values::Map& to) {
  for (const std::vector<KeyPart>* parts : {&key.partition, &key.sort}) {
    for (const KeyPart& part : *parts) {
      if (const values::Value* value = from.Find(part.name)) {
        to.Set(part.name, *value);
      }
    }
  }
}

}  // namespace

std::optional<ActionError> CheckKeyLength(const KeySchema& key, const values::Map& item) {
  if (BytesOf(key.partition, item) > kPartitionKeyBytesMax) {
    const char* rule = key.partition.size() == 1
                           ? "Size of hashkey has exceeded the maximum size limit of"
                           : "Aggregated size of all hash keys has exceeded the size limit of ";
    return ActionError{.message =
                           fmt::format("One or more parameter values were invalid: {}{} bytes",
                                       rule, kPartitionKeyBytesMax)};
  }
  if (BytesOf(key.sort, item) > kSortKeyBytesMax) {
    return ActionError{
        .message = fmt::format(
            "One or more parameter values were invalid: Aggregated size of all range keys "
            "has exceeded the size limit of {} bytes",
            kSortKeyBytesMax)};
  }
  return std::nullopt;
}

ActionResult<std::string> StorageKeyForKey(const Table& table, const values::Map& key) {
  if (key.size() != 1 + table.key.sort.size() || !HasPrimaryKey(table, key)) {
    return ActionError{.message = kKeyMismatch};
  }
  return CheckedStorageKey(table, key);
}

ActionResult<std::string> StorageKeyForItem(const Table& table, const values::Map& item) {
  if (std::optional<ActionError> error = CheckEachPart(
          table.key, [&item](const KeyPart& part) { return CheckPart(part, item); })) {
    return std::move(*error);
  }
  return CheckedStorageKey(table, item);
}

bool HasPrimaryKey(const Table& table, const values::Map& item) {
  return HasKey(table.key, item, [](const values::Value& /*value*/) { return true; });
}

std::string StorageKeyForStoredItem(const Table& table, const values::Map& item) {
  return BuildStorageKey(ItemPrefix(table.id), table.key, item);
}

std::optional<ActionError> CheckIndexKeys(const Table& table, const values::Map& item) {
  for (const Index& index : table.indexes) {
    std::optional<ActionError> error = CheckEachPart(
        index.key, [&](const KeyPart& part) { return CheckIndexPart(index, part, item); });
    if (!error.has_value() && BytesOf(index.key.partition, item) > 0) {
      error = CheckKeyLength(index.key, item);
    }
    if (error.has_value()) {
      return error;
    }
  }
  return std::nullopt;
}

bool IsInIndex(const Index& index, const values::Map& item) {
  return HasKey(index.key, item, [](const values::Value& value) { return BytesOf(value) > 0; }) &&
         !CheckKeyLength(index.key, item).has_value();
}

std::string IndexEntryKey(const Table& table, const Index& index, const values::Map& item) {
  std::string key = BuildStorageKey(IndexPrefix(table.id, index.id), index.key, item);
  AppendOrdered(table.key.partition, item, key);
  AppendOrdered(table.key.sort, item, key);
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
