// The invariants that the order simulator checks after every write.
#include "tools/orders_sim/invariant_checker.h"

#include <algorithm>

#include "orders/core/destinations.h"
#include "orders/core/json.h"
#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

// What the orders imply, computed without the service's own rules.
struct Implied {
  std::map<std::string, Counts> shards;
  std::map<std::string, std::int64_t> accounts;
};

void AddImplied(const Order& order, Implied& implied) {
  const bool sold = order.state == OrderState::kSold;
  AddBalances(order, implied.accounts);
  for (const Line& line : order.lines) {
    std::int64_t unit = 0;
    for (const Allocation& part : line.shards) {
      Counts& counts = implied.shards[ShardKey(line.item, part.shard).id];
      counts.reserved += order.state == OrderState::kHeld ? part.quantity : 0;
      unit += part.quantity;
      counts.sold += sold ? std::clamp<std::int64_t>(unit - line.refunded, 0, part.quantity) : 0;
    }
  }
}

// Returns what a copy of a record must have in common with it.
std::string GetEssence(Table table, const Record& record) {
  if (table == Table::kOperations) {
    return GetText(record, "state") == "COMMITTED" ? GetText(record, "id") : "";
  }
  if (table == Table::kEvents) {
    const Result<LedgerEntry> entry = ParseEntry(record);
    return entry.ok() ? entry->operation : GetText(record, kOperation);
  }
  return GetEntryText(record) + ToJson(ParseShard(record).counts);
}

}  // namespace

void InvariantChecker::Expect(bool holds, const char* rule, const std::string& detail) {
  if (!holds && violation_.empty()) {
    violation_ = rule + (": " + detail);
  }
}

void InvariantChecker::OnWrite(const std::vector<Key>& keys) {
  bool counts = false;
  std::vector<std::string> new_entries;
  // DestinationActors checks what becomes of an event once it is distributed.
  const auto is_delivery = [](const Key& key) {
    return key.table == Table::kEvents && !DestinationOf(key.id).empty();
  };
  if (!adopting_ && keys.size() > 1 && is_delivery(keys.back())) {
    acknowledged_.insert(keys.front().id);
  }
  for (const Key& key : keys) {
    if (key.table == Table::kAudit || key.table == Table::kMovements || is_delivery(key)) {
      continue;
    }
    const Record after = home_->Peek(key);
    if (key.table == Table::kOperations && after.empty()) {
      continue;  // The write has only required that the record is absent.
    }
    const Record before = std::exchange(tables_[key.table][key.id], after);
    history_.emplace_back(key, after);
    CheckRecord(key, before, after);
    counts = counts || key.table == Table::kStock || key.table == Table::kLedger;
    if (key.table == Table::kLedger && (before.empty() || keys.size() > 1)) {
      CheckLedgerEntry(before, after);
      new_entries.push_back(key.id);
    }
  }
  if (counts) {
    CheckTotals();
  }
  for (const std::string& operation : new_entries) {
    CheckCount(entries_.at(operation));
    CheckRemoval(entries_.at(operation));
  }
}

void InvariantChecker::MoveTo(MemoryStore& home) {
  InvariantChecker fresh(home);
  fresh.restores_ = std::move(restores_);
  fresh.restores_.OnRestore(home);
  fresh.sent_ = std::move(sent_);
  fresh.violation_ = std::move(violation_);
  *this = std::move(fresh);
  std::vector<Key> keys;
  for (const auto& [key, record] : home.Dump()) {
    keys.push_back(key);
    if (key.table == Table::kEvents && record.Find(kLane) == nullptr) {
      acknowledged_.insert(key.id);
    } else if (key.table == Table::kEvents && !DestinationOf(key.id).empty()) {
      // Its event may be unsent again, while the delivery record is still there.
      replayed_.insert(SplitKey(key.id.substr(DeliveryPrefix(DestinationOf(key.id)).size())).first);
    }
  }
  adopting_ = true;
  OnWrite(keys);
  adopting_ = false;
  // The id of an order is that of its first operation, which may still be pending.
  for (const auto& [hash, operation] : tables_[Table::kOperations]) {
    restored_orders_.insert(GetText(operation, "id"));
  }
}

