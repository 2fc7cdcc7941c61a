// Validates read requests and executes them on a snapshot.
#include "dynamodb/items/reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "dynamodb/items/catalog.h"
#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/range_read.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/items/transaction.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

constexpr const char* kNoTable = "Requested resource not found";

Failure ValidationFailure(std::string message) {
  return {.code = FailureCode::kValidation, .message = std::move(message)};
}

bool IsKeyOf(const KeySchema& key, const std::string& name) {
  return name == key.partition.name || (key.sort.has_value() && name == key.sort->name);
}

bool IsProjected(const Table& table, const Index& index, const std::string& name) {
  return index.projection == ProjectionType::kAll || IsKeyOf(table.key, name) ||
         IsKeyOf(index.key, name) ||
         std::find(index.included.begin(), index.included.end(), name) != index.included.end();
}

// Resolves and validates the table, index and projection of a Query or Scan.
template <typename Request>
Outcome<RangeRead> PrepareRangeRead(const Catalog& catalog, const Request& request) {
  RangeRead read{.table = catalog.Find(request.table),
                 .consistent = request.consistent,
                 .filter = &request.filter,
                 .projection = &request.projection,
                 .limit = request.limit};
  if (read.table == nullptr) {
    return Failure{.code = FailureCode::kNotFound, .message = kNoTable};
  }
  if (request.index.empty()) {
    return read;
  }
  read.index = read.table->FindIndex(request.index);
  if (read.index == nullptr) {
    return ValidationFailure("The table does not have the specified index: " + request.index);
  }
  if (read.index->state != IndexState::kActive) {
    return ValidationFailure("Cannot read from backfilling global secondary index: " +
                             request.index);
  }
  if (!read.index->local && request.consistent) {
    return ValidationFailure("Consistent reads are not supported on global secondary indexes");
  }
  std::set<std::string> missing;
  if (request.projection.has_value()) {
    for (const expression::Path& path : *request.projection) {
      if (!IsProjected(*read.table, *read.index, path.attribute)) {
        missing.insert(path.attribute);
      }
    }
  }
  const bool needs_all = request.all_attributes && read.index->projection != ProjectionType::kAll;
  if (!read.index->local && needs_all) {
    return ValidationFailure(fmt::format(
        "One or more parameter values were invalid: Select type ALL_ATTRIBUTES is not "
        "supported for global secondary index {} because its projection type is not ALL",
        request.index));
  }
  if (!read.index->local && !missing.empty()) {
    return ValidationFailure(
        fmt::format("One or more parameter values were invalid: Global secondary index {} does not "
                    "project [{}]",
                    request.index, fmt::join(missing, ", ")));
  }
  read.fetch_from_table = needs_all || !missing.empty();
  return read;
}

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

