// Implements the selection of storage keys for Query and Scan.
#include "dynamodb/items/key_range.h"

#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/base/check.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

const KeySchema& KeySchemaOf(const RangeRead& read) {
  return read.index == nullptr ? read.table->key : read.index->key;
}

std::string KeyPrefixOf(const RangeRead& read) {
  return read.index == nullptr ? ItemPrefix(read.table->id)
                               : IndexPrefix(read.table->id, read.index->id);
}

// Converts ExclusiveStartKey to the storage key at which the previous page ended.
ActionResult<std::string> StorageKeyForStart(const RangeRead& read, const values::Map& start) {
  const values::Map key = KeyAttributes(*read.table, read.index, start);
  const bool fits = key == start && (read.index == nullptr || IsInIndex(*read.index, start));
  values::Map primary = KeyAttributes(*read.table, nullptr, start);
  ActionResult<std::string> storage_key = StorageKeyForKey(*read.table, primary);
  if (!fits || std::holds_alternative<ActionError>(storage_key)) {
    return ActionError{
        .message =
            "The provided starting key is invalid: The provided key element does not "
            "match the schema"};
  }
  return read.index == nullptr ? storage_key : IndexEntryKey(*read.table, *read.index, start);
}

// Narrows the range to the keys after the previous page. `outside` is the message for a start key
// that is not in the range.
std::optional<Failure> ResumeAfter(const values::Map& start, std::string outside, RangeRead& read) {
  const ActionResult<std::string> found = StorageKeyForStart(read, start);
  if (const auto* error = std::get_if<ActionError>(&found)) {
    return ValidationFailure(error->message);
  }
  const auto& storage_key = std::get<std::string>(found);
  if (read.selects_one_item) {
    return ValidationFailure("The provided exclusive start key is invalid");
  }
  if (storage_key < read.begin || storage_key >= read.end) {
    return ValidationFailure(std::move(outside));
  }
  if (read.backward) {
    read.end = storage_key;
  } else {
    read.begin = storage_key + '\0';
  }
  return std::nullopt;
}

std::optional<Failure> CheckType(const KeyPart& part, const values::Value& value) {
  if (value.type() != part.type) {
    return ValidationFailure(
        "One or more parameter values were invalid: Condition parameter type does not match schema "
        "type");
  }
  const auto* text = value.As<std::string>();
  const auto* binary = value.As<values::Binary>();
  if ((text != nullptr && text->empty()) || (binary != nullptr && binary->bytes.empty())) {
    return ValidationFailure(fmt::format(
        "One or more parameter values are not valid. The AttributeValue for a key attribute "
        "cannot contain an empty {} value. Key: {}",
        text != nullptr ? "string" : "binary", part.name));
  }
  return std::nullopt;
}

// Appends the ordered encoding of the values, which belong to the first attributes in `parts`.
std::optional<Failure> AppendValues(const std::vector<KeyPart>& parts,
                                    const std::vector<values::Value>& values, std::string& out) {
  HF_CHECK(values.size() <= parts.size(), "each value belongs to a key attribute");
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (std::optional<Failure> failure = CheckType(parts[i], values[i])) {
      return failure;
    }
    values::AppendOrdered(values[i], out);
  }
  return std::nullopt;
}

// Applies the condition on the sort key attribute `part`. `base` is the prefix of all storage keys
// that match the conditions on the attributes before it.
std::optional<Failure> SetBounds(const expression::KeyRange& range, const KeyPart& part,
                                 const std::string& base, RangeRead& read) {
  const auto ordered = [&base](const values::Value& value) {
    std::string storage_key = base;
    values::AppendOrdered(value, storage_key);
    return storage_key;
  };
  for (const auto* bound : {&range.low, &range.high}) {
    if (bound->has_value()) {
      if (std::optional<Failure> failure = CheckType(part, (*bound)->value)) {
        return failure;
      }
    }
  }
  if (range.low.has_value()) {
    const std::string storage_key = ordered(range.low->value);
    read.begin = range.low->inclusive ? storage_key : PrefixEnd(storage_key);
  }
  if (range.high.has_value()) {
    const std::string storage_key = ordered(range.high->value);
    read.end = range.high->inclusive ? PrefixEnd(storage_key) : storage_key;
  }
  if (range.prefix.has_value()) {
    if (std::optional<Failure> failure = CheckType(part, *range.prefix)) {
      return failure;
    }
    if (range.prefix->type() == values::Type::kNumber) {
      return ValidationFailure("Query key condition not supported");
    }
    values::AppendOrderedPrefix(*range.prefix, read.begin);
    read.end = PrefixEnd(read.begin);
  }
  return std::nullopt;
}

