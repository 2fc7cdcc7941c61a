#include "dynamodb/items/keys.h"

#include <algorithm>

#include <fmt/format.h>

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
  return binary == nullptr ? 1 : binary->bytes.size();  // a number is never empty
}

std::optional<Fault> CheckEmpty(const KeyPart& part, const values::Value& value) {
  if (BytesOf(value) > 0) {
    return std::nullopt;
  }
  const char* type = part.type == values::Type::kString ? "string" : "binary";
  return Fault{.message = fmt::format(
                   "One or more parameter values are not valid. The AttributeValue for a key "
                   "attribute cannot contain an empty {} value. Key: {}",
                   type, part.name),
               .whole = true};
}

std::optional<Fault> CheckLength(const values::Value& partition, const values::Value* sort) {
  if (BytesOf(partition) > kPartitionKeyBytesMax) {
    return Fault{.message = fmt::format(
                     "One or more parameter values were invalid: Size of hashkey has exceeded the "
                     "maximum size limit of{} bytes",
                     kPartitionKeyBytesMax)};
  }
  if (sort != nullptr && BytesOf(*sort) > kSortKeyBytesMax) {
    return Fault{.message = fmt::format(
                     "One or more parameter values were invalid: Aggregated size of all range keys "
                     "has exceeded the size limit of {} bytes",
                     kSortKeyBytesMax)};
  }
  return std::nullopt;
}

std::string Place(std::string_view base, const values::Value& partition,
                  const values::Value* sort) {
  std::string key = PartitionPrefix(base, partition);
  if (sort != nullptr) {
    values::AppendOrdered(*sort, key);
  }
  return key;
}

// Of values that are there and have their types.
Or<std::string> CheckedPlace(const Table& table, const values::Value& partition,
                             const values::Value* sort) {
  if (std::optional<Fault> empty = CheckEmpty(table.key.partition, partition)) {
    return std::move(*empty);
  }
  if (sort != nullptr) {
    if (std::optional<Fault> empty = CheckEmpty(*table.key.sort, *sort)) {
      return std::move(*empty);
    }
  }
  if (std::optional<Fault> too_long = CheckLength(partition, sort)) {
    return std::move(*too_long);
  }
  return Place(ItemsOf(table.id), partition, sort);
}

std::optional<Fault> CheckPart(const KeyPart& part, const values::Map& item) {
  const values::Value* value = item.Find(part.name);
  if (value == nullptr) {
    return Fault{.message = fmt::format(
                     "One or more parameter values were invalid: Missing the key {} in the item",
                     part.name)};
  }
  if (value->type() != part.type) {
    return Fault{.message = fmt::format(
                     "One or more parameter values were invalid: Type mismatch for key {} "
                     "expected: {} actual: {}",
                     part.name, TypeName(part.type), TypeName(value->type()))};
  }
  return std::nullopt;
}

std::optional<Fault> CheckIndexPart(const Index& index, const KeyPart& part,
                                    const values::Map& item) {
  const values::Value* value = item.Find(part.name);
  if (value == nullptr) {
    return std::nullopt;
  }
  if (value->type() != part.type) {
    return Fault{.message = fmt::format(
                     "One or more parameter values were invalid: Type mismatch for Index Key {} "
                     "Expected: {} Actual: {} IndexName: {}",
                     part.name, TypeName(part.type), TypeName(value->type()), index.name)};
  }
  if (BytesOf(*value) == 0) {
    const char* type = part.type == values::Type::kString ? "string" : "binary";
    return Fault{
        .message = fmt::format(
            "One or more parameter values are not valid. A value specified for a secondary "
            "index key is not supported. The AttributeValue for a key attribute cannot "
            "contain an empty {} value. IndexName: {}, IndexKey: {}",
            type, index.name, part.name)};
  }
  return std::nullopt;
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

Or<std::string> PlaceOfKey(const Table& table, const values::Map& key) {
  const values::Value* partition = key.Find(table.key.partition.name);
  const values::Value* sort = table.key.sort.has_value() ? key.Find(table.key.sort->name) : nullptr;
  const bool fits =
      key.size() == (table.key.sort.has_value() ? 2 : 1) && partition != nullptr &&
      partition->type() == table.key.partition.type &&
      (!table.key.sort.has_value() || (sort != nullptr && sort->type() == table.key.sort->type));
  if (!fits) {
    return Fault{.message = kKeyMismatch};
  }
  return CheckedPlace(table, *partition, sort);
}

Or<std::string> PlaceOfItem(const Table& table, const values::Map& item) {
  if (std::optional<Fault> fault = CheckPart(table.key.partition, item)) {
    return std::move(*fault);
  }
  if (table.key.sort.has_value()) {
    if (std::optional<Fault> fault = CheckPart(*table.key.sort, item)) {
      return std::move(*fault);
    }
  }
  return CheckedPlace(table, *item.Find(table.key.partition.name),
                      table.key.sort.has_value() ? item.Find(table.key.sort->name) : nullptr);
}

std::string PlaceOfStored(const Table& table, const values::Map& item) {
  return Place(ItemsOf(table.id), *item.Find(table.key.partition.name),
               table.key.sort.has_value() ? item.Find(table.key.sort->name) : nullptr);
}

std::optional<Fault> CheckIndexKeys(const Table& table, const values::Map& item) {
  for (const Index& index : table.indexes) {
    if (std::optional<Fault> fault = CheckIndexPart(index, index.key.partition, item)) {
      return fault;
    }
    if (index.key.sort.has_value()) {
      if (std::optional<Fault> fault = CheckIndexPart(index, *index.key.sort, item)) {
        return fault;
      }
    }
    const values::Value* partition = item.Find(index.key.partition.name);
    const values::Value* sort =
        index.key.sort.has_value() ? item.Find(index.key.sort->name) : nullptr;
    if (partition != nullptr) {
      if (std::optional<Fault> fault = CheckLength(*partition, sort)) {
        return fault;
      }
    }
  }
  return std::nullopt;
}

bool IsIn(const Index& index, const values::Map& item) {
  const auto fits = [&item](const KeyPart& part, std::size_t bytes_max) {
    const values::Value* value = item.Find(part.name);
    return value != nullptr && value->type() == part.type && BytesOf(*value) > 0 &&
           BytesOf(*value) <= bytes_max;
  };
  return fits(index.key.partition, kPartitionKeyBytesMax) &&
         (!index.key.sort.has_value() || fits(*index.key.sort, kSortKeyBytesMax));
}

void AppendPrimaryKey(const Table& table, const values::Map& item, std::string& out) {
  values::AppendOrdered(*item.Find(table.key.partition.name), out);
  if (table.key.sort.has_value()) {
    values::AppendOrdered(*item.Find(table.key.sort->name), out);
  }
}

std::string PlaceOfEntry(const Table& table, const Index& index, const values::Map& item) {
  std::string key = Place(EntriesOf(table.id, index.id), *item.Find(index.key.partition.name),
                          index.key.sort.has_value() ? item.Find(index.key.sort->name) : nullptr);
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