// Narrows the range to the keys after the previous page. Returns false if `storage_key` is outside
// it.
bool ResumeAfter(const std::string& storage_key, RangeRead& read) {
  if (storage_key < read.begin || storage_key >= read.end) {
    return false;
  }
  if (read.backward) {
    read.end = storage_key;
  } else {
    read.begin = storage_key + '\0';
  }
  return true;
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

std::optional<Failure> SetRange(const expression::KeyRange& range, RangeRead& read) {
  const KeySchema& key = KeySchemaOf(read);
  HF_CHECK(key.sort.has_value() ||
               !(range.low.has_value() || range.high.has_value() || range.prefix.has_value()),
           "only a sort key has a range");
  if (std::optional<Failure> failure = CheckType(key.partition, range.partition)) {
    return failure;
  }
  const std::string partition = PartitionPrefix(KeyPrefixOf(read), range.partition);
  read.begin = partition;
  read.end = PrefixEnd(partition);
  const auto ordered = [&partition](const values::Value& value) {
    std::string storage_key = partition;
    values::AppendOrdered(value, storage_key);
    return storage_key;
  };
  for (const auto* bound : {&range.low, &range.high}) {
    if (bound->has_value()) {
      if (std::optional<Failure> failure = CheckType(*key.sort, (*bound)->value)) {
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
    if (std::optional<Failure> failure = CheckType(*key.sort, *range.prefix)) {
      return failure;
    }
    if (range.prefix->type() == values::Type::kNumber) {
      return ValidationFailure("Query key condition not supported");
    }
    read.begin = partition;
    values::AppendOrderedPrefix(*range.prefix, read.begin);
    read.end = PrefixEnd(read.begin);
  }
  return std::nullopt;
}

std::optional<Failure> CheckFilter(const Query& query, const KeySchema& key) {
  if (query.filter.has_value()) {
    for (const std::string& name : expression::ReferencedAttributes(*query.filter)) {
      if (IsKeyOf(key, name)) {
        return ValidationFailure(
            "Filter Expression can only contain non-primary key attributes: Primary key "
            "attribute: " +
            name);
      }
    }
  }
  return std::nullopt;
}

}  // namespace

Reader::Reader(std::shared_ptr<const Catalog> catalog, std::unique_ptr<keyspace::View> view)
    : catalog_(std::move(catalog)), view_(std::move(view)) {}
Reader::~Reader() = default;
Reader::Reader(Reader&&) noexcept = default;

const Table* Reader::FindTable(const std::string& name) const {
  const Table* table = catalog_->Find(name);
  if (table == nullptr) {
    return nullptr;
  }
  const auto [entry, is_new] = tables_with_sizes_.try_emplace(name);
  if (is_new) {
    const Result<std::optional<std::string>> sizes = view_->Get(SizesKey(table->id));
    entry->second =
        WithSizes(*table, sizes.ok() && sizes->has_value() ? DecodeSizes(**sizes) : Sizes());
  }
  return &entry->second;
}

std::vector<std::string> Reader::TableNames() const {
  std::vector<std::string> names;
  for (const auto& [name, table] : catalog_->tables) {
    names.push_back(name);
  }
  return names;
}

Outcome<GetResult> Reader::Find(const Get& get) const {
  const Table* table = catalog_->Find(get.table);
  if (table == nullptr) {
    return Failure{.code = FailureCode::kNotFound, .message = kNoTable};
  }
  const ActionResult<std::string> storage_key = StorageKeyForKey(*table, get.key);
  if (const auto* error = std::get_if<ActionError>(&storage_key)) {
    return ValidationFailure(error->message);
  }
  return FindAt(*table, std::get<std::string>(storage_key), get.consistent);
}

Outcome<GetResult> Reader::FindAt(const Table& table, const std::string& storage_key,
                                  bool consistent) const {
  const Result<std::optional<std::string>> bytes = view_->Get(storage_key);
  if (!bytes.ok()) {
    return Failure{.code = FailureCode::kStorage, .message = bytes.error().message};
  }
  GetResult found;
  if (bytes->has_value()) {
    found.item = values::Decode(**bytes);
    if (!found.item.has_value()) {
      return Failure{.code = FailureCode::kStorage, .message = "a stored item is damaged"};
    }
  }
  const std::size_t size = found.item.has_value() ? values::SizeOf(*found.item) : 0;
  found.consumed = {
      .table = table.name, .writes = false, .table_units = ReadUnits(size, consistent)};
  return found;
}

Outcome<std::vector<GetResult>> Reader::TransactGet(const std::vector<Get>& gets) const {
  std::vector<CancellationReason> reasons(gets.size());
  std::vector<std::string> storage_keys;
  bool failed = false;
  for (const Get& get : gets) {
    if (catalog_->Find(get.table) == nullptr) {
      return Failure{.code = FailureCode::kNotFound, .message = kNoTable};
    }
  }
  std::set<std::string> seen;
  for (std::size_t i = 0; i < gets.size(); ++i) {
    ActionResult<std::string> storage_key =
        StorageKeyForKey(*catalog_->Find(gets[i].table), gets[i].key);
    if (auto* error = std::get_if<ActionError>(&storage_key)) {
      if (error->rejects_transaction) {
        return ValidationFailure(std::move(error->message));
      }
      if (!failed) {
        reasons[i] = {ReasonCode::kValidation, std::move(error->message), std::nullopt};
      }
      failed = true;
      continue;
    }
    storage_keys.push_back(std::get<std::string>(std::move(storage_key)));
    if (!seen.insert(storage_keys.back()).second) {
      return ValidationFailure(
          "Transaction request cannot include multiple operations on one item");
    }
  }
  for (std::size_t i = 0; !failed && i < storage_keys.size(); ++i) {
    if (catalog_->held.count(storage_keys[i]) > 0) {
      reasons[i] = ConflictReason();
    }
  }
  if (failed || std::any_of(reasons.begin(), reasons.end(), [](const CancellationReason& reason) {
        return reason.code != ReasonCode::kNone;
      })) {
    return CanceledFailure(std::move(reasons));
  }
  HF_CHECK(storage_keys.size() == gets.size(), "each read has a storage key");
  std::vector<GetResult> found;
  for (std::size_t i = 0; i < gets.size(); ++i) {
    Outcome<GetResult> one = FindAt(*catalog_->Find(gets[i].table), storage_keys[i], true);
    if (auto* failure = std::get_if<Failure>(&one)) {
      return std::move(*failure);
    }
    found.push_back(std::get<GetResult>(std::move(one)));
    found.back().consumed.table_units *= 2;
  }
  return found;
}

Outcome<Page> Reader::Find(const Query& query) const {
  Outcome<RangeRead> prepared = PrepareRangeRead(*catalog_, query);
  if (auto* failure = std::get_if<Failure>(&prepared)) {
    return std::move(*failure);
  }
  RangeRead& read = std::get<RangeRead>(prepared);
  read.backward = query.backward;
  const KeySchema& key = KeySchemaOf(read);
  const Result<expression::KeyRange> range = expression::ToKeyRange(
      query.key_condition,
      {key.partition.name, key.sort.has_value() ? key.sort->name : std::string()});
  if (!range.ok()) {
    return ValidationFailure(range.error().message);
  }
  if (std::optional<Failure> failure = CheckFilter(query, key)) {
    return std::move(*failure);
  }
  if (std::optional<Failure> failure = SetRange(*range, read)) {
    return std::move(*failure);
  }
  if (query.start_after.has_value()) {
    const ActionResult<std::string> storage_key = StorageKeyForStart(read, *query.start_after);
    if (const auto* error = std::get_if<ActionError>(&storage_key)) {
      return ValidationFailure(error->message);
    }
    if (!ResumeAfter(std::get<std::string>(storage_key), read)) {
      return ValidationFailure(
          "The provided starting key is outside query boundaries based on provided "
          "conditions");
    }
  }
  return ReadPage(*view_, read);
}

Outcome<Page> Reader::Find(const Scan& scan) const {
  HF_CHECK(scan.segment < scan.segments, "the caller has validated the segment");
  Outcome<RangeRead> prepared = PrepareRangeRead(*catalog_, scan);
  if (auto* failure = std::get_if<Failure>(&prepared)) {
    return std::move(*failure);
  }
  RangeRead& read = std::get<RangeRead>(prepared);
  const std::string base = KeyPrefixOf(read);
  read.begin = SegmentBegin(base, scan.segment, scan.segments);
  read.end = SegmentBegin(base, scan.segment + 1, scan.segments);
  if (scan.start_after.has_value()) {
    const ActionResult<std::string> storage_key = StorageKeyForStart(read, *scan.start_after);
    if (const auto* error = std::get_if<ActionError>(&storage_key)) {
      return ValidationFailure(error->message);
    }
    if (!ResumeAfter(std::get<std::string>(storage_key), read)) {
      return ValidationFailure(
          fmt::format("The provided starting key is invalid: Invalid ExclusiveStartKey. Please use "
                      "ExclusiveStartKey with correct Segment. TotalSegments: {} Segment: {}",
                      scan.segments, scan.segment));
    }
  }
  return ReadPage(*view_, read);
}

}  // namespace holdfast::items
