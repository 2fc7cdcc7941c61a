// The stored form of operations, stock, orders, ledger entries and events, and the conditions of
// their writes.
#include "orders/core/records.h"

#include <charconv>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/planted.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

using values::Number;
using values::String;

constexpr std::size_t kHashDigits = 32;
constexpr std::size_t kIdDigits = 48;
// A failed operation is deleted after this time, so no copy of a request may be delayed that long
// (rule O12 in docs/internals/protocols/orders.md).
constexpr Duration kFailedRetention = std::chrono::days(30);

void SetUnlessEmpty(Record& record, const char* name, const std::string& text) {
  if (!text.empty()) {
    record.Set(name, String(text));
  }
}

// Puts the record into the index of unfinished work.
void SetOpen(Record& record, const std::string& id, WallTime due) {
  record.Set(kLane, String(LaneOf(id)));
  record.Set(kDue, Number(ToEpochMillis(due)));
}

void SetItem(Record& record, const Item& item) {
  record.Set("shards", Number(item.shards));
  SetUnlessEmpty(record, "currency", item.currency);
}

Record ToRecord(const Operation& operation) {
  Record record;
  record.Reserve(12);
  record.Set("begun", Number(ToEpochMillis(operation.begun)));
  record.Set("fingerprint", String(operation.fingerprint));
  record.Set("id", String(operation.id));
  SetUnlessEmpty(record, "key", operation.key);
  record.Set("kind", String(NameOf(operation.kind)));
  SetUnlessEmpty(record, "principal", operation.principal);
  SetUnlessEmpty(record, "request", operation.request);
  record.Set("state", String(NameOf(operation.state)));
  SetUnlessEmpty(record, "traceparent", operation.traceparent);
  return record;
}

// This condition is the only protection against applying an operation twice.
std::vector<Condition> StillPending(const Operation& operation) {
  return {{"id", Condition::Op::kEqual, String(operation.id)},
          {"state", Condition::Op::kEqual, String(NameOf(State::kPending))}};
}

Write EntryWrite(Key&& key, const std::string& text) {
  Write write{.key = std::move(key), .replace = true};
  write.set.Reserve(write.key.table == Table::kOrders ? 7 : 3);
  write.set.Set(kEntry, String(text));
  return write;
}

Error DamagedRecord(const Record& record, const std::string& what) {
  return CorruptError(
      fmt::format("the record {} is damaged: {}", Quoted(GetText(record, kId)), what));
}

}  // namespace

const std::string& GetText(const Record& record, std::string_view name) {
  static const std::string none;
  const values::Value* value = record.Find(name);
  const auto* text = value == nullptr ? nullptr : value->As<std::string>();
  return text == nullptr ? none : *text;
}

std::int64_t GetNumber(const Record& record, std::string_view name) {
  const values::Value* value = record.Find(name);
  const auto* decimal = value == nullptr ? nullptr : value->As<values::Decimal>();
  std::int64_t number = 0;
  return decimal != nullptr && decimal->ToInteger(number) ? number : 0;
}

WallTime GetTime(const Record& record, std::string_view name) {
  return WallTime(Millis(GetNumber(record, name)));
}

std::string HashOfKey(std::string_view principal, std::string_view key) {
  // The hashed text is unambiguous because a principal contains no space.
  return ToHex(Hash128(fmt::format("{} {}", principal, key)));
}

bool IsId(std::string_view text) {
  return text.size() == kIdDigits && text.find_first_not_of("0123456789abcdef") == text.npos;
}

std::int64_t PickBucket(std::string_view id, std::int64_t count) {
  HF_CHECK(count > 0, "there is a bucket to pick");
  const std::string_view digits = id.substr(id.size() - std::min<std::size_t>(id.size(), 8));
  std::uint32_t number = 0;
  std::from_chars(digits.begin(), digits.end(), number, 16);
  return number % count;
}

Key OperationKey(const std::string& id_or_hash) {
  return {Table::kOperations, id_or_hash.substr(0, kHashDigits)};
}
Key ShardKey(const std::string& item, std::int64_t shard) {
  return {Table::kStock, item + '/' + std::to_string(shard)};
}
Key OrderKey(const std::string& id) {
  return {Table::kOrders, id};
}
Key LedgerKey(const std::string& operation) {
  return {Table::kLedger, operation};
}
Key EventKey(const std::string& order, std::int64_t seq) {
  return {Table::kEvents, order + '/' + std::to_string(seq)};
}

