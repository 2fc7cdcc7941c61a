// The checkers of I12. They see every change of the home's tables at the moment at which it
// happens, all that callers are told, and every event that goes out.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "orders/core/operation_runner.h"
#include "orders/core/outbox.h"
#include "tools/orders_sim/memory_store.h"

namespace holdfast::orders {

class Judge {
 public:
  explicit Judge(Site& home) : home_(home) {}

  void Changed(const std::vector<Key>& keys);
  // The note of a request names its wish.
  void Told(const Wish& wish, const Outcome& outcome);
  void Sent(const Event& event);
  void Acknowledged(const Event& event) { acknowledged_.insert(event.id); }

  // Whether the site has the entries and the stock that the home had at its last change.
  void ExpectCopy(Site& site, const char* rule);
  void Expect(bool holds, const char* rule, const std::string& detail);

  // Operations that are pending, orders that are held, events that are not sent.
  std::vector<Key> StillOpen() const;
  // Each record as it was after each of its changes.
  const std::vector<std::pair<Key, Record>>& history() const { return history_; }
  // The first rule that was broken.
  const std::string& broken() const { return broken_; }

 private:
  void SeeOperation(const Record& before, const Record& after);
  void ExpectScarcity(const Record& failed);
  void SeeEntry(const Record& before, const Record& after);
  void AddUp();

  Site& home_;
  std::map<Table, std::map<std::string, Record>> tables_;
  std::vector<std::pair<Key, Record>> history_;
  std::map<std::string, Counts> by_ledger_;  // of each shard
  std::map<std::string, Order> orders_;
  std::map<std::string, std::int64_t> accounts_;
  std::size_t committed_ = 0;
  std::set<std::string> fulfilled_;  // wishes
  std::set<std::string> acknowledged_;
  std::vector<std::map<std::string, std::int64_t>> available_{1};  // of each item, over time
  std::map<std::string, std::size_t> begun_at_;                    // in that
  std::string broken_;
};

}  // namespace holdfast::orders
