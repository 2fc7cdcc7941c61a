#include "orders/core/records.h"

#include <charconv>

#include <fmt/core.h>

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
constexpr Duration kFailedLife = std::chrono::days(30);  // O12

void SetUnlessEmpty(Record& record, const char* name, const std::string& text) {
  if (!text.empty()) {
    record.Set(name, String(text));
  }
}

void SetOpen(Record& record, const std::string& id, WallTime due) {
  record.Set(kLane, String(LaneOf(id)));
  record.Set(kDue, Number(MillisOf(due)));
}

void SetItem(Record& record, const Item& item) {
  record.Set("shards", Number(item.shards));
  SetUnlessEmpty(record, "currency", item.currency);
}

Record RecordOf(const Operation& operation) {
  Record record;
  record.Reserve(12);
  record.Set("begun", Number(MillisOf(operation.begun)));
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

// The only guard against doing anything twice.
std::vector<Need> StillPending(const Operation& operation) {
  return {{"id", Need::Is::kEqual, String(operation.id)},
          {"state", Need::Is::kEqual, String(NameOf(State::kPending))}};
}

Write EntryWrite(Key&& key, const std::string& text) {
  Write write{.key = std::move(key), .whole = true};
  write.set.Reserve(write.key.table == Table::kOrders ? 7 : 3);
  write.set.Set(kEntry, String(text));
  return write;
}

Error DamagedRecord(const Record& record, const std::string& what) {
  return CorruptError(
      fmt::format("the record {} is damaged: {}", Quoted(TextOf(record, kId)), what));
}

}  // namespace

const std::string& TextOf(const Record& record, std::string_view name) {
  static const std::string none;
  const values::Value* value = record.Find(name);
  const auto* text = value == nullptr ? nullptr : value->As<std::string>();
  return text == nullptr ? none : *text;
}

std::int64_t NumberOf(const Record& record, std::string_view name) {
  const values::Value* value = record.Find(name);
  const auto* decimal = value == nullptr ? nullptr : value->As<values::Decimal>();
  std::int64_t number = 0;
  return decimal != nullptr && decimal->ToInteger(number) ? number : 0;
}

WallTime TimeOf(const Record& record, std::string_view name) {
  return WallTime(Millis(NumberOf(record, name)));
}

std::string HashOfKey(std::string_view principal, std::string_view key) {
  return ToHex(Hash128(fmt::format("{} {}", principal, key)));  // no principal has a blank
}

bool IsId(std::string_view text) {
  return text.size() == kIdDigits && text.find_first_not_of("0123456789abcdef") == text.npos;
}

std::int64_t Pick(std::string_view id, std::int64_t count) {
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
  return Lanes()[static_cast<std::size_t>(Pick(id, std::ssize(Lanes())))];
}

Result<Operation> OperationOf(const Record& record) {
  const auto kind = Named<Kind>(TextOf(record, "kind"));
  const auto state = Named<State>(TextOf(record, "state"));
  if (!kind.has_value() || !state.has_value() || state == State::kReconciling ||
      !IsId(TextOf(record, "id"))) {
    return DamagedRecord(record, "its id, kind or state");
  }
  if (state == State::kCommitted && !TextOf(record, kEntry).starts_with('{')) {
    return DamagedRecord(record, "it is committed without an entry");
  }
  return Operation{.id = TextOf(record, "id"),
                   .kind = *kind,
                   .state = *state,
                   .principal = TextOf(record, "principal"),
                   .key = TextOf(record, "key"),
                   .fingerprint = TextOf(record, "fingerprint"),
                   .request = TextOf(record, "request"),
                   .traceparent = TextOf(record, "traceparent"),
                   .begun = TimeOf(record, "begun"),
                   .ended = TimeOf(record, "ended"),
                   .ended_by = TextOf(record, "by"),
                   .entry = TextOf(record, kEntry),
                   .failure = TextOf(record, "failure"),
                   .attention = TextOf(record, kAttention)};
}

Result<Entry> EntryOf(const Record& record) {
  Result<Entry> entry = FromJson<Entry>(TextOf(record, kEntry));
  if (!entry.ok()) {
    return DamagedRecord(record, entry.error().message);
  }
  return entry;
}

Result<Order> OrderOf(const Record& record) {
  Result<Entry> entry = EntryOf(record);
  if (!entry.ok()) {
    return entry.error();
  }
  if (!entry->order.has_value()) {
    return DamagedRecord(record, "its entry has no order");
  }
  return std::move(*entry->order);
}