std::pair<std::string, std::int64_t> SplitKey(const std::string& id) {
  const std::size_t slash = id.rfind('/');
  std::int64_t number = 0;
  std::from_chars(id.data() + (slash + 1), id.data() + id.size(), number);
  return {id.substr(0, slash), number};
}

Record WithKey(const Key& key, const Record& attributes) {
  Record record;
  record.Reserve(attributes.size() + 1);
  record = attributes;
  record.Set(kId, String(key.id));
  SetUnlessEmpty(record, kRow, key.row);
  return record;
}

const std::vector<std::string>& Lanes() {
  static const std::vector<std::string> lanes = {"0", "1", "2", "3", "4", "5", "6", "7"};
  return lanes;
}

const std::string& LaneOf(std::string_view id) {
  return Lanes()[static_cast<std::size_t>(PickBucket(id, std::ssize(Lanes())))];
}

Result<Operation> ParseOperation(const Record& record) {
  const auto kind = Named<Kind>(GetText(record, "kind"));
  const auto state = Named<State>(GetText(record, "state"));
  if (!kind.has_value() || !state.has_value() || state == State::kReconciling ||
      !IsId(GetText(record, "id"))) {
    return DamagedRecord(record, "its id, kind or state");
  }
  if (state == State::kCommitted && !GetText(record, kEntry).starts_with('{')) {
    return DamagedRecord(record, "it is committed without an entry");
  }
  return Operation{.id = GetText(record, "id"),
                   .kind = *kind,
                   .state = *state,
                   .principal = GetText(record, "principal"),
                   .key = GetText(record, "key"),
                   .fingerprint = GetText(record, "fingerprint"),
                   .request = GetText(record, "request"),
                   .traceparent = GetText(record, "traceparent"),
                   .begun = GetTime(record, "begun"),
                   .ended = GetTime(record, "ended"),
                   .ended_by = GetText(record, "by"),
                   .entry = GetText(record, kEntry),
                   .failure = GetText(record, "failure"),
                   .attention = GetText(record, kAttention)};
}

Result<LedgerEntry> ParseEntry(const Record& record) {
  Result<LedgerEntry> entry = FromJson<LedgerEntry>(GetText(record, kEntry));
  if (!entry.ok()) {
    return DamagedRecord(record, entry.error().message);
  }
  return entry;
}

Result<Order> ParseOrder(const Record& record) {
  Result<LedgerEntry> entry = ParseEntry(record);
  if (!entry.ok()) {
    return entry.error();
  }
  if (!entry->order.has_value()) {
    return DamagedRecord(record, "its entry has no order");
  }
  return std::move(*entry->order);
}

Shard ParseShard(const Record& record) {
  Shard shard{.rev = GetNumber(record, "rev"), .entries = GetNumber(record, "entries")};
  for (const auto& [name, member] : Counts::Members()) {
    shard.counts.*member = GetNumber(record, name);
  }
  return shard;
}

Item ParseItem(const std::string& name, const Record& shard_0) {
  return {name, std::clamp<std::int64_t>(GetNumber(shard_0, "shards"), 0, kShardsMax),
          GetText(shard_0, "currency")};
}

Write BeginWrite(const Operation& operation) {
  HF_CHECK(operation.state == State::kPending && operation.id.size() == kIdDigits,
           "a new operation is pending and has an id");
  Write write{.key = OperationKey(operation.id),
              .replace = true,
              .set = ToRecord(operation),
              .conditions = {{kId}}};
  SetOpen(write.set, operation.id, operation.begun);
  return write;
}

Write EndWrite(const Operation& operation) {
  HF_CHECK(operation.state == State::kCommitted
               ? !operation.entry.empty()
               : operation.state == State::kFailed && !operation.failure.empty(),
           "an operation ends with an entry or a failure");
  Write write{.key = OperationKey(operation.id),
              .remove = {kLane, kDue, kAttention},
              .conditions = StillPending(operation)};
  write.set.Reserve(5);
  write.set.Set("by", String(operation.ended_by));
  write.set.Set("ended", Number(ToEpochMillis(operation.ended)));
  write.set.Set("state", String(NameOf(operation.state)));
  const bool commits = operation.state == State::kCommitted;
  if (commits) {
    write.set.Set(kEntry, String(operation.entry));
    // Each stored kilobyte costs money, and the entry has the same information.
    write.remove.push_back("request");
  } else {
    write.set.Set("failure", String(operation.failure));
    write.set.Set(kPurge, Number(ToEpochMillis(operation.ended + kFailedRetention) / 1000));
  }
  if (Planted(commits ? Bug::kTokenIsOnlyGuard : Bug::kBlindExpiry)) {
    write.conditions.clear();
  }
  return write;
}

