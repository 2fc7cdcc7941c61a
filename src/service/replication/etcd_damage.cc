#include "service/replication/etcd_damage.h"

#include <algorithm>
#include <variant>

namespace holdfast::journal::etcd {
namespace {

bool IsRecord(const Layout& layout, const std::string& key) {
  return key == layout.Epoch() || key == layout.Trim() || key == layout.Floor() ||
         key == layout.Cluster();
}

// A read of keys returns no values.
bool FailsChecksum(const Layout& layout, const KeyValue& pair) {
  if (pair.value.empty()) {
    return false;
  }
  if (pair.key.starts_with(layout.Slots())) {
    return !DecodeEntry(layout, pair).ok();
  }
  return !Unseal(pair).ok() && IsRecord(layout, pair.key);
}

// A flipped bit in a key makes the entry disappear, at the latest when that member restarts.
std::string FindMissingEntry(const Layout& layout, const TxnResult& result, std::uint64_t next) {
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

ExpectedKeys ExpectedKeysOf(const Layout& layout, const Txn& txn) {
  ExpectedKeys expected;
  for (const Operation& operation : txn.otherwise.empty() ? txn.then : txn.otherwise) {
    const auto* get = std::get_if<Get>(&operation);
    if (get != nullptr && IsRecord(layout, get->key)) {
      expected.records.push_back(get->key);
    } else if (get != nullptr && !expected.first_entry.has_value() &&
               std::ranges::count(expected.records, layout.Trim()) > 0) {
      expected.first_entry = layout.IndexOfSlot(get->key);
    }
  }
  return expected;
}

std::string FindDamagedKey(const Layout& layout, const TxnResult& result, ExpectedKeys expected) {
  std::string missing =
      expected.first_entry ? FindMissingEntry(layout, result, *expected.first_entry) : "";
  std::size_t records_found = 0;
  for (const std::vector<KeyValue>& pairs : result.gets) {
    for (const KeyValue& pair : pairs) {
      if (FailsChecksum(layout, pair)) {
        // If the damage is in the key, the other members know the entry by the missing one.
        return missing.empty() || IsRecord(layout, pair.key) ? pair.key : missing;
      }
      records_found += std::erase(expected.records, pair.key);
    }
  }
  // Before a log begins, and after it was deleted, every member lacks several records.
  if (expected.records.size() == 1 && records_found >= 2) {
    return expected.records.front();
  }
  return missing;
}

}  // namespace holdfast::journal::etcd
