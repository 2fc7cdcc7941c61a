// Builds the writes of the order protocol.
#include "orders/core/writes.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

// A failed operation is deleted after this time, so no copy of a request may be delayed that long
// (rule O12 in docs/internals/protocols/orders.md).
constexpr Duration kFailedRetention = std::chrono::days(30);

void SetItem(Record& record, const Item& item) {
  record.Set("shards", values::Number(item.shards));
  SetUnlessEmpty(record, "currency", item.currency);
  SetUnlessZero(record, "revision", item.revision);
  SetUnlessZero(record, "removed", item.removed ? 1 : 0);
}

// Changes the definition in an existing record of shard 0.
void UpdateItem(Write& write, const Item& item) {
  SetItem(write.set, item);
  for (const char* name : {"currency", "removed"}) {
    if (item.revision > 0 && write.set.Find(name) == nullptr) {
      write.remove.push_back(name);
    }
  }
}

void SetEnd(Record& record, const Operation& operation) {
  SetUnlessEmpty(record, "by", operation.ended_by);
  record.Set("ended", values::Number(ToEpochMillis(operation.ended)));
  if (operation.state == State::kFailed) {
    record.Set("failure", values::String(operation.failure));
    record.Set(kPurge, values::Number(ToEpochMillis(operation.ended + kFailedRetention) / 1000));
  }
}

Write CounterWrite(const StockChange& change, std::int64_t sign) {
  Write write{.key = ShardKey(change.item, change.shard)};
  write.add.Reserve(4);
  for (const auto& [name, member] : Counts::Members()) {
    SetUnlessZero(write.add, name, sign * change.by.*member);
  }
  write.add.Set("entries", values::Number(sign));
  SetUnlessZero(write.add, "rev", sign * change.by.available > 0 ? 1 : 0);
  return write;
}

bool CreatesOrder(const LedgerEntry& entry) {
  return entry.order.has_value() && entry.order->seq == 1;
}

Write MovementWrite(const StockChange& change, bool new_order, WallTime at,
                    const std::string& operation) {
  return {
      .key = {Table::kMovements, ListPartition(ShardKey(change.item, change.shard).id, new_order),
              PositionOf(at, operation)},
      .replace = true,
      .set = {{kOperation, values::String(operation)}}};
}

}  // namespace

Write BeginWrite(const Operation& operation, const Seal& seal) {
  HF_CHECK(IsId(operation.id), "an operation has an id");
  Write write{.key = OperationKey(operation.id), .replace = true, .conditions = {{kId}}};
  Record& record = write.set;
  record.Reserve(12);
  record.Set("begun", values::Number(ToEpochMillis(operation.begun)));
  record.Set("fingerprint", values::String(operation.fingerprint));
  record.Set("id", values::String(operation.id));
  SetUnlessEmpty(record, "key", operation.key);
  record.Set("kind", values::String(NameOf(operation.kind)));
  SetUnlessEmpty(record, "principal", operation.principal);
  record.Set("state", values::String(NameOf(operation.state)));
  SetUnlessEmpty(record, "traceparent", operation.traceparent);
  if (operation.has_ended()) {
    SetEnd(record, operation);
  } else {
    record.Set("request", values::String(operation.request));
    SetOpen(record, seal, operation.id, operation.begun);
    if (operation.arrival.has_value()) {
      record.Set(kArrival, values::String(ToJson(*operation.arrival)));
    }
  }
  return write;
}

Write EndWrite(const Operation& operation) {
  const bool commits = operation.state == State::kCommitted;
  HF_CHECK(commits ? !operation.entry.empty()
                   : operation.state == State::kFailed && !operation.failure.empty(),
           "an operation ends with an entry or a failure");
  // This condition is the only protection against applying an operation twice.
  Write write{.key = OperationKey(operation.id),
              .remove = {kLane, kDue, kAttention},
              .conditions = {TextIs("id", operation.id), TextIs("state", NameOf(State::kPending))}};
  write.set.Reserve(5);
  write.set.Set("state", values::String(NameOf(operation.state)));
  SetEnd(write.set, operation);
  if (commits) {
    // Each stored kilobyte costs money, and the entry has the same information.
    write.remove.push_back("request");
  }
  if (operation.arrival.has_value()) {
    write.remove.push_back(kArrival);
  }
  if (Planted(commits ? Bug::kTokenIsOnlyGuard : Bug::kBlindExpiry)) {
    write.conditions.clear();
  }
  return write;
}

Write TrimWrite(const std::string& operation) {
  return {.key = OperationKey(operation),
          .remove = {kEntry, "key", "traceparent", "begun", "ended", "by"},
          .conditions = {TextIs("id", operation), TextIs("state", NameOf(State::kCommitted))}};
}