Write LaneWrite(const Key& key, const std::string& lane, const std::string& why) {
  HF_CHECK(!lane.empty(), "an unfinished record stays in a lane");
  return {.key = key,
          .set = {{kAttention, String(why)}, {kLane, String(lane)}},
          .conditions = {{kDue, Condition::Op::kAtLeast, Number(0)}}};
}

Write MarkSentWrite(const Key& event) {
  HF_CHECK(event.table == Table::kEvents, "only an event is marked as sent");
  return {.key = event, .remove = {kLane, kDue, kAttention}};
}

Write OperationWrite(const LedgerEntry& entry, const std::string& text) {
  Record record = ToRecord({.id = entry.operation,
                            .kind = entry.kind,
                            .state = State::kCommitted,
                            .principal = entry.principal,
                            .fingerprint = entry.fingerprint,
                            .begun = entry.at});
  record.Set("ended", Number(ToEpochMillis(entry.at)));
  record.Set(kEntry, String(text));
  return {.key = OperationKey(entry.operation), .replace = true, .set = std::move(record)};
}

Write LedgerWrite(const LedgerEntry& entry, const std::string& text) {
  return EntryWrite(LedgerKey(entry.operation), text);
}

Write EventWrite(const LedgerEntry& entry, const std::string& text, Role role) {
  Write write = EntryWrite(EventKey(entry.aggregate(), entry.seq()), text);
  if (role == Role::kHome) {
    SetOpen(write.set, entry.aggregate(), entry.at);
  }
  return write;
}

Write OrderWrite(const LedgerEntry& entry, const std::string& text, Role role) {
  HF_CHECK(entry.order.has_value(), "only an entry with an order writes one");
  const Order& order = *entry.order;
  Write write = EntryWrite(OrderKey(order.id), text);
  write.set.Set(kCreated, Number(ToEpochMillis(order.created)));
  write.set.Set(kCustomer, String(order.customer));
  write.set.Set("seq", Number(order.seq));
  write.set.Set("state", String(NameOf(order.state)));
  if (role == Role::kHome && order.state == OrderState::kHeld) {
    SetOpen(write.set, order.id, order.expires);
  }
  if (order.seq == 1) {
    write.conditions = {{kId}};
  } else {
    const OrderState before = entry.kind == Kind::kCancel ? OrderState::kSold : OrderState::kHeld;
    write.conditions = {{"state", Condition::Op::kEqual, String(NameOf(before))},
                        {"seq", Condition::Op::kEqual, Number(order.seq - 1)}};
  }
  return write;
}

void AddStockWrites(const LedgerEntry& entry, std::int64_t shards, Role role, Transaction& writes) {
  for (const StockChange& change : entry.changes) {
    Write write{.key = ShardKey(change.item, change.shard)};
    write.add.Reserve(4);
    for (const auto& [name, member] : Counts::Members()) {
      if (change.by.*member != 0) {
        write.add.Set(name, Number(change.by.*member));
      }
    }
    write.add.Set("entries", Number(1));
    if (change.by.available > 0) {
      write.add.Set("rev", Number(1));
    } else if (change.by.available < 0 && role == Role::kHome) {
      write.conditions.push_back(
          {"available", Condition::Op::kAtLeast, Number(-change.by.available)});
    }
    if (change.shard == 0 && entry.item.has_value() && entry.item->shards > shards) {
      SetItem(write.set, *entry.item);
      write.conditions.push_back(
          {"shards", shards == 0 ? Condition::Op::kAbsent : Condition::Op::kEqual, Number(shards)});
    }
    writes.push_back(std::move(write));
  }
}

Write ShardWrite(const Item& item, std::int64_t number, const Shard& shard) {
  Write write{.key = ShardKey(item.name, number),
              .replace = true,
              .set = {{"entries", Number(shard.entries)}, {"rev", Number(shard.rev)}}};
  for (const auto& [name, member] : Counts::Members()) {
    write.set.Set(name, Number(shard.counts.*member));
  }
  if (number == 0 && item.shards > 0) {
    SetItem(write.set, item);
  }
  return write;
}

}  // namespace holdfast::orders