void InvariantChecker::ExpectNoUnrequestedEffect() {
  const std::string effect = restores_.FindUnrequestedEffect(*home_);
  Expect(effect.empty(), "a restore runs no request by itself", effect);
}

bool InvariantChecker::HoldsNewReservation() const {
  return std::any_of(orders_.begin(), orders_.end(), [&](const auto& order) {
    // An operation that a slow clock has dated before the restore is listed as restored too.
    return order.second.state == OrderState::kHeld && !restored_orders_.contains(order.first) &&
           home_->Peek(OperationKey(order.first)).Find("restored") == nullptr;
  });
}

void InvariantChecker::OnResume(const std::string& hash) {
  if (!GetText(home_->Peek(OperationKey(hash)), "principal").empty()) {
    restores_.OnRequest(hash);
  }
}

void InvariantChecker::CheckRecord(const Key& key, const Record& before, const Record& after) {
  if (key.table == Table::kOperations) {
    CheckOperation(before, after);
  } else if (key.table == Table::kLedger) {
    Expect(before.empty() || GetEntryText(before) == GetEntryText(after),
           "an operation has one effect", key.id);
  } else if (key.table == Table::kOrders) {
    Expect(adopting_ || GetNumber(after, "seq") == GetNumber(before, "seq") + 1 ||
               GetEntryText(before) == GetEntryText(after),
           "an order changes step by step", key.id);
    orders_[key.id] = *ParseOrder(after);
  } else if (key.table == Table::kEvents) {
    // An event that a backup lacks was removed by retention before the backup was taken.
    Expect(after.Find(kLane) != nullptr || acknowledged_.contains(key.id) ||
               (before.empty() && after.empty()),
           "an event is marked after its acknowledgement", key.id);
    if (after.Find(kLane) != nullptr && before.Find(kLane) == nullptr &&
        acknowledged_.contains(key.id)) {
      replayed_.insert(SplitKey(key.id).first);
    }
  } else if (key.table == Table::kStock) {
    // A promotion can lose a receipt whose units were sold, but no operation may make that worse.
    const std::int64_t available = GetNumber(after, "available");
    Expect(adopting_ || available >= std::min<std::int64_t>(0, GetNumber(before, "available")),
           "the stock adds up", key.id);
  }
}

void InvariantChecker::OnRequest(const KeyedRequest& keyed) {
  const std::string hash = HashOfKey(keyed.principal, keyed.key);
  begun_at_.emplace(hash, stock_.size() - 1);
  money_.OnRequest(keyed.request);
  restores_.OnRequest(hash);
  if (keyed.request.kind == Kind::kCount) {
    counted_.emplace(hash, keyed.request.quantity);
  }
}

void InvariantChecker::CheckOperation(const Record& before, const Record& after) {
  const std::string& id = GetText(after, "id");
  const std::string& state = GetText(after, "state");
  if (before.empty()) {
    begun_at_.emplace(OperationKey(id).id, stock_.size() - 1);
    Expect(adopting_ || state != "FAILED", "an operation begins as PENDING or COMMITTED", id);
  } else if (GetText(before, "state") != "PENDING") {
    return Expect(state == GetText(before, "state"), "an operation ends once", id);
  }
  committed_ += state == "COMMITTED" ? 1U : 0U;
  if (state == "FAILED" && !adopting_) {
    CheckOutOfStock(after);
  }
}

// An operation may fail with OUT_OF_STOCK only if too few units were available at some moment of
// its lifetime.
void InvariantChecker::CheckOutOfStock(const Record& failed) {
  const Failure failure = *FromJson<Failure>(GetText(failed, "failure"));
  const Request request = *FromJson<Request>(GetText(failed, "request"));
  std::int64_t wanted = std::abs(request.quantity);
  for (const Line& line : request.lines) {
    wanted += line.item == failure.item ? line.quantity : 0;
  }
  bool justified = failure.reason != "OUT_OF_STOCK";
  for (std::size_t at = begun_at_[GetText(failed, kId)]; at < stock_.size() && !justified; ++at) {
    std::int64_t available = 0;
    for (const auto& [shard, counts] : stock_[at]) {
      available += SplitKey(shard).first == failure.item ? counts.available : 0;
    }
    justified = available < wanted;
  }
  Expect(justified, "no unit is stranded", GetText(failed, "id"));
}

