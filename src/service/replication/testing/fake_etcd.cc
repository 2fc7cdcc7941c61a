#include "service/replication/testing/fake_etcd.h"

#include <algorithm>

namespace holdfast::journal::etcd {

bool FakeEtcd::Holds(const Guard& guard) const {
  if (guard.of == Guard::Of::kAllCreatedBefore) {
    return std::all_of(
        pairs_.lower_bound(guard.key), pairs_.lower_bound(PrefixEnd(guard.key)),
        [&](const auto& pair) { return pair.second.create_revision < guard.revision; });
  }
  const auto found = pairs_.find(guard.key);
  const Revision actual = found == pairs_.end()              ? 0
                          : guard.of == Guard::Of::kModified ? found->second.mod_revision
                                                             : found->second.create_revision;
  return guard.of == Guard::Of::kCreatedAfter ? actual > guard.revision : actual == guard.revision;
}

void FakeEtcd::Do(const Operation& operation, bool& wrote, std::vector<KeyValue>& found) {
  const Revision next = revision_ + 1;
  if (const auto* put = std::get_if<Put>(&operation); put != nullptr) {
    KeyValue& pair = pairs_[put->key];
    pair.key = put->key;
    pair.value = put->value;
    pair.create_revision = pair.create_revision == 0 ? next : pair.create_revision;
    pair.mod_revision = next;
    history_.push_back({next, {false, pair}});
    wrote = true;
    return;
  }
  const auto* get = std::get_if<Get>(&operation);
  const std::string& key = get != nullptr ? get->key : std::get<Delete>(operation).key;
  const std::string& end = get != nullptr ? get->end : std::get<Delete>(operation).end;
  auto at = pairs_.lower_bound(key);
  while (at != pairs_.end() && (end.empty() ? at->first == key : at->first < end)) {
    if (get != nullptr) {
      if (get->limit > 0 && static_cast<std::int64_t>(found.size()) == get->limit) {
        return;
      }
      found.push_back(at->second);
      if (get->keys_only) {
        found.back().value.clear();
      }
      ++at;
    } else {
      history_.push_back({next, {true, {at->first, {}, 0, next}}});
      wrote = true;
      at = pairs_.erase(at);
    }
  }
}

TxnResult FakeEtcd::Run(const Txn& txn) {
  TxnResult result;
  result.cluster_id = cluster_id_;
  result.succeeded = std::all_of(txn.guards.begin(), txn.guards.end(),
                                 [this](const Guard& guard) { return Holds(guard); });
  bool wrote = false;
  for (const Operation& operation : result.succeeded ? txn.then : txn.otherwise) {
    Do(operation, wrote, result.gets.emplace_back());
  }
  entries_ += IsReadOnly(txn) ? 0 : 1;
  revision_ += wrote ? 1 : 0;
  result.revision = revision_;
  return result;
}

bool FakeEtcd::ChangesSince(Revision from, const std::string& prefix, WatchChanges& out) const {
  out = {cluster_id_, revision_, {}};
  if (from <= compacted_) {
    return false;
  }
  const auto begin =
      std::lower_bound(history_.begin(), history_.end(), from,
                       [](const Version& v, Revision revision) { return v.revision < revision; });
  for (auto at = begin; at != history_.end(); ++at) {
    if (at->change.pair.key.starts_with(prefix)) {
      out.changes.push_back(at->change);
    }
  }
  return true;
}

bool FakeEtcd::ReadsCompacted(const Txn& txn) const {
  return std::any_of(txn.then.begin(), txn.then.end(), [this](const Operation& operation) {
    const auto* get = std::get_if<Get>(&operation);
    return get != nullptr && get->revision != 0 && get->revision < compacted_;
  });
}

void FakeEtcd::Compact(Revision revision) {
  compacted_ = std::max(compacted_, revision);
  std::erase_if(history_, [&](const Version& v) { return v.revision <= compacted_; });
}

}  // namespace holdfast::journal::etcd