Shard ShardOf(const Record& record) {
  Shard shard{.rev = NumberOf(record, "rev"), .entries = NumberOf(record, "entries")};
  for (const auto& [name, member] : Counts::Members()) {
    shard.counts.*member = NumberOf(record, name);
  }
  return shard;
}

Item ItemOf(const std::string& name, const Record& shard_0) {
  return {name, std::clamp<std::int64_t>(NumberOf(shard_0, "shards"), 0, kShardsMax),
          TextOf(shard_0, "currency")};
}

Write BeginWrite(const Operation& operation) {
  Write write{.key = OperationKey(operation.id),
              .whole = true,
              .set = RecordOf(operation),
              .needs = {{kId}}};
  SetOpen(write.set, operation.id, operation.begun);
  return write;
}

Write EndWrite(const Operation& operation) {
  Write write{.key = OperationKey(operation.id),
              .remove = {kLane, kDue, kAttention},
              .needs = StillPending(operation)};
  write.set.Reserve(5);
  write.set.Set("by", String(operation.ended_by));
  write.set.Set("ended", Number(MillisOf(operation.ended)));
  write.set.Set("state", String(NameOf(operation.state)));
  const bool commits = operation.state == State::kCommitted;
  if (commits) {
    write.set.Set(kEntry, String(operation.entry));
    write.remove.push_back("request");  // each KB is paid for, and the entry says the same
  } else {
    write.set.Set("failure", String(operation.failure));
    write.set.Set(kPurge, Number(MillisOf(operation.ended + kFailedLife) / 1000));
  }
  if (Planted(commits ? Bug::kTokenIsOnlyGuard : Bug::kBlindExpiry)) {
    write.needs.clear();
  }
  return write;
}

Write LaneWrite(const Key& key, const std::string& lane, const std::string& why) {
  return {.key = key,
          .set = {{kAttention, String(why)}, {kLane, String(lane)}},
          .needs = {{kDue, Need::Is::kAtLeast, Number(0)}}};
}

Write MarkWrite(const Key& event) {
  return {.key = event, .remove = {kLane, kDue, kAttention}};
}

Write OperationWrite(const Entry& entry, const std::string& text) {
  Record record = RecordOf({.id = entry.operation,
                            .kind = entry.kind,
                            .state = State::kCommitted,
                            .principal = entry.principal,
                            .fingerprint = entry.fingerprint,
                            .begun = entry.at});
  record.Set("ended", Number(MillisOf(entry.at)));
  record.Set(kEntry, String(text));
  return {.key = OperationKey(entry.operation), .whole = true, .set = std::move(record)};
}

Write LedgerWrite(const Entry& entry, const std::string& text) {
  return EntryWrite(LedgerKey(entry.operation), text);
}

Write EventWrite(const Entry& entry, const std::string& text, Role role) {
  Write write = EntryWrite(EventKey(entry.aggregate(), entry.seq()), text);
  if (role == Role::kHome) {
    SetOpen(write.set, entry.aggregate(), entry.at);
  }
  return write;
}

Write OrderWrite(const Entry& entry, const std::string& text, Role role) {
  const Order& order = *entry.order;
  Write write = EntryWrite(OrderKey(order.id), text);
  write.set.Set(kCreated, Number(MillisOf(order.created)));
  write.set.Set(kCustomer, String(order.customer));
  write.set.Set("seq", Number(order.seq));
  write.set.Set("state", String(NameOf(order.state)));
  if (role == Role::kHome && order.state == OrderState::kHeld) {
    SetOpen(write.set, order.id, order.expires);
  }
  if (order.seq == 1) {
    write.needs = {{kId}};
  } else {
    const OrderState before = entry.kind == Kind::kCancel ? OrderState::kSold : OrderState::kHeld;
    write.needs = {{"state", Need::Is::kEqual, String(NameOf(before))},
                   {"seq", Need::Is::kEqual, Number(order.seq - 1)}};
  }
  return write;
}

void AddStockWrites(const Entry& entry, std::int64_t shards, Role role, Transaction& writes) {
  for (const Change& change : entry.changes) {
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
      write.needs.push_back({"available", Need::Is::kAtLeast, Number(-change.by.available)});
    }
    if (change.shard == 0 && entry.item.has_value() && entry.item->shards > shards) {
      SetItem(write.set, *entry.item);
      write.needs.push_back(
          {"shards", shards == 0 ? Need::Is::kAbsent : Need::Is::kEqual, Number(shards)});
    }
    writes.push_back(std::move(write));
  }
}

Write ShardWrite(const Item& item, std::int64_t number, const Shard& shard) {
  Write write{.key = ShardKey(item.name, number),
              .whole = true,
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