// After a count, the units on hand are those that were counted, less the net sales since some
// moment of the count's lifetime. Each shard may have a moment of its own.
void InvariantChecker::CheckCount(const LedgerEntry& entry) {
  const std::string hash = OperationKey(entry.operation).id;
  if (entry.kind != Kind::kCount || !counted_.contains(hash)) {
    return;
  }
  std::int64_t least = 0;
  std::int64_t most = 0;
  for (const StockChange& change : entry.changes) {
    const std::string shard = ShardKey(change.item, change.shard).id;
    std::set<std::int64_t> on_hand;
    for (std::size_t at = begun_at_.at(hash); at < stock_.size(); ++at) {
      const Counts then = stock_[at][shard];
      on_hand.insert(stock_.back()[shard].received - (then.sold - then.returned));
    }
    least += *on_hand.begin();
    most += *on_hand.rbegin();
  }
  Expect(counted_[hash] >= least && counted_[hash] <= most, "a count sets the stock",
         entry.operation);
}

void InvariantChecker::CheckRemoval(const LedgerEntry& entry) {
  for (const StockChange& change : entry.changes) {
    if (entry.order.has_value()) {
      ordered_items_.insert(change.item);
    }
    if (adopting_ || entry.order.has_value()) {
      continue;
    }
    const Item item = ParseItem(change.item, home_->Peek(ShardKey(change.item, 0)));
    const Counts& counts = stock_.back()[ShardKey(change.item, change.shard).id];
    Expect(entry.kind != Kind::kRemove || (item.removed && !ordered_items_.contains(item.name)),
           "a removed item was never ordered", entry.operation);
    Expect(!item.removed || change.by.available <= 0 || counts == Counts(),
           "a removed item gets no units", entry.operation);
  }
}

void InvariantChecker::CheckRefunds(const LedgerEntry& entry) {
  const auto add = [&](const std::string& name, std::int64_t amount) {
    std::int64_t& charged = charged_[entry.aggregate() + name];
    charged += amount;
    Expect(adopting_ || charged >= 0, "no more is refunded than was charged", entry.operation);
  };
  for (const Posting& posting : entry.postings) {
    add("", posting.account == "receivable" ? posting.amount : 0);
  }
  for (const StockChange& change : entry.changes) {
    add(ShardKey(change.item, change.shard).id, change.by.sold - change.by.returned);
  }
}

void InvariantChecker::CheckLedgerEntry(const Record& before, const Record& after) {
  const LedgerEntry entry = *ParseEntry(after);
  entries_[entry.operation] = entry;
  Expect(before.empty(), "an operation has one effect", entry.operation);
  Expect(entry.note.empty() || fulfilled_.insert(entry.note).second, "one request has one effect",
         entry.note);
  Expect(entry.kind != Kind::kExpire || !restored_orders_.contains(entry.aggregate()) ||
             !ParseSeal(home_->Peek(SealKey())).expiry_paused,
         "expiry waits for the operator", entry.operation);
  CheckRefunds(entry);
  const char* broken = money_.OnEntry(entry);
  Expect(broken == nullptr, broken, entry.operation);
  for (const StockChange& change : entry.changes) {
    by_ledger_[ShardKey(change.item, change.shard).id].Add(change.by);
  }
  for (const Posting& posting : entry.postings) {
    accounts_[posting.account] += posting.amount;
  }
  const std::string event = EventKey(entry.aggregate(), entry.seq()).id;
  if (adopting_ && home_->Peek({Table::kEvents, event}).empty()) {
    tables_[Table::kEvents][event] = {};  // Retention has removed it.
    acknowledged_.insert(event);
  }
}

