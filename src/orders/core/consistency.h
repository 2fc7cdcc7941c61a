// Whether stock, orders, ledger and events add up (I12), and how they are made to after a restore
// (O13). All of it reads whole tables.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "orders/core/retry_context.h"
#include "orders/core/json.h"

namespace holdfast::orders {

struct Books {
  struct OfItem {
    std::string item;
    Counts counts;
    static void Fields(auto& self, auto& io) { Counts::Fields(self.counts, io("item", self.item)); }
  };
  struct Account {
    std::string account;
    std::string currency;
    std::string balance;  // digits: a sum may be beyond what readers of JSON hold exactly
    static void Fields(auto& self, auto& io) {
      io("account", self.account)("currency", self.currency)("balance", self.balance);
    }
  };
  struct Flaw {
    std::string is;  // missing, doubled, different, damaged, oversold
    std::string key;
    std::string detail;
    static void Fields(auto& self, auto& io) {
      io("is", self.is)("key", self.key)("detail", self.detail);
    }
  };
  static constexpr std::size_t kFlawsListed = 1000;

  bool balanced = true;
  std::int64_t pending = 0;
  std::int64_t committed = 0;
  std::int64_t failed = 0;
  std::int64_t entries = 0;
  std::int64_t events = 0;
  std::int64_t unsent = 0;
  std::int64_t orders = 0;
  std::int64_t drift = 0;        // units by which stock and ledger differ
  std::int64_t busy_shards = 0;  // changed meanwhile, so that only bounds could be checked
  std::int64_t mended = 0;       // records
  std::vector<OfItem> items;
  std::vector<Account> accounts;
  std::vector<Flaw> flaws;

  void Note(std::string is, const Key& key, std::string detail) {
    balanced = false;
    if (flaws.size() < kFlawsListed) {
      flaws.push_back({std::move(is), NameOf(key.table) + ('/' + key.id), std::move(detail)});
    }
  }
  static void Fields(auto& self, auto& io) {
    io("balanced", self.balanced)("pending", self.pending)("committed", self.committed);
    io("failed", self.failed)("entries", self.entries)("events", self.events);
    io("unsent", self.unsent)("orders", self.orders)("drift", self.drift);
    io("busy_shards", self.busy_shards).Maybe("mended", self.mended)("items", self.items);
    io("accounts", self.accounts)("flaws", self.flaws);
  }
};

// While services work.
Task<Result<Books>> CheckBooks(Shop& shop);
// While none does. The books afterwards: their flaws are what no record was left to mend.
Task<Result<Books>> RepairBooks(Shop& shop);
// Stock against ledger, for the meter, whenever the shop leads. Never ends.
Task<> KeepCheckingStock(Shop& shop, Duration every);

// ---- Their two halves, and what these share.

// Operations, ledger, events and orders against each other. Memory grows with the operations.
Task<Status> CrossCheck(Shop& shop, bool mend, Books& books);
// Stock against the ledger. Memory grows with the shards.
Task<Status> Recount(Shop& shop, bool mend, Books& books);

using Visit = std::function<void(const Record&)>;
Task<Status> ScanTable(Shop& shop, Table table, const Visit& visit);
Task<Status> Mend(Shop& shop, const std::vector<Write>& writes, Books& books);

}  // namespace holdfast::orders