// The values in a key condition have the same size limits as the keys of items.
std::optional<Failure> CheckLengths(const expression::KeyRange& range, const KeySchema& key) {
  values::Map longest;
  for (std::size_t i = 0; i < range.partition.size(); ++i) {
    longest.Set(key.partition[i].name, range.partition[i]);
  }
  for (std::size_t i = 0; i < range.leading.size(); ++i) {
    longest.Set(key.sort[i].name, range.leading[i]);
  }
  for (const values::Value* bound : {range.low.has_value() ? &range.low->value : nullptr,
                                     range.high.has_value() ? &range.high->value : nullptr,
                                     range.prefix.has_value() ? &*range.prefix : nullptr}) {
    if (bound != nullptr) {
      const std::string& name = key.sort[range.leading.size()].name;
      const values::Value* other = longest.Find(name);
      if (other == nullptr || values::SizeOf(*other) < values::SizeOf(*bound)) {
        longest.Set(name, *bound);
      }
    }
  }
  std::optional<ActionError> error = CheckKeyLength(key, longest);
  return error.has_value() ? std::optional(ValidationFailure(std::move(error->message)))
                           : std::nullopt;
}

std::optional<Failure> SetRange(const expression::KeyRange& range, RangeRead& read) {
  const KeySchema& key = KeySchemaOf(read);
  std::string partition;
  if (std::optional<Failure> failure = AppendValues(key.partition, range.partition, partition)) {
    return failure;
  }
  std::string base = PartitionPrefix(KeyPrefixOf(read), partition);
  if (std::optional<Failure> failure = AppendValues(key.sort, range.leading, base)) {
    return failure;
  }
  read.begin = base;
  read.end = PrefixEnd(base);
  if (!range.low.has_value() && !range.high.has_value() && !range.prefix.has_value()) {
    return std::nullopt;
  }
  HF_CHECK(range.leading.size() < key.sort.size(), "only a sort key attribute has a range");
  return SetBounds(range, key.sort[range.leading.size()], base, read);
}

std::optional<Failure> CheckFilter(const Query& query, const KeySchema& key) {
  std::optional<Failure> failure;
  if (query.filter.has_value()) {
    expression::ForEachPath(*query.filter, [&](const expression::Path& path) {
      if (!failure.has_value() && key.Contains(path.attribute)) {
        failure = ValidationFailure(fmt::format(
            "{} can only contain non-primary key attributes: Primary key attribute: {}",
            query.has_legacy_filter ? "QueryFilter" : "Filter Expression", path.attribute));
      }
    });
  }
  return failure;
}

std::vector<std::string_view> NamesOf(const std::vector<KeyPart>& parts) {
  std::vector<std::string_view> names;
  names.reserve(parts.size());
  for (const KeyPart& part : parts) {
    names.emplace_back(part.name);
  }
  return names;
}

}  // namespace

std::optional<Failure> SelectRange(const Query& query, RangeRead& read) {
  const KeySchema& key = KeySchemaOf(read);
  read.backward = query.backward;
  read.selects_one_item = read.index == nullptr && key.sort.empty();
  const Result<expression::KeyRange> range = expression::ToKeyRange(
      query.key_condition, {NamesOf(key.partition), NamesOf(key.sort), read.index != nullptr});
  if (!range.ok()) {
    return ValidationFailure(range.error().message);
  }
  std::optional<Failure> failure = CheckFilter(query, key);
  if (!failure.has_value()) {
    failure = SetRange(*range, read);
  }
  if (!failure.has_value()) {
    failure = CheckLengths(*range, key);
  }
  if (failure.has_value() || !query.start_after.has_value()) {
    return failure;
  }
  return ResumeAfter(
      *query.start_after,
      "The provided starting key is outside query boundaries based on provided conditions", read);
}

std::optional<Failure> SelectRange(const Scan& scan, RangeRead& read) {
  HF_CHECK(scan.segment < scan.segments, "the caller has validated the segment");
  const std::string base = KeyPrefixOf(read);
  read.begin = SegmentBegin(base, scan.segment, scan.segments);
  read.end = SegmentBegin(base, scan.segment + 1, scan.segments);
  if (!scan.start_after.has_value()) {
    return std::nullopt;
  }
  return ResumeAfter(
      *scan.start_after,
      fmt::format("The provided starting key is invalid: Invalid ExclusiveStartKey. Please use "
                  "ExclusiveStartKey with correct Segment. TotalSegments: {} Segment: {}",
                  scan.segments, scan.segment),
      read);
}

}  // namespace holdfast::items