Write LaneWrite(const Key& key, const std::string& lane, const std::string& why) {
  HF_CHECK(!lane.empty(), "an unfinished record stays in a lane");
  return {.key = key,
          .set = {{kAttention, values::String(why)}, {kLane, values::String(lane)}},
          .conditions = {{kDue, Condition::Op::kAtLeast, values::Number(0)}}};
}

Write RestoredWrite(const std::string& operation) {
  Write write = LaneWrite(OperationKey(operation), kRestoredLane,
                          "it was pending when the store was restored or promoted, and its caller "
                          "may have been told that it failed");
  // Unlike the lane, this stays when the operation ends.
  write.set.Set("restored", values::Number(1));
  write.conditions.push_back(TextIs("id", operation));
  return write;
}

void SetOpen(Record& record, const Seal& seal, const std::string& id, WallTime due) {
  record.Set(kDue, values::Number(ToEpochMillis(due)));
  record.Set(kLane, values::String(seal.LaneOf(id)));
}

Write EntryWrites::Operation() const {
  Write write = BeginWrite({.id = entry_.operation,
                            .kind = entry_.kind,
                            .state = State::kCommitted,
                            .principal = entry_.principal,
                            .fingerprint = entry_.fingerprint,
                            .begun = entry_.at,
                            .ended = entry_.at},
                           seal_);
  write.conditions.clear();
  return write;
}

Write EntryWrites::Ledger() const {
  Write write{.key = LedgerKey(entry_.operation), .replace = true};
  write.set.Reserve(4);
  SetEntry(write.set, text_, seal_.compress);
  SetUnlessZero(write.set, kEpoch, entry_.epoch);
  SetListed(write.set, entry_, seal_);
  return write;
}

Write EntryWrites::Event() const {
  Write write{.key = EventKey(entry_.aggregate(), entry_.seq()), .replace = true};
  write.set.Reserve(4);
  if (role_ == Role::kHome) {
    SetOpen(write.set, seal_, entry_.aggregate(), entry_.at);
  }
  write.set.Set(kOperation, values::String(entry_.operation));
  return write;
}

Write EntryWrites::Order(const std::vector<std::string>& operations) const {
  HF_CHECK(entry_.order.has_value(), "only an entry with an order writes one");
  const orders::Order& order = *entry_.order;
  Write write{.key = OrderKey(order.id), .replace = true};
  write.set.Reserve(8);
  write.set.Set(kCreated, values::Number(ToEpochMillis(order.created)));
  SetUnlessEmpty(write.set, kCustomer, order.customer);
  SetEntry(write.set, text_, seal_.compress);
  SetUnlessZero(write.set, kEpoch, entry_.epoch);
  write.set.Set("seq", values::Number(order.seq));
  write.set.Set("state", values::String(NameOf(order.state)));
  if (role_ == Role::kHome && order.state == OrderState::kHeld) {
    SetOpen(write.set, seal_, order.id, order.expires);
  }
  if (order.seq == 1) {
    write.conditions = {{kId}};
  } else {
    SetUnlessEmpty(write.set, kBetween, JoinBetween(operations));
    write.conditions = {NumberIs("seq", order.seq - 1), NumberIs(kEpoch, entry_.previous_epoch)};
  }
  return write;
}

void EntryWrites::AddStock(const PlanBasis& basis, Transaction& writes) const {
  const bool counts = !basis.shards.empty() && !Planted(Bug::kCountIgnoresReceipts);
  // A mirror gets entries in any order, and keeps the latest definition.
  const bool defines = entry_.item.has_value() && entry_.item->version() > basis.item.version();
  // Units must not be added to an item that has been removed since the plan (rule O21).
  bool checks_revision = role_ == Role::kHome && basis.item.exists() && !defines && !counts &&
                         !Planted(Bug::kReceiptIgnoresRemoval);
  const Kind kind = entry_.kind;
  const bool resets = kind == Kind::kCount || kind == Kind::kRemove;
  const bool corrects =
      resets || kind == Kind::kReceive || kind == Kind::kAdjust || kind == Kind::kReturn;
  for (const StockChange& change : entry_.changes) {
    Write write = CounterWrite(change, 1);
    SetUnlessZero(write.add, kCorrections, corrects ? 1 : 0);
    SetUnlessZero(write.add, kResets, resets ? 1 : 0);
    if (change.by.available < 0 && role_ == Role::kHome) {
      write.conditions.push_back(
          {"available", Condition::Op::kAtLeast, values::Number(-change.by.available)});
    }
    if (counts) {
      // A return that is written off lowers `received`, and could hide a receipt without
      // `returned`.
      const Shard& read = basis.shards.at(static_cast<std::size_t>(change.shard));
      write.conditions.push_back(NumberIs(kCorrections, read.corrections));
      write.conditions.push_back(NumberIs("received", read.counts.received));
      write.conditions.push_back(NumberIs("returned", read.counts.returned));
      if (entry_.kind == Kind::kRemove) {
        write.conditions.push_back(NumberIs("entries", read.entries));
      }
    }
    if (change.shard == 0 && std::exchange(checks_revision, false)) {
      write.conditions.push_back(NumberIs("revision", basis.item.revision));
    }
    if (change.shard == 0 && (defines || counts)) {
      write.conditions.push_back(NumberIs("shards", basis.item.shards));
      write.conditions.push_back(NumberIs("revision", basis.item.revision));
    }
    if (change.shard == 0 && defines) {
      UpdateItem(write, *entry_.item);
    }
    writes.push_back(std::move(write));
  }
  if (checks_revision) {
    writes.push_back(
        ShardCheck(ShardKey(basis.item.name, 0), NumberIs("revision", basis.item.revision)));
  }
}

