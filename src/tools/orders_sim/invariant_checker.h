// Checks that each operation has one effect or none, and that stock, orders and money add up
// (invariant I12). The checker sees each change of the home region's tables when it happens, each
// response to a caller, and each event that is sent.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "orders/core/event.h"
#include "orders/core/operation_runner.h"
#include "orders/core/records.h"
#include "tools/orders_sim/memory_store.h"
#include "tools/orders_sim/money_checker.h"
#include "tools/orders_sim/restore_checker.h"

namespace holdfast::orders {

class InvariantChecker {
 public:
  explicit InvariantChecker(MemoryStore& home) : home_(&home) {}

  // These report what happens in the simulation. Pass OnWrite() to MemoryStore::Watch().
  void OnWrite(const std::vector<Key>& keys);
  // A request's note must be unique to that request: the checker uses it to detect a double effect.
  void OnRequest(const KeyedRequest& keyed);
  void OnResponse(const KeyedRequest& keyed, const SubmitResult& result);
  // Reports that an operator is about to resume the operation whose key has this hash.
  void OnResume(const std::string& hash);
  void OnEventSent(const Event& event);
  void OnEventAcknowledged(const Event& event) {
    acknowledged_.insert(EventKey(event.aggregateid, event.seq).id);
  }
  // Continues with a restored or promoted store. Only the ids of the events that were sent, and
  // what the callers were told, are kept from the history so far.
  void MoveTo(MemoryStore& home);

  // Expects that no request from before the last restore has taken effect by itself.
  void ExpectNoUnrequestedEffect();
  // Returns whether a reservation that was made since the last restore is still held.
  bool HoldsNewReservation() const;
  // Expects `store` to have the entries and the stock that the home had after its last change.
  void ExpectCopy(MemoryStore& store, const char* rule);
  // Expects `store` to have each ledger entry of the home. It may also have lost ones.
  void ExpectEntries(MemoryStore& store, const char* rule);
  // Returns the home's entries by operation.
  const std::map<std::string, LedgerEntry>& entries() const { return entries_; }
  // Records a violation of `rule` unless `holds`.
  void Expect(bool holds, const char* rule, const std::string& detail);

  // Returns the keys of pending operations, held orders and unsent events.
  std::vector<Key> FindUnfinished() const;
  // Returns each record as it was after each of its changes.
  const std::vector<std::pair<Key, Record>>& history() const { return history_; }
  // Returns the first violation, or an empty string.
  const std::string& violation() const { return violation_; }

 private:
  void CheckRecord(const Key& key, const Record& before, const Record& after);
  void CheckOperation(const Record& before, const Record& after);
  void CheckCount(const LedgerEntry& entry);
  void CheckRemoval(const LedgerEntry& entry);
  void CheckRefunds(const LedgerEntry& entry);
  void CheckOutOfStock(const Record& failed);
  void CheckLedgerEntry(const Record& before, const Record& after);
  void CheckTotals();

  MemoryStore* home_;
  MoneyChecker money_;
  std::map<Table, std::map<std::string, Record>> tables_;
  std::vector<std::pair<Key, Record>> history_;
  std::map<std::string, Counts> by_ledger_;  // By shard.
  std::map<std::string, Order> orders_;
  std::map<std::string, std::int64_t> accounts_;
  std::size_t committed_ = 0;
  std::set<std::string> fulfilled_;  // The notes of committed requests.
  std::set<std::string> acknowledged_;
  std::set<std::string> replayed_;           // The orders whose events an operator has sent again.
  std::map<std::string, std::string> sent_;  // The payload of each event id, in all epochs.
  std::map<std::string, LedgerEntry> entries_;
  std::map<std::string, std::int64_t> charged_;  // By order, and by order and item for units.
  // The counters of each shard, after each change.
  std::vector<std::map<std::string, Counts>> stock_{1};
  // For each hash of a key, the index in `stock_` at which its request was first seen.
  std::map<std::string, std::size_t> begun_at_;
  std::map<std::string, std::int64_t> counted_;  // The quantity of each count, by its key's hash.
  std::set<std::string> restored_orders_;
  std::set<std::string> ordered_items_;
  RestoreChecker restores_;
  bool adopting_ = false;  // The records are those of a new home, and not changes.
  std::string violation_;
};

}  // namespace holdfast::orders
