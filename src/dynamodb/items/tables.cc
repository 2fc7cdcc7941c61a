// Creates, changes and deletes table definitions, and maintains their sizes.
#include "dynamodb/items/tables.h"

#include <algorithm>
#include <utility>

#include "common/base/archive.h"
#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "dynamodb/items/layout.h"

namespace holdfast::items {
namespace {

Failure NotFoundFailure() {
  return {.code = FailureCode::kNotFound, .message = "Requested resource not found"};
}

std::string EncodeFormat(const Format& format) {
  ByteWriter out;
  out.PutVarint(format.version);
  out.PutVarint(format.next_id);
  return out.Take();
}

std::string EncodeSizes(const Sizes& sizes) {
  ByteWriter out;
  for (const auto& [index, size] : sizes) {
    out.PutVarint(index);
    out.PutSigned(size.count);
    out.PutSigned(size.bytes);
  }
  return out.Take();
}

void CheckKey(const KeySchema& key, bool is_global_index) {
  const auto is_valid = [](const KeyPart& part) {
    return part.type == values::Type::kString || part.type == values::Type::kNumber ||
           part.type == values::Type::kBinary;
  };
  // DecodeTable rejects other types, so the store could not be opened again.
  HF_CHECK(std::all_of(key.partition.begin(), key.partition.end(), is_valid) &&
               std::all_of(key.sort.begin(), key.sort.end(), is_valid),
           "a key attribute is a string, number or binary");
  const std::size_t parts_max = is_global_index ? kKeyAttributesMax : 1;
  HF_CHECK(
      !key.partition.empty() && key.partition.size() <= parts_max && key.sort.size() <= parts_max,
      "only the key of a global index has several attributes");
}

// Returns false if the table has an enabled stream that `streams` lacks or has as disabled.
bool MatchesStream(const Table& table, const StreamList& streams) {
  if (!table.has_enabled_stream()) {
    return true;
  }
  const Stream* stream = FindStream(streams, {table.name, table.stream->label});
  return stream != nullptr && stream->enabled();
}

void DropEntries(const Table& table, std::uint32_t index, WriteSet& write_set) {
  write_set.Put(GarbageKey(IndexPrefix(table.id, index)), {});
}

void SetPair(std::vector<std::pair<std::string, std::string>>& pairs,
             const std::pair<std::string, std::string>& pair) {
  const auto found = std::find_if(pairs.begin(), pairs.end(),
                                  [&pair](const auto& one) { return one.first == pair.first; });
  if (found == pairs.end()) {
    pairs.push_back(pair);
  } else {
    found->second = pair.second;
  }
}

void ChangeExpiry(Table& table, const std::string& attribute, WriteSet& write_set) {
  if (table.expiry_attribute == attribute) {
    return;
  }
  if (!table.expiry_attribute.empty()) {
    write_set.Put(GarbageKey(ExpiryPrefix(table.id, table.expiry_id)), {});
  }
  table.expiry_attribute = attribute;
  table.expiry_id = attribute.empty() ? 0 : table.next_index++;
  table.expiry_backfilled = attribute.empty();
}

std::optional<Failure> ChangeIndexes(Table& table, const TableChange& change, WriteSet& write_set) {
  if (!change.remove.empty()) {
    const Index* removed = table.FindIndex(change.remove);
    if (removed == nullptr) {
      return NotFoundFailure();
    }
    DropEntries(table, removed->id, write_set);
    table.indexes.erase(table.indexes.begin() + (removed - table.indexes.data()));
  }
  if (change.add.has_value()) {
    Index added = *change.add;
    HF_CHECK(!added.local, "local indexes are created with their table");
    CheckKey(added.key, true);
    if (table.FindIndex(added.name) != nullptr) {
      return Failure{.message = "Attempting to create an index which already exists"};
    }
    added.id = table.next_index++;
    added.state = IndexState::kCreating;
    table.indexes.push_back(std::move(added));
  }
  for (const auto& [name, throughput] : change.index_throughput) {
    const auto found =
        std::find_if(table.indexes.begin(), table.indexes.end(),
                     [&wanted = name](const Index& one) { return one.name == wanted; });
    if (found == table.indexes.end()) {
      return NotFoundFailure();
    }
    found->throughput = throughput;
  }
  return std::nullopt;
}

}  // namespace

Result<std::optional<Format>> ReadFormat(const keyspace::View& view) {
  const Result<std::optional<std::string>> bytes = view.Get(FormatKey());
  if (!bytes.ok()) {
    return bytes.error();
  }
  if (!bytes->has_value()) {
    return std::optional<Format>();
  }
  ByteReader in(**bytes);
  Format format{.version = in.Varint()};
  if (format.version > kFormatVersion) {
    return UnsupportedError("the data was written by a newer release of holdfast-dynamodb");
  }
  format.next_id = static_cast<std::uint32_t>(in.Varint());
  if (!in.ok() || format.version == 0) {
    return CorruptError("the record with the format version is damaged");
  }
  return std::optional(format);
}

Status Tables::Load(keyspace::Keyspace& keyspace) {
  by_name_.clear();
  sizes_.clear();
  const std::unique_ptr<keyspace::View> view = keyspace.NewView();
  HF_ASSIGN_OR_RETURN(const std::optional<Format> format, ReadFormat(*view));
  HF_RETURN_IF_ERROR(streams_.Load(*view));
  format_ = format.value_or(Format());
  if (!format.has_value()) {
    return keyspace.Write({{FormatKey(), EncodeFormat(format_)}});
  }
  const std::unique_ptr<keyspace::Cursor> cursor = view->NewCursor();
  const std::string tag(1, kTableTag);
  for (cursor->SeekAtLeast(tag); cursor->valid() && cursor->key().substr(0, 1) == tag;
       cursor->Next()) {
    HF_ASSIGN_OR_RETURN(Table table, DecodeTable(cursor->value()));
    HF_RETURN_IF_ERROR(LoadSizes(keyspace, table));
    if (!MatchesStream(table, streams_.all())) {
      return CorruptError("the stream of table " + table.name + " is missing");
    }
    std::string name = table.name;
    by_name_[std::move(name)] = std::make_shared<const Table>(std::move(table));
  }
  return cursor->status();
}

Status Tables::LoadSizes(keyspace::Keyspace& keyspace, const Table& table) {
  const Result<std::optional<std::string>> bytes = keyspace.Get(SizesKey(table.id));
  if (!bytes.ok()) {
    return bytes.error();
  }
  sizes_[table.id] = bytes->has_value() ? DecodeSizes(**bytes) : Sizes();
  return {};
}

const Table* Tables::Find(std::string_view name) const {
  const auto found = by_name_.find(name);
  return found == by_name_.end() ? nullptr : found->second.get();
}

Outcome<Table> Tables::Create(Table&& table, WallTime now, WriteSet& write_set) {
  if (Find(table.name) != nullptr) {
    return Failure{.code = FailureCode::kInUse, .message = "Table already exists: " + table.name};
  }
  CheckKey(table.key, false);
  HF_CHECK(table.next_index > 0, "index id 0 stands for the table in its sizes");
  table.id = NewId(write_set);
  table.created = now;
  for (Index& index : table.indexes) {
    CheckKey(index.key, !index.local);
    HF_CHECK(table.FindIndex(index.name) == &index, "the indexes of a table have distinct names");
    HF_CHECK(!index.local || index.key.partition == table.key.partition,
             "a local index has the partition key of its table");
    index.id = table.next_index++;
    index.state = IndexState::kActive;
  }
  if (table.stream.has_value()) {
    const StreamView view = std::exchange(table.stream, std::nullopt)->view;
    EnableStream(table, view, now, write_set);
  }
  sizes_[table.id] = {};
  Table copy = table;
  Replace(std::move(table), write_set);
  return copy;
}

Outcome<Table> Tables::Delete(const std::string& name, WallTime now, WriteSet& write_set) {
  const Table* found = Find(name);
  if (found == nullptr) {
    return Failure{.code = FailureCode::kNotFound,
                   .message = "Requested resource not found: Table: " + name + " not found"};
  }
  if (found->deletion_protected) {
    return Failure{.message =
                       "Resource cannot be deleted as it is currently protected against "
                       "deletion. Disable deletion protection first."};
  }
  Table table = WithSizes(*found, sizes_[found->id]);
  if (table.has_enabled_stream()) {
    streams_.Disable(table, now, write_set);
  }
  write_set.Erase(TableKey(table.id));
  write_set.Erase(SizesKey(table.id));
  for (const std::string& range : DataPrefixes(table.id)) {
    write_set.Put(GarbageKey(range), {});
  }
  sizes_.erase(table.id);
  by_name_.erase(name);
  return table;
}

Outcome<Table> Tables::Change(const TableChange& change, WallTime now, WriteSet& write_set) {
  const Table* found = Find(change.table);
  if (found == nullptr) {
    return Failure{
        .code = FailureCode::kNotFound,
        .message = "Requested resource not found: Table: " + change.table + " not found"};
  }
  Table table = *found;
  table.pays_per_request = change.pays_per_request.value_or(table.pays_per_request);
  table.throughput = change.throughput.value_or(table.throughput);
  table.deletion_protected = change.deletion_protected.value_or(table.deletion_protected);
  table.tags = change.tags.value_or(table.tags);
  for (const auto& pair : change.passive_settings) {
    SetPair(table.passive_settings, pair);
  }
  if (change.expiry_attribute.has_value()) {
    ChangeExpiry(table, *change.expiry_attribute, write_set);
  }
  if (std::optional<Failure> failure = ChangeIndexes(table, change, write_set)) {
    return std::move(*failure);
  }
  // The streams change in memory, so this must come after everything that can fail.
  if (change.disable_stream) {
    streams_.Disable(table, now, write_set);
    table.stream->enabled = false;
  }
  if (change.enable_stream.has_value()) {
    EnableStream(table, *change.enable_stream, now, write_set);
  }
  Table described = WithSizes(table, sizes_[table.id]);
  Replace(std::move(table), write_set);
  return described;
}

std::uint32_t Tables::NewId(WriteSet& write_set) {
  const std::uint32_t id = format_.next_id++;
  write_set.Put(FormatKey(), EncodeFormat(format_));
  return id;
}

void Tables::EnableStream(Table& table, StreamView view, WallTime now, WriteSet& write_set) {
  HF_CHECK(!table.has_enabled_stream(), "a table has at most one enabled stream");
  table.stream = {.label = streams_.Open(NewId(write_set), table, view, now, write_set),
                  .view = view};
}

void Tables::Replace(Table&& table, WriteSet& write_set) {
  if (format_.version < kFormatVersion) {
    format_.version = kFormatVersion;
    write_set.Put(FormatKey(), EncodeFormat(format_));
  }
  write_set.Put(TableKey(table.id), EncodeTable(table));
  std::string name = table.name;
  by_name_[std::move(name)] = std::make_shared<const Table>(std::move(table));
}

void Tables::ApplySizeDeltas(const std::map<std::uint32_t, Sizes>& size_deltas,
                             WriteSet& write_set) {
  for (const auto& [id, deltas] : size_deltas) {
    const auto table = sizes_.find(id);
    if (table == sizes_.end()) {
      continue;  // The table was deleted in the same commit.
    }
    for (const auto& [index, size] : deltas) {
      Size& sum = table->second[index];
      sum.count += size.count;
      sum.bytes += size.bytes;
    }
    write_set.Put(SizesKey(id), EncodeSizes(table->second));
  }
}

Sizes DecodeSizes(std::string_view bytes) {
  Sizes sizes;
  ByteReader in(bytes);
  while (!in.AtEnd()) {
    Size& size = sizes[static_cast<std::uint32_t>(in.Varint())];
    size.count = in.Signed();
    size.bytes = in.Signed();
  }
  return sizes;
}

Table WithSizes(const Table& table, const Sizes& sizes) {
  Table copy = table;
  const auto size_of = [&sizes](std::uint32_t index) {
    const auto found = sizes.find(index);
    return found == sizes.end() ? Size() : found->second;
  };
  copy.count = size_of(0).count;
  copy.bytes = size_of(0).bytes;
  for (Index& index : copy.indexes) {
    index.count = size_of(index.id).count;
    index.bytes = size_of(index.id).bytes;
  }
  return copy;
}

}  // namespace holdfast::items
