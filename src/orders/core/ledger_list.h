// Lists ledger entries by time, by item and by order. The cost of a page depends on its size and on
// the number of lanes or shards, but not on the size of the ledger.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "orders/core/records.h"
#include "orders/core/retry_context.h"

namespace holdfast::orders {

struct ListQuery {
  std::string item = {};    // Empty lists the entries of all items.
  bool new_orders = false;  // Lists orders by their creation, each with its latest entry.
  bool backward = false;    // Lists the newest entry first.
  WallTime since{};
  WallTime until = kEndOfTime;  // Entries of this time are no longer listed.
  std::string after = {};       // The `last` of the previous page.
  std::size_t limit = 100;
};

struct ListedEntry {
  std::string operation;
  std::string text;
  Result<LedgerEntry> entry;  // An error if the record is damaged.
};

struct ListPage {
  std::vector<ListedEntry> entries;
  std::string last = {};  // The position up to which the list has been read.
  bool more = false;
};

// Reads one page. On DynamoDB the list by time may lack the entries of the last moments.
Task<Result<ListPage>> ListLedger(StoreClient& store, Cause cause, const ListQuery& query);
// Returns the entries of an order in sequence, or the entry of a stock operation.
Task<Result<ListPage>> ListOrderEntries(StoreClient& store, const std::string& aggregate);
// Returns whether `entry` changes the stock of `item`. Every entry matches an empty item.
bool MatchesItem(const LedgerEntry& entry, const std::string& item);
// Parses a record that holds the entry of `operation`.
ListedEntry ToListedEntry(const std::string& operation, const Record& record);

// Adds the entries that are missing from the lists, because they are of format 1 or because
// a restore lost a part of their transaction. Services may keep running meanwhile.
Task<Status> BuildLists(StoreClient& store);

}  // namespace holdfast::orders
