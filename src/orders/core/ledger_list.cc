// A list is spread over several partitions, so that no single one limits the rate of writes. A page
// is read by merging them.
#include "orders/core/ledger_list.h"

#include <algorithm>
#include <functional>
#include <map>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "orders/core/writes.h"

namespace holdfast::orders {
namespace {

// Maps positions to operations, in the order of the list.
using Positions =
    std::map<std::string, std::string, std::function<bool(const std::string&, const std::string&)>>;

// Returns a text that sorts before all positions of the time `at`, and after all earlier ones.
std::string BoundAt(WallTime at) {
  return fmt::format("{:013}", ToEpochMillis(std::clamp(at, WallTime(), kEndOfTime)));
}

// Returns the first request for each partition of the list. `shards` is that of the item.
std::vector<PageQuery> MakePartitionQueries(const ListQuery& query, const Seal& seal,
                                            std::int64_t shards) {
  std::string from = BoundAt(query.since);
  std::string until = BoundAt(query.until);
  if (!query.after.empty() && query.backward) {
    until = std::min(until, query.after);
  } else if (!query.after.empty()) {
    from = std::max(from, query.after);
  }
  const bool by_time = query.item.empty();
  std::vector<PageQuery> partitions;
  for (std::int64_t i = 0; i < (by_time ? seal.lanes : shards) && from <= until; ++i) {
    for (const bool new_orders : {true, false}) {
      if (new_orders || !query.new_orders) {
        partitions.push_back(
            {.table = by_time ? Table::kLedger : Table::kMovements,
             .index = by_time ? Index::kByTime : Index::kNone,
             .partition = ListPartition(by_time ? std::to_string(i) : ShardKey(query.item, i).id,
                                        new_orders),
             .from = values::String(from),
             .until = values::String(until),
             .backward = query.backward});
      }
    }
  }
  return partitions;
}

const std::string& GetPosition(const Record& record) {
  return GetText(record, record.Find(kPosition) != nullptr ? kPosition : kRow);
}

// Reads the partitions until `found` holds the first positions of the list: one more than the
// limit, or all that there are.
Task<Status> MergePartitions(StoreClient& store, Cause cause, const ListQuery& query,
                             std::vector<PageQuery> partitions, Positions& found) {
  std::size_t share = 2 * query.limit / std::max<std::size_t>(1, partitions.size()) + 8;
  for (; !partitions.empty(); share *= 2) {
    std::vector<Task<Result<StoreResponse>>> reads;
    for (PageQuery& partition : partitions) {
      partition.limit = std::min(share, query.limit + 2);
      reads.push_back(ReadPage(store, cause, partition));
    }
    std::vector<Result<StoreResponse>> pages = co_await All(reads);
    for (std::size_t i = 0; i < pages.size(); ++i) {
      if (!pages[i].ok()) {
        co_return pages[i].error();
      }
      for (const Record& record : pages[i]->records) {
        found.emplace(GetPosition(record), GetText(record, query.item.empty() ? kId : kOperation));
      }
      partitions[i].after = std::move(pages[i]->next);
    }
    found.erase(query.after);
    while (found.size() > query.limit + 1) {
      found.erase(std::prev(found.end()));
    }
    std::erase_if(partitions, [&](const PageQuery& partition) {
      return partition.after.empty() ||
             (found.size() > query.limit &&
              !found.key_comp()(GetPosition(partition.after), found.rbegin()->first));
    });
  }
  co_return Status();
}

// A movement is written before a large transaction, and stays when an entry is undone. It counts
// only if the entry was committed at the movement's time.
bool BelongsToList(const LedgerEntry& entry, const std::string& position, const ListQuery& query) {
  if (query.new_orders) {
    return entry.order.has_value() && PositionOf(entry.order->created, entry.order->id) == position;
  }
  return PositionOf(entry.at, entry.operation) == position && MatchesItem(entry, query.item);
}

void AddListWrites(const Record& record, const Seal& seal, std::vector<Write>& writes) {
  const Result<LedgerEntry> entry = ParseEntry(record);
  if (!entry.ok()) {
    return;  // The consistency check reports it.
  }
  const std::string& id = GetText(record, kId);
  if (record.Find(kList) == nullptr) {
    Write& listed = writes.emplace_back(Write{.key = LedgerKey(id)});
    listed.conditions = {TextIs(kId, id), {kList}};
    SetListed(listed.set, *entry, seal);
  }
  for (Write& movement : MovementWrites(*entry)) {
    writes.push_back(std::move(movement));
  }
  // Release 98848d7 knew the second of an order's three entries only through its event.
  if (entry->seq() == 2) {
    writes.push_back({.key = OrderKey(entry->aggregate()),
                      .set = {{kBetween, values::String(entry->operation)}},
                      .conditions = {NumberIs("seq", 3), {kBetween}}});
  }
}

}  // namespace

bool MatchesItem(const LedgerEntry& entry, const std::string& item) {
  const auto of_item = [&](const StockChange& change) { return change.item == item; };
  return item.empty() || std::any_of(entry.changes.begin(), entry.changes.end(), of_item);
}

ListedEntry ToListedEntry(const std::string& operation, const Record& record) {
  return {operation, GetEntryText(record), ParseEntry(record)};
}

Task<Result<ListPage>> ListLedger(StoreClient& store, Cause cause, const ListQuery& query) {
  HF_CHECK(query.limit > 0, "a page has room for an entry");
  if (!store.seal().indexed) {
    // Only a command that reads can get here, because it must not upgrade the store.
    co_return InvalidArgument("query", "an upgraded store",
                              "this store has no lists by time and by item yet: "
                              "`holdfast-orders setup` builds them");
  }
  RetryContext retry(store);
  Result<Record> shard_0 = Record();
  if (!query.item.empty()) {
    shard_0 = co_await retry.Read(cause, ShardKey(query.item, 0));
  }
  if (!shard_0.ok()) {
    co_return shard_0.error();
  }
  Positions found(
      [&](const std::string& a, const std::string& b) { return query.backward ? b < a : a < b; });
  const std::int64_t shards = ParseItem(query.item, *shard_0).shards;
  const Status merged = co_await MergePartitions(
      store, cause, query, MakePartitionQueries(query, store.seal(), shards), found);
  if (!merged.ok()) {
    co_return merged.error();
  }
  ListPage page;
  page.more = found.size() > query.limit;
  if (page.more) {
    found.erase(std::prev(found.end()));
  }
  page.last = found.empty() ? query.after : found.rbegin()->first;
  std::vector<Key> keys;
  for (const auto& [position, operation] : found) {
    keys.push_back(query.new_orders ? OrderKey(operation) : LedgerKey(operation));
  }
  const Result<std::vector<Record>> records = co_await retry.ReadAll(cause, keys);
  if (!records.ok()) {
    co_return records.error();
  }
  auto record = records->begin();
  for (auto next = found.begin(); next != found.end(); ++next, ++record) {
    ListedEntry listed = ToListedEntry(next->second, *record);
    if (listed.entry.ok() ? BelongsToList(*listed.entry, next->first, query) : !record->empty()) {
      page.entries.push_back(std::move(listed));
    }
  }
  co_return page;
}

Task<Result<ListPage>> ListOrderEntries(StoreClient& store, const std::string& aggregate) {
  RetryContext retry(store);
  const Result<Record> order = co_await retry.Read(Cause::kLookup, OrderKey(aggregate));
  if (!order.ok()) {
    co_return order.error();
  }
  std::vector<Key> keys = {LedgerKey(aggregate)};
  const Result<LedgerEntry> last = ParseOrderEntry(*order);
  if (last.ok()) {
    const std::vector<std::string> operations = ListOperations(*order, *last);
    std::transform(operations.begin() + 1, operations.end(), std::back_inserter(keys), LedgerKey);
    if (std::ssize(keys) < last->seq()) {
      keys.insert(keys.begin() + 1, EventKey(aggregate, 2));
    }
  } else if (!order->empty()) {
    co_return last.error();
  }
  const Result<std::vector<Record>> records = co_await retry.ReadAll(Cause::kLookup, keys);
  if (!records.ok()) {
    co_return records.error();
  }
  ListPage page;
  for (const Record& record : *records) {
    ListedEntry listed = ToListedEntry(GetText(record, kId), record);
    if (listed.entry.ok() ? listed.entry->aggregate() == aggregate : !record.empty()) {
      page.entries.push_back(std::move(listed));
    }
  }
  co_return page;
}

Task<Status> BuildLists(StoreClient& store) {
  const RecordVisitor list = [&](const Record& record, std::vector<Write>& writes) {
    AddListWrites(record, store.seal(), writes);
  };
  const PageQuery ledger{.table = Table::kLedger};
  co_return co_await ScanTable(store, Cause::kConsistency, ledger, list);
}

}  // namespace holdfast::orders
