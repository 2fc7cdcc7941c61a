// Stock is read before and after the ledger. A shard that stood still has to be the sum of its
// entries; of one that moved, what only grows has to lie between its two readings.
#include <map>

#include <fmt/format.h>

#include "orders/core/consistency.h"
#include "orders/core/mirror.h"

namespace holdfast::orders {
namespace {

__extension__ using Money = __int128;

struct Readings {
  Shard before, ledger, after;
  Item stored, defined;  // of shard 0
};

struct Sums {
  std::map<std::pair<std::string, std::int64_t>, Readings> shards;
  std::map<std::pair<std::string, std::string>, Money> accounts;
};

// False: it is damaged.
bool SumEntry(const Record& record, Sums& sums, Books& books) {
  ++books.entries;
  const Result<Entry> entry = EntryOf(record);
  const Status sound = entry.ok() ? CheckEntry(*entry) : entry.error();
  if (!sound.ok()) {
    books.Note("damaged", LedgerKey(TextOf(record, kId)), sound.error().message);
    return false;
  }
  for (const Change& change : entry->changes) {
    Readings& readings = sums.shards[{change.item, change.shard}];
    readings.ledger.counts.Add(change.by);
    ++readings.ledger.entries;
    if (change.shard == 0 && entry->item.has_value() &&
        entry->item->shards > readings.defined.shards) {
      readings.defined = *entry->item;
    }
  }
  for (const Posting& posting : entry->postings) {
    sums.accounts[{posting.account, entry->order->currency}] += posting.amount;
  }
  return true;
}

std::int64_t DriftOf(const Readings& readings) {
  const bool still = readings.before.entries == readings.after.entries;
  std::int64_t drift = std::abs(readings.after.counts.imbalance());
  for (const auto& [name, member] : Counts::Members()) {
    if (still || member == &Counts::sold || member == &Counts::returned) {
      const std::int64_t counted = readings.ledger.counts.*member;
      drift = std::max({drift, readings.before.counts.*member - counted,
                        counted - readings.after.counts.*member});
    }
  }
  return drift;
}

// False: it is not what the ledger says.
bool JudgeShard(const Key& key, const Readings& readings, Role role, Books& books) {
  const auto& [before, ledger, after, stored, defined] = readings;
  const bool still = before.entries == after.entries;
  const std::int64_t drift = DriftOf(readings);
  books.busy_shards += still ? 0 : 1;
  books.drift += drift;
  const bool doubled = before.entries > ledger.entries;
  const bool missing = after.entries < ledger.entries;
  if (drift > 0 || doubled || missing || (still && stored.shards != defined.shards)) {
    books.Note(doubled   ? "doubled"
               : missing ? "missing"
                         : "different",
               key,
               fmt::format("it has {} after {} entries, the ledger {} in {}", ToJson(after.counts),
                           after.entries, ToJson(ledger.counts), ledger.entries));
    return false;
  }
  if (role == Role::kHome && std::min(after.counts.available, after.counts.reserved) < 0) {
    books.Note("oversold", key, "it has " + ToJson(after.counts));
  }
  return true;
}

// What would make the stock as the ledger has it.
std::vector<Write> Balance(const Sums& sums, Role role, Books& books) {
  std::vector<Write> writes;
  for (const auto& [shard, readings] : sums.shards) {
    const auto& [item, number] = shard;
    if (!JudgeShard(ShardKey(item, number), readings, role, books)) {
      const std::int64_t rev = readings.after.rev;
      writes.push_back(ShardWrite({item, readings.defined.shards, readings.defined.currency},
                                  number,
                                  {readings.ledger.counts, rev + 1, readings.ledger.entries}));
      writes.back().needs = {
          {"rev", rev == 0 ? Need::Is::kAbsent : Need::Is::kEqual, values::Number(rev)}};
    }
    if (books.items.empty() || books.items.back().item != item) {
      books.items.push_back({item, {}});
    }
    books.items.back().counts.Add(readings.after.counts);
  }
  for (const auto& [name, balance] : sums.accounts) {
    books.accounts.push_back({name.first, name.second, fmt::format("{}", balance)});
  }
  return writes;
}

}  // namespace

Task<Status> Recount(Shop& shop, bool mend, Books& books) {
  Sums sums;
  Shard Readings::*reading = &Readings::before;
  const Visit read_shard = [&](const Record& record) {
    const auto shard = SplitKey(TextOf(record, kId));
    Readings& readings = sums.shards[shard];
    readings.*reading = ShardOf(record);
    readings.stored = ItemOf(shard.first, record);
  };
  bool ledger_is_whole = true;
  const Visit sum_entry = [&](const Record& record) {
    ledger_is_whole &= SumEntry(record, sums, books);
  };
  Status status = co_await ScanTable(shop, Table::kStock, read_shard);
  if (status.ok()) {
    status = co_await ScanTable(shop, Table::kLedger, sum_entry);
  }
  if (status.ok()) {
    reading = &Readings::after;
    status = co_await ScanTable(shop, Table::kStock, read_shard);
  }
  if (!status.ok()) {
    co_return status;
  }
  const std::vector<Write> writes = Balance(sums, shop.settings.role, books);
  shop.meter.drift = books.drift;
  shop.meter.checked = shop.Now();
  if (mend && ledger_is_whole) {
    status = co_await Mend(shop, writes, books);
  }
  co_return status;
}

}  // namespace holdfast::orders