void InvariantChecker::CheckTotals() {
  Expect(
      tables_[Table::kLedger].size() == committed_ && tables_[Table::kEvents].size() == committed_,
      "what is committed has one entry and one event", "their numbers differ");
  Implied implied;
  for (const auto& [id, order] : orders_) {
    AddImplied(order, implied);
  }
  for (const char* account : {"receivable", "sales", "shipping", "tax", "discount", "fee",
                              kAllowanceAccount, kRestockingFeeAccount}) {
    Expect(accounts_[account] == implied.accounts[account], "the money adds up", account);
  }
  auto& stock = stock_.emplace_back();
  for (const auto& [id, record] : tables_[Table::kStock]) {
    const Counts counts = stock[id] = ParseShard(record).counts;
    Expect(counts.imbalance() == 0 && counts == by_ledger_[id], "the stock adds up", id);
    Expect(counts.reserved == implied.shards[id].reserved &&
               counts.sold - counts.returned == implied.shards[id].sold,
           "stock and orders agree", id);
  }
}

void InvariantChecker::OnResponse(const KeyedRequest& keyed, const SubmitResult& result) {
  Expect(result.code != SubmitResult::Code::kKeyReused, "the same request is no mismatch",
         keyed.key);
  if (result.code == SubmitResult::Code::kUnknown || result.code == SubmitResult::Code::kInvalid) {
    return;
  }
  const Operation& told = result.operation;
  if (!keyed.key.empty()) {
    restores_.OnResponse(OperationKey(told.id).id, told.state);
  }
  const Result<Operation> stored = ParseOperation(home_->Peek(OperationKey(told.id)));
  Expect(
      stored.ok() && stored->id == told.id &&
          (!told.has_ended() || (stored->state == told.state && stored->failure == told.failure &&
                                 GetEntryText(home_->Peek(LedgerKey(told.id))) == told.entry)),
      "a caller is told only what the record says", told.id);
}

void InvariantChecker::OnEventSent(const Event& event) {
  const Key before = EventKey(event.aggregateid, event.seq - 1);
  Expect(event.seq == 1 || home_->Peek(before).Find(kLane) == nullptr ||
             (replayed_.contains(event.aggregateid) && acknowledged_.contains(before.id)),
         "an event goes out when the one before it is marked", event.id);
  for (const std::string& earlier : event.follows.value_or(std::vector<std::string>())) {
    // A roll forward may have undone an operation of an earlier epoch.
    Expect(!home_->Peek(LedgerKey(earlier)).empty() ||
               event.epoch < ParseSeal(home_->Peek(SealKey())).epoch,
           "an event follows committed operations", event.id);
  }
  const std::string payload = ToJson(event.payload);
  Expect(sent_.emplace(event.id, payload).first->second == payload, "an event id names one entry",
         event.id);
}

void InvariantChecker::ExpectCopy(MemoryStore& store, const char* rule) {
  const Seal seal = ParseSeal(home_->Peek(SealKey()));
  for (const auto& [table, records] : tables_) {
    for (const auto& [id, record] : records) {
      const Record copy = store.Peek({table, id});
      const auto entry = entries_.find(GetEssence(table, record));
      const bool removed = table == Table::kEvents &&
                           (record.empty() || (&store == home_ && entry != entries_.end() &&
                                               entry->second.at < seal.events_removed_before));
      const bool same_item =
          GetNumber(copy, "shards") == GetNumber(record, "shards") || seal.epoch != 0;
      Expect(removed || (GetEssence(table, copy) == GetEssence(table, record) && same_item), rule,
             NameOf(table) + ('/' + id));
    }
  }
}

void InvariantChecker::ExpectEntries(MemoryStore& store, const char* rule) {
  for (const auto& [id, record] : tables_[Table::kLedger]) {
    Expect(GetEntryText(store.Peek(LedgerKey(id))) == GetEntryText(record), rule, "ledger/" + id);
  }
}

std::vector<Key> InvariantChecker::FindUnfinished() const {
  std::vector<Key> open;
  for (const auto& [table, records] : tables_) {
    for (const auto& [id, record] : records) {
      const std::string& state = GetText(record, "state");
      if (state == "PENDING" || state == "HELD" || record.Find(kLane) != nullptr) {
        open.push_back({table, id});
      }
    }
  }
  return open;
}

}  // namespace holdfast::orders
