// The writer's view of the table definitions, their sizes and their streams, including uncommitted
// changes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "dynamodb/items/layout.h"
#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/streams.h"
#include "dynamodb/items/write_buffer.h"
#include "dynamodb/keyspace/keyspace.h"
#include "holdfast/result.h"

namespace holdfast::items {

// A change to a table. Members that are not set leave the table as it is.
struct TableChange {
  std::string table = {};
  std::optional<bool> pays_per_request = {};
  std::optional<Throughput> throughput = {};
  std::optional<bool> deletion_protected = {};
  std::optional<std::string> expiry_attribute = {};  // An empty name disables time to live.
  // `tags` replaces all tags, while `passive_settings` is merged into the existing settings.
  std::optional<std::vector<std::pair<std::string, std::string>>> tags = {};
  std::vector<std::pair<std::string, std::string>> passive_settings = {};
  std::optional<Index> add = {};  // a new index, whose id the store assigns
  std::string remove = {};        // the name of an index to delete
  std::vector<std::pair<std::string, Throughput>> index_throughput = {};
  // A stream may only be enabled if the table has no enabled one, and only be disabled if it has.
  std::optional<StreamView> enable_stream = {};
  bool disable_stream = false;
};

// The record at FormatKey. Neither number ever decreases.
struct Format {
  std::uint64_t version = kFormatVersion;
  std::uint32_t next_id = 1;  // for the next table or stream
};
// Returns nullopt for an empty keyspace. Fails with kUnsupported if a newer release wrote the data.
Result<std::optional<Format>> ReadFormat(const keyspace::View& view);

class Tables {
 public:
  using ByName = std::map<std::string, std::shared_ptr<const Table>, std::less<>>;

  // Loads all tables from the keyspace, or initializes an empty keyspace.
  Status Load(keyspace::Keyspace& keyspace);

  const Table* Find(std::string_view name) const;
  const ByName& all() const { return by_name_; }
  Streams& streams() { return streams_; }

  // These change the tables in memory and add the corresponding records to `write_set`.
  Outcome<Table> Create(Table&& table, WallTime now, WriteSet& write_set);
  Outcome<Table> Delete(const std::string& name, WallTime now, WriteSet& write_set);
  Outcome<Table> Change(const TableChange& change, WallTime now, WriteSet& write_set);
  // Replaces the definition of an existing table.
  void Replace(Table&& table, WriteSet& write_set);

  // Adds `size_deltas` to the table sizes, and the updated size records to `write_set`.
  void ApplySizeDeltas(const std::map<std::uint32_t, Sizes>& size_deltas, WriteSet& write_set);

 private:
  Status LoadSizes(keyspace::Keyspace& keyspace, const Table& table);
  // Returns an unused id for a table or a stream.
  std::uint32_t NewId(WriteSet& write_set);
  void EnableStream(Table& table, StreamView view, WallTime now, WriteSet& write_set);

  ByName by_name_;
  std::map<std::uint32_t, Sizes> sizes_ = {};  // keyed by table id
  Streams streams_;
  Format format_;
};

// Decodes the record at SizesKey. Corrupt bytes give wrong sizes, which CheckConsistency reports.
Sizes DecodeSizes(std::string_view bytes);
// Returns a copy of the table in which the counts and sizes of table and indexes are set.
Table WithSizes(const Table& table, const Sizes& sizes);

}  // namespace holdfast::items
