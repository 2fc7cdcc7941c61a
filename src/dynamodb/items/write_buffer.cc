// Implements the buffer of uncommitted writes.
#include "dynamodb/items/write_buffer.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::items {

Result<std::optional<std::string>> WriteBuffer::Get(const std::string& key) const {
  const auto position = open_.positions.find(key);
  if (position != open_.positions.end() && !Planted(Bug::kDecidesOnCommitted)) {
    return open_.changes[position->second].value;
  }
  for (const Batch& batch : sealed_) {
    if (const auto found =
            batch.positions.empty() ? batch.positions.end() : batch.positions.find(key);
        found != batch.positions.end()) {
      return batch.changes[found->second].value;
    }
  }
  return keyspace_.Get(key);
}

void WriteBuffer::Add(WriteSet&& write_set) {
  HF_CHECK(write_set.records.empty(), "stream records are committed together with their items");
  for (keyspace::Change& change : write_set.changes) {
    const auto [position, is_new] = open_.positions.try_emplace(change.key, open_.changes.size());
    if (is_new) {
      open_.changes.push_back(std::move(change));
    } else {
      open_.changes[position->second].value = std::move(change.value);
    }
  }
  for (const auto& [table, sizes] : write_set.size_deltas) {
    for (const auto& [index, size] : sizes) {
      Size& sum = size_deltas_[table][index];
      sum.count += size.count;
      sum.bytes += size.bytes;
    }
  }
}

Status WriteBuffer::Commit() {
  const Status written = open_.changes.empty() ? Status() : keyspace_.Write(open_.changes);
  Clear();
  return written;
}

std::function<Status()> WriteBuffer::Seal() {
  std::rotate(sealed_.begin(), sealed_.end() - 1, sealed_.end());
  std::swap(open_, sealed_.front());
  open_.Clear();
  open_.positions.reserve(sealed_.front().positions.size());
  size_deltas_.clear();
  return [this] { return keyspace_.Write(sealed_.front().changes); };
}

void WriteBuffer::Clear() {
  open_.Clear();
  for (Batch& batch : sealed_) {
    batch.Clear();
  }
  size_deltas_.clear();
}

}  // namespace holdfast::items
