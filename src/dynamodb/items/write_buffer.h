// What is decided and not yet durable: changes on top of a keyspace, which later requests of the
// same turn see already, and which one write commits.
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

// Items and their bytes, of a table and of each of its indexes.
struct Size {
  std::int64_t count = 0;
  std::int64_t bytes = 0;
};
using Sizes = std::map<std::uint32_t, Size>;  // by index; 0 is the table

// The changes of one request, which take effect together or not at all.
struct Draft {
  std::vector<keyspace::Change> changes;
  std::map<std::uint32_t, Sizes> growth;  // by table

  void Put(std::string key, std::string value) {
    changes.push_back({std::move(key), std::move(value)});
  }
  void Erase(std::string key) { changes.push_back({std::move(key), std::nullopt}); }
  void Grow(std::uint32_t table, std::uint32_t index, std::int64_t count, std::int64_t bytes) {
    Size& size = growth[table][index];
    size.count += count;
    size.bytes += bytes;
  }
};

class Turn {
 public:
  explicit Turn(keyspace::Keyspace& keyspace) : keyspace_(keyspace) {}

  Result<std::optional<std::string>> Get(const std::string& key) const;
  void Take(Draft&& draft);

  bool empty() const { return open_.changes.empty(); }
  // Of the tables whose sizes change with this turn.
  const std::map<std::uint32_t, Sizes>& growth() const { return growth_; }

  // Writes everything. Then the turn is empty, whatever the outcome.
  Status Commit();
  // The same in two steps: the turn is empty at once, and still sees these changes. The function
  // writes them, on any thread, and has to have returned before the next Seal, Commit or Drop.
  std::function<Status()> Seal();
  void Drop();

 private:
  struct Batch {
    std::vector<keyspace::Change> changes;  // each key once
    absl::flat_hash_map<std::string, std::size_t> places;
    void Clear() {
      changes.clear();
      places.clear();
    }
  };

  keyspace::Keyspace& keyspace_;
  Batch open_;
  // Newest first. Only that one may not be written yet; the others save reads of the keyspace.
  std::array<Batch, 3> sealed_;
  std::map<std::uint32_t, Sizes> growth_;
};

}  // namespace holdfast::items
