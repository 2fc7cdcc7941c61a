// Validates read requests and executes them on a snapshot.
#include "dynamodb/items/reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/key_paths.h"
#include "dynamodb/items/key_range.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/range_read.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/items/transaction.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

constexpr const char* kNoTable = "Requested resource not found";

bool IsProjected(const Table& table, const Index& index, const std::string& name) {
  return index.projection == ProjectionType::kAll || table.key.Contains(name) ||
         index.key.Contains(name) ||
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
  if (const std::optional<ActionError> error = CheckKeyPaths(*read.table, request.projection)) {
    return ValidationFailure(error->message);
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

// Validates the key and the projection, and returns the item's storage key.
ActionResult<std::string> StorageKeyForGet(const Table& table, const Get& get) {
  if (std::optional<ActionError> error = CheckKeyPaths(table, get.projection)) {
    return std::move(*error);
  }
  return StorageKeyForKey(table, get.key);
}

template <typename Request>
Outcome<Page> ExecuteRangeRead(const Catalog& catalog, const keyspace::View& view,
                               const Request& request) {
  Outcome<RangeRead> prepared = PrepareRangeRead(catalog, request);
  if (auto* failure = std::get_if<Failure>(&prepared)) {
    return std::move(*failure);
  }
  auto& read = std::get<RangeRead>(prepared);
  if (std::optional<Failure> failure = SelectRange(request, read)) {
    return std::move(*failure);
  }
  if (const std::optional<ActionError> error =
          CheckFilterKeyPaths(*read.table, read.index, request.filter)) {
    return ValidationFailure(error->message);
  }
  return ReadPage(view, read);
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
  const ActionResult<std::string> storage_key = StorageKeyForGet(*table, get);
  if (const auto* error = std::get_if<ActionError>(&storage_key)) {
    return ValidationFailure(error->message);
  }
  return FindAt(*table, std::get<std::string>(storage_key), get, get.consistent);
}

Outcome<GetResult> Reader::FindAt(const Table& table, const std::string& storage_key,
                                  const Get& get, bool consistent) const {
  const Result<std::optional<std::string>> bytes = view_->Get(storage_key);
  if (!bytes.ok()) {
    return StorageFailure(bytes.error().message);
  }
  GetResult found;
  if (bytes->has_value()) {
    found.item = values::Decode(**bytes);
    if (!found.item.has_value()) {
      return StorageFailure("a stored item is damaged");
    }
  }
  found.bytes = found.item.has_value() ? values::SizeOf(*found.item) : 0;
  found.consumed = {
      .table = table.name, .writes = false, .table_units = ReadUnits(found.bytes, consistent)};
  if (found.item.has_value() && get.projection.has_value()) {
    found.item = expression::Project(*found.item, *get.projection);
  }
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
        StorageKeyForGet(*catalog_->Find(gets[i].table), gets[i]);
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
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < gets.size(); ++i) {
    Outcome<GetResult> one = FindAt(*catalog_->Find(gets[i].table), storage_keys[i], gets[i], true);
    if (auto* failure = std::get_if<Failure>(&one)) {
      return std::move(*failure);
    }
    found.push_back(std::get<GetResult>(std::move(one)));
    found.back().consumed.table_units *= 2;
    bytes += found.back().bytes;
    if (bytes > kTransactionBytesMax) {
      return ValidationFailure(std::string(kTransactionTooLarge));
    }
  }
  return found;
}

Outcome<Page> Reader::Find(const Query& query) const {
  return ExecuteRangeRead(*catalog_, *view_, query);
}

Outcome<Page> Reader::Find(const Scan& scan) const {
  return ExecuteRangeRead(*catalog_, *view_, scan);
}

const StreamList& Reader::streams() const {
  return catalog_->streams;
}

Outcome<ShardIterator> Reader::SeekShard(const ShardStart& start, WallTime now) const {
  return items::SeekShard(*view_, *catalog_, start, now);
}

Outcome<RecordPage> Reader::ReadShard(const ShardIterator& iterator, std::size_t limit,
                                      WallTime now) const {
  return items::ReadShard(*view_, *catalog_, iterator, limit, now);
}

}  // namespace holdfast::items
