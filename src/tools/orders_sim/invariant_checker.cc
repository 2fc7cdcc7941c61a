// The invariants that the order simulator checks after every write.
#include "tools/orders_sim/invariant_checker.h"

#include "orders/core/json.h"
#include "orders/core/records.h"

namespace holdfast::orders {

void InvariantChecker::Expect(bool holds, const char* rule, const std::string& detail) {
  if (!holds && violation_.empty()) {
    violation_ = rule + (": " + detail);
  }
}

void InvariantChecker::OnWrite(const std::vector<Key>& keys) {
  bool counts = false;
  for (const Key& key : keys) {
    if (key.table == Table::kAudit) {
      continue;
    }
    const Record after = home_.Peek(key);
    const Record before = std::exchange(tables_[key.table][key.id], after);
    history_.emplace_back(key, after);
    counts =
        counts || key.table == Table::kStock || GetText(before, kEntry) != GetText(after, kEntry);
    if (key.table == Table::kOperations) {
      CheckOperation(before, after);
    } else if (key.table == Table::kLedger) {
      CheckLedgerEntry(before, after);
    } else if (key.table == Table::kOrders) {
      Expect(GetNumber(after, "seq") == GetNumber(before, "seq") + 1,
             "an order changes step by step", key.id);
      orders_[key.id] = *ParseOrder(after);
    } else if (key.table == Table::kEvents) {
      Expect(after.Find(kLane) != nullptr || acknowledged_.contains(key.id),
             "an event is marked after its acknowledgement", key.id);
    }
  }
  if (counts) {
    CheckTotals();
  }
}

void InvariantChecker::CheckOperation(const Record& before, const Record& after) {
  const std::string& id = GetText(after, "id");
  const std::string& state = GetText(after, "state");
  if (before.empty()) {
    begun_at_[id] = available_.size() - 1;
    return Expect(state == "PENDING", "an operation begins as PENDING", id);
  }
  if (GetText(before, "state") != "PENDING") {
    return Expect(state == GetText(before, "state"), "an operation ends once", id);
  }
  committed_ += state == "COMMITTED" ? 1U : 0U;
  if (state == "FAILED") {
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
  for (std::size_t at = begun_at_[GetText(failed, "id")]; at < available_.size() && !justified;
       ++at) {
    justified = available_[at][failure.item] < wanted;
  }
  Expect(justified, "no unit is stranded", GetText(failed, "id"));
}

void InvariantChecker::CheckLedgerEntry(const Record& before, const Record& after) {
  const LedgerEntry entry = *ParseEntry(after);
  Expect(before.empty(), "an operation has one effect", entry.operation);
  Expect(entry.note.empty() || fulfilled_.insert(entry.note).second, "one request has one effect",
         entry.note);
  for (const StockChange& change : entry.changes) {
    by_ledger_[ShardKey(change.item, change.shard).id].Add(change.by);
  }
  for (const Posting& posting : entry.postings) {
    accounts_[posting.account] += posting.amount;
  }
}

void InvariantChecker::CheckTotals() {
  Expect(
      tables_[Table::kLedger].size() == committed_ && tables_[Table::kEvents].size() == committed_,
      "what is committed has one entry and one event", "their numbers differ");
  std::map<std::string, Counts> by_orders;
  std::int64_t owed = 0;
  for (const auto& [id, order] : orders_) {
    for (const Line& line : order.lines) {
      for (const Allocation& part : line.shards) {
        Counts& counts = by_orders[ShardKey(line.item, part.shard).id];
        counts.reserved += order.state == OrderState::kHeld ? part.quantity : 0;
        counts.sold += order.state == OrderState::kSold ? part.quantity : 0;
        owed += order.state == OrderState::kSold ? part.quantity * line.unit_price : 0;
      }
    }
  }
  Expect(accounts_["receivable"] == owed && accounts_["sales"] == -owed, "the money adds up",
         std::to_string(owed));
  auto& available = available_.emplace_back();
  for (const auto& [id, record] : tables_[Table::kStock]) {
    const Counts counts = ParseShard(record).counts;
    Expect(counts.imbalance() == 0 && counts.available >= 0 && counts == by_ledger_[id],
           "the stock adds up", id);
    Expect(counts.reserved == by_orders[id].reserved &&
               counts.sold - counts.returned == by_orders[id].sold,
           "stock and orders agree", id);
    available[SplitKey(id).first] += counts.available;
  }
}

void InvariantChecker::OnResponse(const KeyedRequest& keyed, const SubmitResult& result) {
  Expect(result.code != SubmitResult::Code::kKeyReused, "the same request is no mismatch",
         keyed.key);
  if (result.code == SubmitResult::Code::kUnknown || result.code == SubmitResult::Code::kInvalid) {
    return;
  }
  const Operation& told = result.operation;
  const Result<Operation> stored = ParseOperation(home_.Peek(OperationKey(told.id)));
  Expect(stored.ok() && stored->id == told.id &&
             (!told.has_ended() || (stored->state == told.state && stored->entry == told.entry &&
                                    stored->failure == told.failure)),
         "a caller is told only what the record says", told.id);
}

void InvariantChecker::OnEventSent(const Event& event) {
  Expect(event.seq == 1 ||
             home_.Peek(EventKey(event.aggregateid, event.seq - 1)).Find(kLane) == nullptr,
         "an event goes out when the one before it is marked", event.id);
}

void InvariantChecker::ExpectCopy(MemoryStore& store, const char* rule) {
  for (const auto& [table, records] : tables_) {
    for (const auto& [id, record] : records) {
      const Record copy = store.Peek({table, id});
      Expect(GetText(copy, kEntry) == GetText(record, kEntry) &&
                 ParseShard(copy).counts == ParseShard(record).counts &&
                 GetNumber(copy, "shards") == GetNumber(record, "shards"),
             rule, NameOf(table) + ('/' + id));
    }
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
