// Executes reads on a snapshot of all tables, which later writes do not affect. Any thread may use
// a Reader, but only one at a time.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dynamodb/items/catalog.h"
#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/shard_read.h"
#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::items {

class Reader {
 public:
  Reader(std::shared_ptr<const Catalog> catalog, std::unique_ptr<keyspace::View> view);
  ~Reader();
  Reader(Reader&&) noexcept;
  Reader& operator=(Reader&&) = delete;

  // Returns the table with its item counts and sizes, or null if it does not exist. The pointer is
  // valid as long as the reader.
  const Table* FindTable(const std::string& name) const;
  std::vector<std::string> TableNames() const;  // sorted

  // Reads one item. A missing item is not a failure.
  Outcome<GetResult> Find(const Get& get) const;
  // Reads several items and returns them in request order. If a key is invalid or an item is locked
  // by a held transaction, the whole call fails with kCanceled. If the items together have more
  // than kTransactionBytesMax, it fails with kValidation.
  Outcome<std::vector<GetResult>> TransactGet(const std::vector<Get>& gets) const;
  // These read one page, which ends at the limit or after 1 MB of items, counted before filtering.
  Outcome<Page> Find(const Query& query) const;
  Outcome<Page> Find(const Scan& scan) const;

  // Returns all streams, including disabled ones and those of deleted tables.
  const StreamList& streams() const;
  // shard_read.h describes these.
  Outcome<ShardIterator> SeekShard(const ShardStart& start, WallTime now) const;
  Outcome<RecordPage> ReadShard(const ShardIterator& iterator, std::size_t limit,
                                WallTime now) const;

 private:
  Outcome<GetResult> FindAt(const Table& table, const std::string& storage_key, const Get& get,
                            bool consistent) const;

  std::shared_ptr<const Catalog> catalog_;
  std::unique_ptr<keyspace::View> view_;
  mutable std::map<std::string, Table> tables_with_sizes_;  // the results of FindTable
};

}  // namespace holdfast::items
