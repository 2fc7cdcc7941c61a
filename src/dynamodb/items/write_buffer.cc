#include "dynamodb/items/write_buffer.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"

namespace holdfast::items {

Result<std::optional<std::string>> Turn::Get(const std::string& key) const {
  const auto place = open_.places.find(key);
  if (place != open_.places.end() && !Planted(Bug::kDecidesOnCommitted)) {
    return open_.changes[place->second].value;
  }
  for (const Batch& batch : sealed_) {
    if (const auto found = batch.places.empty() ? batch.places.end() : batch.places.find(key);
        found != batch.places.end()) {
      return batch.changes[found->second].value;
    }
  }
  return keyspace_.Get(key);
}

void Turn::Take(Draft&& draft) {
  for (keyspace::Change& change : draft.changes) {
    const auto [place, is_new] = open_.places.try_emplace(change.key, open_.changes.size());
    if (is_new) {
      open_.changes.push_back(std::move(change));
    } else {
      open_.changes[place->second].value = std::move(change.value);
    }
  }
  for (const auto& [table, sizes] : draft.growth) {
    for (const auto& [index, size] : sizes) {
      Size& sum = growth_[table][index];
      sum.count += size.count;
      sum.bytes += size.bytes;
    }
  }
}

Status Turn::Commit() {
  const Status written = open_.changes.empty() ? Status() : keyspace_.Write(open_.changes);
  Drop();
  return written;
}

std::function<Status()> Turn::Seal() {
  std::rotate(sealed_.begin(), sealed_.end() - 1, sealed_.end());
  std::swap(open_, sealed_.front());
  open_.Clear();
  open_.places.reserve(sealed_.front().places.size());
  growth_.clear();
  return [this] { return keyspace_.Write(sealed_.front().changes); };
}

void Turn::Drop() {
  open_.Clear();
  for (Batch& batch : sealed_) {
    batch.Clear();
  }
  growth_.clear();
}

}  // namespace holdfast::items
