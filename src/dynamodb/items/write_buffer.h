// Buffers uncommitted changes on top of a keyspace. Later requests read through the buffer and so
// see them, and one keyspace write commits them all.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "dynamodb/keyspace/keyspace.h"
#include "holdfast/result.h"

namespace holdfast::items {

// The number and total size of the items of a table, or of the entries of an index.
struct Size {
  std::int64_t count = 0;
  std::int64_t bytes = 0;
};
using Sizes = std::map<std::uint32_t, Size>;  // keyed by index id; 0 is the table itself

struct Table;

// A stream record that has no sequence number yet, because its request may still fail.
struct PendingRecord {
  const Table* table = nullptr;
  std::uint32_t partition_hash = 0;  // selects the shard
  std::string bytes;
};

// The changes of one request, which take effect atomically.
struct WriteSet {
  std::vector<keyspace::Change> changes;
  std::map<std::uint32_t, Sizes> size_deltas;  // keyed by table id
  std::vector<PendingRecord> records;          // Streams::Append turns these into changes.

  void Put(std::string key, std::string value) {
    changes.push_back({std::move(key), std::move(value)});
  }
  void Erase(std::string key) { changes.push_back({std::move(key), std::nullopt}); }
  void AddSizeDelta(std::uint32_t table, std::uint32_t index, std::int64_t count,
                    std::int64_t bytes) {
    Size& size = size_deltas[table][index];
    size.count += count;
    size.bytes += bytes;
  }
};

class WriteBuffer {
 public:
  explicit WriteBuffer(keyspace::Keyspace& keyspace) : keyspace_(keyspace) {}

  // Returns the buffered value of the key, or else the one in the keyspace.
  Result<std::optional<std::string>> Get(const std::string& key) const;
  // Buffers the changes. A later change of a key replaces an earlier one.
  void Add(WriteSet&& write_set);

  bool empty() const { return open_.changes.empty(); }
  // Returns the buffered size changes, keyed by table id.
  const std::map<std::uint32_t, Sizes>& size_deltas() const { return size_deltas_; }

  // Writes all changes. Afterwards the buffer is empty, even if the write failed.
  Status Commit();
  // Starts a commit in two steps. The buffer becomes empty, but Get still sees the sealed changes.
  // The returned function writes them. It may run on any thread, and must return before the next
  // call of Seal, Commit or Clear.
  std::function<Status()> Seal();
  // Discards all changes, including the sealed ones.
  void Clear();

 private:
  struct Batch {
    std::vector<keyspace::Change> changes;  // at most one per key
    absl::flat_hash_map<std::string, std::size_t> positions;
    void Clear() {
      changes.clear();
      positions.clear();
    }
  };

  keyspace::Keyspace& keyspace_;
  Batch open_;
  // The newest batch comes first and may still be unwritten. The others serve as a read cache.
  std::array<Batch, 3> sealed_;
  std::map<std::uint32_t, Sizes> size_deltas_;
};

}  // namespace holdfast::items
