// The tables as the turn sees them, and their life: made, changed, deleted.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/write_buffer.h"
#include "dynamodb/keyspace/keyspace.h"
#include "holdfast/result.h"

namespace holdfast::items {

struct TableChange {
  std::string table = {};
  std::optional<bool> pays_per_request = {};
  std::optional<Throughput> throughput = {};
  std::optional<bool> deletion_protected = {};
  std::optional<std::string> expiry_attribute = {};  // empty: off
  std::optional<std::vector<std::pair<std::string, std::string>>> tags =
      {};  // all that it has then
  std::vector<std::pair<std::string, std::string>> remembered = {};
  std::optional<Index> add = {};  // without an id
  std::string remove = {};        // an index
  std::vector<std::pair<std::string, Throughput>> of_indexes = {};
};

class Tables {
 public:
  using ByName = std::map<std::string, std::shared_ptr<const Table>, std::less<>>;

  // What the keyspace holds, which is made ready if it is empty.
  Status Load(keyspace::Keyspace& keyspace);

  const Table* Find(std::string_view name) const;
  const ByName& all() const { return by_name_; }

  // Each adds what has to be written to the draft.
  Answer<Table> Create(Table&& table, WallTime now, Draft& draft);
  Answer<Table> Delete(const std::string& name, Draft& draft);
  Answer<Table> Change(const TableChange& change, Draft& draft);
  // Of a table that exists.
  void Replace(Table&& table, Draft& draft);

  // Adds the growth of a turn, and what has to be written of it.
  void Grow(const std::map<std::uint32_t, Sizes>& growth, Draft& draft);

 private:
  Status LoadSizes(keyspace::Keyspace& keyspace, const Table& table);

  ByName by_name_;
  std::map<std::uint32_t, Sizes> sizes_ = {};  // of the tables that there are
  std::uint32_t next_id_ = 1;
};

Sizes DecodeSizes(std::string_view bytes);
// With how many items it has, and its indexes.
Table WithSizes(const Table& table, const Sizes& sizes);

}  // namespace holdfast::items
