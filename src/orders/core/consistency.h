// Checks that operations, orders, stock, the ledger and events agree with each other (invariant
// I12), and repairs them after a restore from a backup. Only the periodic check does not read
// whole tables.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "orders/core/json.h"
#include "orders/core/poll_schedule.h"
#include "orders/core/records.h"
#include "orders/core/retry_context.h"

namespace holdfast::orders {

// The result of a check, as GET /v1/books returns it.
struct ConsistencyReport {
  struct ItemTotals {
    std::string item;
    Counts counts;
    static void Fields(auto& self, auto& io) { Counts::Fields(self.counts, io("item", self.item)); }
  };
  struct Account {
    std::string account;
    std::string currency;
    // The balance is a string of digits, because a sum may exceed what JSON parsers read exactly.
    std::string balance;
    static void Fields(auto& self, auto& io) {
      io("account", self.account)("currency", self.currency)("balance", self.balance);
    }
  };
  struct Problem {
    std::string type;  // "missing", "doubled", "different", "damaged" or "oversold".
    std::string key;
    std::string detail;
    static void Fields(auto& self, auto& io) {
      io("is", self.type)("key", self.key)("detail", self.detail);
    }
  };
  static constexpr std::size_t kProblemsListed = 1000;

  bool balanced = true;  // True if no problem was found.
  std::int64_t pending = 0;
  std::int64_t committed = 0;
  std::int64_t failed = 0;
  std::int64_t entries = 0;
  std::int64_t events = 0;
  std::int64_t unsent = 0;
  std::int64_t orders = 0;
  std::int64_t drift = 0;        // The units by which stock and ledger differ.
  std::int64_t busy_shards = 0;  // Shards that changed during the check.
  std::int64_t repaired = 0;     // Records that a repair wrote.
  // These are what a recovery must know about the records. They are not part of the JSON.
  std::int64_t highest_epoch = 0;
  std::int64_t lanes = 0;
  // Recover() sets this to the number of operations that await a decision (rule O20).
  std::int64_t restored = 0;
  std::vector<ItemTotals> items;
  std::vector<Account> accounts;
  std::vector<Problem> problems;

  // Marks the report as unbalanced. Only the first kProblemsListed problems are listed.
  void AddProblem(std::string type, const Key& key, std::string detail) {
    balanced = false;
    if (problems.size() < kProblemsListed) {
      problems.push_back({std::move(type), NameOf(key.table) + ('/' + key.id), std::move(detail)});
    }
  }
  static void CountFields(auto& self, auto& io) {
    io("balanced", self.balanced)("pending", self.pending)("committed", self.committed);
    io("failed", self.failed)("entries", self.entries)("events", self.events);
    io("unsent", self.unsent)("orders", self.orders)("drift", self.drift);
    io("busy_shards", self.busy_shards).Maybe("mended", self.repaired);
  }
  static void Fields(auto& self, auto& io) {
    CountFields(self, io);
    io("items", self.items)("accounts", self.accounts)("flaws", self.problems);
  }
};

// The sums of all ledger entries before a time, from which the next periodic check continues.
struct LedgerCheckpoint {
  struct ShardSums {
    Shard shard;
    Item item;  // For shard 0, the latest definition.
  };
  WallTime until{};
  std::map<std::pair<std::string, std::int64_t>, ShardSums> shards;
};

struct CheckOptions {
  bool repair = false;
  bool drop_lost = false;  // A repair deletes all operations and events whose entry is lost.
  bool as_home = false;    // Negative stock is reported even in a mirror, which is being promoted.
  // If set, only the entries after this are read.
  const LedgerCheckpoint* start = nullptr;
  // If set, this receives the sums of the entries before its `until`.
  LedgerCheckpoint* next = nullptr;
};

class ConsistencyChecker {
 public:
  ConsistencyChecker(StoreClient& store, Environment& env, Metrics& metrics)
      : store_(store), env_(env), metrics_(metrics) {}

  // Checks all tables. Services may keep running meanwhile.
  Task<Result<ConsistencyReport>> Check();
  // Repairs what it can, and returns a report of the problems that remain. No service may run
  // meanwhile. Operations and events whose entry is lost are deleted if they come from the last
  // moments of a backup, or with `options.drop_lost`.
  Task<Result<ConsistencyReport>> Repair(CheckOptions options = {});
  // Compares stock and ledger, and updates the metrics. It reads only the entries since its last
  // run. It reads the whole ledger the first time, and to confirm a difference.
  Task<Result<ConsistencyReport>> CheckStock();
  // Calls CheckStock() `every` so often while this service is the leader. The task never finishes.
  Task<> CheckStockForever(PollSchedule& schedule, Duration every);

 private:
  Task<Result<ConsistencyReport>> RunBothChecks(CheckOptions options);
  void RecordDrift(const ConsistencyReport& report);

  StoreClient& store_;
  Environment& env_;
  Metrics& metrics_;
  std::optional<LedgerCheckpoint> checkpoint_;
};

// The rest of this file is internal to the checker.

// Compares operations, ledger, events and orders. Memory grows with the number of operations.
Task<Status> CrossCheckEntries(StoreClient& store, CheckOptions options, ConsistencyReport& report);
// Compares the stock with the sums of the ledger. Memory grows with the number of shards.
Task<Status> RecountStock(StoreClient& store, CheckOptions options, ConsistencyReport& report);

// Sends the writes one at a time, and counts them in `report`.
Task<Status> ApplyRepairs(StoreClient& store, const std::vector<Write>& writes,
                          ConsistencyReport& report);

}  // namespace holdfast::orders
