// The background work of the store: it backfills new indexes, and deletes the data of dropped
// tables and indexes, expired items, expired transaction tokens and old stream records.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "common/base/time.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/items/transaction.h"
#include "dynamodb/items/write_buffer.h"
#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::items {

class Maintenance {
 public:
  // Processes about `limit` items and adds the changes to `buffer`, which must be empty. Items in
  // `held` do not expire. Returns true if more work is due.
  bool Run(keyspace::Keyspace& keyspace, Tables& tables, WriteBuffer& buffer,
           const StorageKeySet& held, WallTime now, int limit);
  // Returns whether the last Run has changed the definition of a table or stream.
  bool changed_definitions() const { return changed_definitions_; }
  // Makes the next Run trim the streams, which it otherwise does once a minute.
  void TrimSoon() { last_trim_ = {}; }
  // Restarts all backfills, which is harmless. Call it after reloading the tables.
  void Reset() { *this = {}; }

 private:
  // Identifies an index, or the expiry records, being built for a table that already has items.
  using BackfillId = std::pair<std::uint32_t, std::uint32_t>;  // table id, and index or expiry id

  // These decrement `limit` for each item, and return false if they did not finish.
  bool Backfill(const keyspace::View& view, const Table& table, std::uint32_t id,
                WriteBuffer& buffer, int& limit);
  bool BackfillAll(const keyspace::View& view, Tables& tables, WriteBuffer& buffer, int& limit);
  // Returns true if it has marked records for removal.
  bool TrimStreams(const keyspace::View& view, Streams& streams, WriteBuffer& buffer, WallTime now);

  bool changed_definitions_ = false;
  WallTime last_trim_{};
  std::map<BackfillId, std::string> positions_;  // the storage key of the last processed item
};

}  // namespace holdfast::items