Write ShardCheck(Key shard, Condition condition) {
  return {.key = std::move(shard),
          .add = {{"entries", values::Number(0)}},
          .conditions = {std::move(condition)}};
}

void AddChecks(const std::vector<Write>& checks, Transaction& writes) {
  for (const Write& check : checks) {
    const auto same = std::find_if(writes.begin(), writes.end(), [&](const Write& write) {
      return write.key.table == check.key.table && write.key.id == check.key.id;
    });
    if (same != writes.end()) {
      same->conditions.insert(same->conditions.end(), check.conditions.begin(),
                              check.conditions.end());
    } else if (writes.size() < kActionsMax) {
      writes.push_back(check);
    }
  }
}

std::string JoinBetween(const std::vector<std::string>& operations) {
  std::string between;
  for (std::size_t i = 1; i < operations.size(); ++i) {
    between += operations[i];
  }
  return between;
}

void AddStockReversal(const LedgerEntry& entry, Transaction& writes) {
  for (const StockChange& change : entry.changes) {
    writes.push_back(CounterWrite(change, -1));
  }
}

Write ShardWrite(const Item& item, std::int64_t number, const Shard& shard) {
  Write write{
      .key = ShardKey(item.name, number),
      .replace = true,
      .set = {{"entries", values::Number(shard.entries)}, {"rev", values::Number(shard.rev)}}};
  for (const auto& [name, member] : Counts::Members()) {
    write.set.Set(name, values::Number(shard.counts.*member));
  }
  SetUnlessZero(write.set, kCorrections, shard.corrections);
  SetUnlessZero(write.set, kResets, shard.resets);
  if (number == 0 && item.shards > 0) {
    SetItem(write.set, item);
  }
  return write;
}

std::string ListPartition(const std::string& name, bool new_orders) {
  return name + (new_orders ? "/o" : "/e");
}

void SetListed(Record& record, const LedgerEntry& entry, const Seal& seal) {
  record.Set(kList,
             values::String(ListPartition(seal.LaneOf(entry.operation), CreatesOrder(entry))));
  record.Set(kPosition, values::String(PositionOf(entry.at, entry.operation)));
}

std::vector<Write> MovementWrites(const LedgerEntry& entry) {
  std::vector<Write> writes;
  for (auto change = entry.changes.begin(); change != entry.changes.end(); ++change) {
    const auto same_item = [&](const StockChange& other) { return other.item == change->item; };
    if (std::any_of(entry.changes.begin(), change, same_item)) {
      continue;
    }
    writes.push_back(MovementWrite(*change, CreatesOrder(entry), entry.at, entry.operation));
    // A change may add the item to its order, which must then appear among the item's orders.
    if (entry.kind == Kind::kChange && entry.order.has_value() && change->by.reserved > 0) {
      writes.push_back(MovementWrite(*change, true, entry.order->created, entry.order->id));
    }
  }
  return writes;
}

std::vector<Write> AddMovements(const LedgerEntry& entry, Transaction& writes) {
  std::vector<Write> movements = MovementWrites(entry);
  if (writes.size() + movements.size() > kActionsMax) {
    return movements;
  }
  for (Write& movement : movements) {
    // Only a change also lists an earlier entry, which may be listed already.
    writes.emplace_back(std::move(movement)).is_new = entry.kind != Kind::kChange;
  }
  return {};
}

}  // namespace holdfast::orders
