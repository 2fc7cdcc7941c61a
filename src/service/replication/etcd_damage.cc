#include "service/replication/etcd_damage.h"

#include <algorithm>
#include <variant>

namespace holdfast::journal::etcd {
namespace {

// A read of keys returns no values.
bool FailsChecksum(const Layout& layout, const KeyValue& pair) {
  if (pair.value.empty()) {
    return false;
  }
  if (pair.key.starts_with(layout.Slots())) {
    return !DecodeEntry(layout, pair).ok();
  }
  return !Unseal(pair).ok() && (pair.key == layout.Cluster() || pair.key == layout.Epoch() ||
                                pair.key == layout.Trim() || pair.key == layout.Floor());
}

// A flipped bit in a key makes the entry disappear, at the latest when that member restarts.
std::string FindMissingKey(const Layout& layout, const TxnResult& result, std::uint64_t next) {
  for (const std::vector<KeyValue>& pairs : result.gets) {
    for (const KeyValue& pair : pairs) {
      if (pair.key == layout.Trim()) {
        const Result<TrimRecord> trim = DecodeRecord<TrimRecord>(pair);
        next = std::max(next, trim.ok() ? trim->first_index : 0);
      }
      const std::optional<std::uint64_t> index = layout.IndexOfSlot(pair.key);
      if (index > next) {
        return layout.Slot(next);
      }
      next += index == next ? 1 : 0;
    }
  }
  return {};
}

}  // namespace

std::optional<std::uint64_t> FirstListedIndex(const Layout& layout, const Txn& txn) {
  bool has_trim = false;
  for (const Operation& operation : txn.otherwise.empty() ? txn.then : txn.otherwise) {
    const auto* get = std::get_if<Get>(&operation);
    if (get != nullptr && has_trim && get->key.starts_with(layout.Slots())) {
      return layout.IndexOfSlot(get->key);
    }
    has_trim = has_trim || (get != nullptr && get->key == layout.Trim());
  }
  return std::nullopt;
}

std::string FindDamagedKey(const Layout& layout, const TxnResult& result,
                           std::optional<std::uint64_t> first_listed) {
  for (const std::vector<KeyValue>& pairs : result.gets) {
    for (const KeyValue& pair : pairs) {
      if (FailsChecksum(layout, pair)) {
        return pair.key;
      }
    }
  }
  return first_listed.has_value() ? FindMissingKey(layout, result, *first_listed) : "";
}

}  // namespace holdfast::journal::etcd
