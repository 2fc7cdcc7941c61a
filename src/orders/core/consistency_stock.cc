// Checks the stock against the ledger while orders keep running. The stock is scanned before and
// after the ledger. A shard that did not change must equal the sum of its ledger entries. For a
// shard that changed, the ledger's sum of each counter that only grows must lie between the two
// readings.
#include <map>

#include <fmt/format.h>

#include "orders/core/consistency.h"
#include "orders/core/mirror.h"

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
};

// Adds one ledger record to `sums`. Returns false if the record is damaged.
bool SumEntry(const Record& record, Sums& sums, ConsistencyReport& report) {
  ++report.entries;
  const Result<LedgerEntry> entry = ParseEntry(record);
  const Status valid = entry.ok() ? ValidateEntry(*entry) : entry.error();
  if (!valid.ok()) {
    report.AddProblem("damaged", LedgerKey(GetText(record, kId)), valid.error().message);
    return false;
  }
  for (const StockChange& change : entry->changes) {
    Readings& readings = sums.shards[{change.item, change.shard}];
    readings.ledger.counts.Add(change.by);
    ++readings.ledger.entries;
    if (change.shard == 0 && entry->item.has_value() &&
        entry->item->shards > readings.defined.shards) {
      readings.defined = *entry->item;
    }
  }
  for (const Posting& posting : entry->postings) {
    HF_CHECK(entry->order.has_value(), "a validated entry with postings has an order");
    sums.accounts[{posting.account, entry->order->currency}] += posting.amount;
  }
  return true;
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
  if (drift > 0 || doubled || missing || (unchanged && stored.shards != defined.shards)) {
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
      writes.push_back(ShardWrite({item, readings.defined.shards, readings.defined.currency},
                                  number,
                                  {readings.ledger.counts, rev + 1, readings.ledger.entries}));
      writes.back().conditions = {
          {"rev", rev == 0 ? Condition::Op::kAbsent : Condition::Op::kEqual, values::Number(rev)}};
    }
    if (report.items.empty() || report.items.back().item != item) {
      report.items.push_back({item, {}});
    }
    report.items.back().counts.Add(readings.after.counts);
  }
  for (const auto& [name, balance] : sums.accounts) {
    report.accounts.push_back({name.first, name.second, fmt::format("{}", balance)});
  }
  return writes;
}

}  // namespace

Task<Status> RecountStock(StoreClient& store, CheckOptions options, ConsistencyReport& report) {
  Sums sums;
  Shard Readings::*reading = &Readings::before;
  const RecordVisitor read_shard = [&](const Record& record) {
    const auto shard = SplitKey(GetText(record, kId));
    Readings& readings = sums.shards[shard];
    readings.*reading = ParseShard(record);
    readings.stored = ParseItem(shard.first, record);
  };
  bool ledger_intact = true;
  const RecordVisitor sum_entry = [&](const Record& record) {
    ledger_intact &= SumEntry(record, sums, report);
  };
  Status status = co_await ScanTable(store, Table::kStock, read_shard);
  if (status.ok()) {
    status = co_await ScanTable(store, Table::kLedger, sum_entry);
  }
  if (status.ok()) {
    reading = &Readings::after;
    status = co_await ScanTable(store, Table::kStock, read_shard);
  }
  if (!status.ok()) {
    co_return status;
  }
  const std::vector<Write> writes = CheckShards(sums, options.role, report);
  if (options.repair && ledger_intact) {
    status = co_await ApplyRepairs(store, writes, report);
  }
  co_return status;
}

}  // namespace holdfast::orders
