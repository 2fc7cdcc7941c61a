// A bounded map from names to values that expire. When it is full, it evicts the entry that was
// written longest ago. It has no clock, and is not thread-safe.
#pragma once

#include <cstddef>
#include <iterator>
#include <list>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "common/base/check.h"
#include "common/base/time.h"

namespace holdfast::agent {

template <typename Value>
class ExpiringMap {
 public:
  struct Entry {
    std::string name;
    Value value;
    BootTime expires_at;
  };

  explicit ExpiringMap(std::size_t capacity) : capacity_(capacity) {
    HF_CHECK(capacity > 0, "a map has room for an entry");
  }
  ExpiringMap(const ExpiringMap&) = delete;
  ExpiringMap& operator=(const ExpiringMap&) = delete;

  // Returns null if the name is absent or has expired. Any change invalidates the pointer.
  const Value* Find(std::string_view name, BootTime now) const {
    const auto found = index_.find(name);
    return found == index_.end() || found->second->expires_at <= now ? nullptr
                                                                     : &found->second->value;
  }

  void Put(std::string_view name, Value value, BootTime expires_at) {
    if (const auto found = index_.find(name); found != index_.end()) {
      found->second->value = std::move(value);
      found->second->expires_at = expires_at;
      entries_.splice(entries_.end(), entries_, found->second);
      return;
    }
    if (entries_.size() == capacity_) {
      Erase(entries_.front().name);
    }
    entries_.push_back({std::string(name), std::move(value), expires_at});
    index_.emplace(entries_.back().name, std::prev(entries_.end()));
  }

  // Returns whether the name was present, even if it had expired.
  bool Erase(std::string_view name) {
    const auto found = index_.find(name);
    if (found == index_.end()) {
      return false;
    }
    const auto entry = found->second;
    index_.erase(found);
    entries_.erase(entry);
    return true;
  }

  // Frees the oldest entries, up to the first one that has not expired.
  void EraseExpired(BootTime now) {
    while (!entries_.empty() && entries_.front().expires_at <= now) {
      Erase(entries_.front().name);
    }
  }

  // Returns the entries in the order in which they were written, including expired ones.
  const std::list<Entry>& entries() const { return entries_; }

 private:
  const std::size_t capacity_;
  std::list<Entry> entries_;
  // The keys refer to the names in `entries_`.
  absl::flat_hash_map<std::string_view, typename std::list<Entry>::iterator> index_;
};

}  // namespace holdfast::agent
