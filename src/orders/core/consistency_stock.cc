// Checks the stock against the ledger while orders keep running. The stock is scanned before and
// after the ledger. A shard that did not change must equal the sum of its ledger entries. For a
// shard that changed, the ledger's sum of each counter that only grows must lie between the two
// readings.
#include <map>

#include <fmt/format.h>

#include "common/base/status_macros.h"
#include "orders/core/consistency.h"
#include "orders/core/event.h"
#include "orders/core/ledger_list.h"
#include "orders/core/mirror.h"
#include "orders/core/writes.h"

namespace holdfast::orders {
namespace {

__extension__ using Money = __int128;

// One shard as the first scan saw it, as the ledger sums it up, and as the second scan saw it.
struct Readings {
  Shard before, ledger, after;
  // For shard 0, the item as it is stored and as the ledger defines it.
  Item stored, defined;
};

struct Sums {
  std::map<std::pair<std::string, std::int64_t>, Readings> shards;
  std::map<std::pair<std::string, std::string>, Money> accounts;
  bool intact = true;  // No entry is damaged.
};

void AddChange(const LedgerEntry& entry, const StockChange& change, Shard& shard, Item& item) {
  shard.counts.Add(change.by);
  ++shard.entries;
  if (change.shard == 0 && entry.item.has_value() && entry.item->version() > item.version()) {
    item = *entry.item;
  }
}

// Adds one ledger entry to `sums`, and to `next` if it is old enough.
void SumEntry(const ListedEntry& listed, Sums& sums, LedgerCheckpoint* next,
              ConsistencyReport& report) {
  ++report.entries;
  const Status valid = listed.entry.ok() ? ValidateEntry(*listed.entry) : listed.entry.error();
  if (!valid.ok()) {
    sums.intact = false;
    return report.AddProblem("damaged", LedgerKey(listed.operation), valid.error().message);
  }
  const LedgerEntry& entry = *listed.entry;
  report.highest_epoch = std::max(report.highest_epoch, entry.epoch);
  for (const StockChange& change : entry.changes) {
    Readings& readings = sums.shards[{change.item, change.shard}];
    AddChange(entry, change, readings.ledger, readings.defined);
    if (next != nullptr && entry.at < next->until) {
      LedgerCheckpoint::ShardSums& settled = next->shards[{change.item, change.shard}];
      AddChange(entry, change, settled.shard, settled.item);
    }
  }
  for (const Posting& posting : entry.postings) {
    HF_CHECK(entry.order.has_value(), "a validated entry with postings has an order");
    sums.accounts[{posting.account, entry.order->currency}] += posting.amount;
  }
}

Task<Status> SumLedger(StoreClient& store, CheckOptions options, Sums& sums,
                       ConsistencyReport& report) {
  if (options.start == nullptr) {
    const RecordVisitor sum = [&](const Record& record, std::vector<Write>& /*writes*/) {
      SumEntry(ToListedEntry(GetText(record, kId), record), sums, options.next, report);
    };
    const PageQuery ledger{.table = Table::kLedger};
    co_return co_await ScanTable(store, Cause::kConsistency, ledger, sum);
  }
  options.next->shards = options.start->shards;
  for (const auto& shard : options.start->shards) {
    sums.shards[shard.first].ledger = shard.second.shard;
    sums.shards[shard.first].defined = shard.second.item;
  }
  // The index gets time to catch up with the stock that was just read. The list has an end, or the
  // check would never finish under load.
  co_await store.env().Pause(Seconds(1));
  ListQuery query{
      .since = options.start->until, .until = store.env().NowMillis() + Seconds(1), .limit = 250};
  for (bool more = true; more;) {
    const Result<ListPage> page = co_await ListLedger(store, Cause::kConsistency, query);
    if (!page.ok()) {
      co_return page.error();
    }
    for (const ListedEntry& listed : page->entries) {
      SumEntry(listed, sums, options.next, report);
    }
    query.after = page->last;
    more = page->more;
  }
  co_return Status();
}

std::int64_t ComputeDrift(const Readings& readings) {
  const bool unchanged = readings.before.entries == readings.after.entries;
  std::int64_t drift = std::abs(readings.after.counts.imbalance());
  for (const auto& [name, member] : Counts::Members()) {
    if (unchanged || member == &Counts::sold || member == &Counts::returned) {
      const std::int64_t counted = readings.ledger.counts.*member;
      drift = std::max({drift, readings.before.counts.*member - counted,
                        counted - readings.after.counts.*member});
    }
  }
  return drift;
}

// Reports the problems of one shard. Returns false if it disagrees with the ledger.
bool CheckShard(const Key& key, const Readings& readings, Role role, ConsistencyReport& report) {
  const auto& [before, ledger, after, stored, defined] = readings;
  const bool unchanged = before.entries == after.entries;
  const std::int64_t drift = ComputeDrift(readings);
  report.busy_shards += unchanged ? 0 : 1;
  report.drift += drift;
  const bool doubled = before.entries > ledger.entries;
  const bool missing = after.entries < ledger.entries;
  // After a restore or a promotion, the entry that defined an item may be lost or undone.
  const bool wrong_item = report.highest_epoch > 0 ? stored.version() < defined.version()
                                                   : stored.version() != defined.version();
  if (drift > 0 || doubled || missing || (unchanged && wrong_item)) {
    report.AddProblem(
        doubled   ? "doubled"
        : missing ? "missing"
                  : "different",
        key,
        fmt::format("the stock record has {} after {} entries, but the ledger has {} after {}",
                    ToJson(after.counts), after.entries, ToJson(ledger.counts), ledger.entries));
    return false;
  }
  if (role == Role::kHome && std::min(after.counts.available, after.counts.reserved) < 0) {
    report.AddProblem("oversold", key, "the stock record has " + ToJson(after.counts));
  }
  return true;
}

// Checks all shards, adds the totals to `report`, and returns the writes that would make the stock
// match the ledger.
std::vector<Write> CheckShards(const Sums& sums, Role role, ConsistencyReport& report) {
  std::vector<Write> writes;
  for (const auto& [shard, readings] : sums.shards) {
    const auto& [item, number] = shard;
    if (!CheckShard(ShardKey(item, number), readings, role, report)) {
      const std::int64_t rev = readings.after.rev;
      Item defined = readings.defined;
      defined.name = item;
      Shard repaired = readings.after;
      repaired.counts = readings.ledger.counts;
      repaired.entries = readings.ledger.entries;
      // A pending count or receipt cannot know what the repair has added or taken away.
      ++repaired.rev;
      ++repaired.corrections;
      ++repaired.resets;
      writes.push_back(ShardWrite(defined, number, repaired));
      writes.back().conditions = {NumberIs("rev", rev)};
    }
    if (report.items.empty() || report.items.back().item != item) {
      report.items.push_back({item, {}});
    }
    report.items.back().counts.Add(readings.after.counts);
  }
  std::erase_if(report.items, [&](const ConsistencyReport::ItemTotals& totals) {
    const auto first = sums.shards.find({totals.item, 0});
    return first != sums.shards.end() && first->second.stored.removed && totals.counts == Counts();
  });
  for (const auto& [name, balance] : sums.accounts) {
    report.accounts.push_back({name.first, name.second, fmt::format("{}", balance)});
  }
  return writes;
}

}  // namespace

Task<Status> RecountStock(StoreClient& store, CheckOptions options, ConsistencyReport& report) {
  HF_CHECK(options.start == nullptr || (options.next != nullptr && !options.repair),
           "only the periodic check continues from a checkpoint");
  report.highest_epoch = std::max(report.highest_epoch, store.seal().epoch);
  Sums sums;
  bool is_first_scan = true;  // g++ 16 crashes on a coroutine's local pointer to a member.
  const RecordVisitor read_shard = [&](const Record& record, std::vector<Write>& /*writes*/) {
    const auto shard = SplitKey(GetText(record, kId));
    Readings& readings = sums.shards[shard];
    (is_first_scan ? readings.before : readings.after) = ParseShard(record);
    readings.stored = ParseItem(shard.first, record);
  };
  const PageQuery stock{.table = Table::kStock};
  Status status = co_await ScanTable(store, Cause::kConsistency, stock, read_shard);
  HF_CO_RETURN_IF_ERROR(status);
  status = co_await SumLedger(store, options, sums, report);
  HF_CO_RETURN_IF_ERROR(status);
  is_first_scan = false;
  status = co_await ScanTable(store, Cause::kConsistency, stock, read_shard);
  HF_CO_RETURN_IF_ERROR(status);
  const std::vector<Write> writes = CheckShards(
      sums, options.as_home ? Role::kHome : store.seal().role.value_or(Role::kHome), report);
  if (options.repair && sums.intact) {
    status = co_await ApplyRepairs(store, writes, report);
  }
  co_return status;
}

}  // namespace holdfast::orders
