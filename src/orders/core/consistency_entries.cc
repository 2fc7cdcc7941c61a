// Each entry lies in its operation, the ledger, its event and, until the next one, its order. Scans
// are of no one moment, so what they do not find everywhere is read again, record by record.
#include <map>
#include <set>

#include "common/base/id.h"
#include "orders/core/consistency.h"

namespace holdfast::orders {
namespace {

// What the scans have seen of one entry.
struct Trace {
  std::string order;  // empty: it is of stock
  std::int64_t seq = 0;
  Id128 hash{};
  int copies = 0;  // with that hash, outside of its order
  bool differs = false;
};

struct Traces {
  std::map<std::string, Trace> by_operation;
  std::map<std::string, std::int64_t> seq_of_order;
  std::set<std::string> events;  // that any entry would have
};

void CountRecord(Table table, const Record& record, Books& books) {
  if (table == Table::kOperations) {
    const auto state = Named<State>(TextOf(record, "state"));
    ++(state == State::kCommitted ? books.committed
       : state == State::kFailed  ? books.failed
                                  : books.pending);
  } else if (table == Table::kEvents) {
    ++books.events;
    books.unsent += record.Find(kLane) != nullptr ? 1 : 0;
  } else if (table == Table::kOrders) {
    ++books.orders;
  }
}

void TraceRecord(Table table, const Record& record, Traces& traces, Books& books) {
  CountRecord(table, record, books);
  if (table == Table::kOperations) {
    const Result<Operation> operation = OperationOf(record);
    if (!operation.ok()) {
      return books.Note("damaged", {table, TextOf(record, kId)}, operation.error().message);
    }
    if (operation->state != State::kCommitted) {
      return;
    }
  }
  const Result<Entry> entry = EntryOf(record);
  if (!entry.ok()) {
    return books.Note("damaged", {table, TextOf(record, kId)}, entry.error().message);
  }
  const Trace seen{entry->order.has_value() ? entry->order->id : "", entry->seq(),
                   Hash128(TextOf(record, kEntry))};
  Trace& trace = traces.by_operation.try_emplace(entry->operation, seen).first->second;
  trace.differs = trace.differs || trace.hash != seen.hash;
  if (table == Table::kOrders) {
    traces.seq_of_order[seen.order] = seen.seq;
  } else {
    ++trace.copies;
  }
  traces.events.insert(EventKey(entry->aggregate(), seen.seq).id);
}

// The records in which an entry should lie, as they are now.
struct Places {
  std::vector<Key> keys;
  std::vector<Record> records;
};

// So that a late copy of a repair cannot undo what came after it.
Write IfStillAsRead(Write&& write, const Record& record, const char* name) {
  const values::Value* value = record.Find(name);
  write.needs = {value == nullptr ? Need{name} : Need{name, Need::Is::kEqual, *value}};
  return std::move(write);
}

// Nothing: the record has something else, and nobody can say which is right.
std::optional<Write> Completion(Table table, const Record& record, const Entry& entry,
                                const std::string& text, Role role) {
  if (table == Table::kOrders && NumberOf(record, "seq") < entry.seq()) {
    return IfStillAsRead(OrderWrite(entry, text, role), record, "seq");
  }
  if (record.empty()) {
    return IfStillAsRead(table == Table::kOperations ? OperationWrite(entry, text)
                         : table == Table::kLedger   ? LedgerWrite(entry, text)
                                                     : EventWrite(entry, text, role),
                         record, kId);
  }
  if (TextOf(record, "id") == entry.operation &&
      TextOf(record, "state") == NameOf(State::kPending)) {
    return EndWrite({.id = entry.operation,
                     .state = State::kCommitted,
                     .ended = entry.at,
                     .ended_by = "repair",
                     .entry = text});
  }
  return std::nullopt;
}

std::vector<Write> Judge(const std::string& operation, const Places& places, Role role,
                         Books& books) {
  const auto source =
      std::find_if(places.records.begin(), places.records.end(), [&](const Record& record) {
        const Result<Entry> entry = EntryOf(record);
        return entry.ok() && entry->operation == operation;
      });
  if (source == places.records.end()) {
    books.Note("missing", LedgerKey(operation), "its entry lies only under other keys");
    return {};
  }
  const Entry entry = *EntryOf(*source);
  const std::string& text = TextOf(*source, kEntry);
  std::vector<Write> writes;
  for (std::size_t i = 0; i < places.keys.size(); ++i) {
    const Key& key = places.keys[i];
    const Record& record = places.records[i];
    const bool moved_on = key.table == Table::kOrders &&
                          (!entry.order.has_value() || NumberOf(record, "seq") > entry.seq());
    if (moved_on ||
        (TextOf(record, kEntry) == text && TextOf(record, "state") != NameOf(State::kFailed))) {
      continue;
    }
    std::optional<Write> write = Completion(key.table, record, entry, text, role);
    books.Note(write.has_value() ? "missing" : "different", key,
               "the entry of the operation " + operation);
    if (write.has_value()) {
      writes.push_back(std::move(*write));
    }
  }
  return writes;
}

Task<Status> ReadAgain(Shop& shop, const std::string& operation, const Trace& trace, bool mend,
                       Books& books) {
  Places places;
  places.keys = {LedgerKey(operation), OperationKey(operation),
                 EventKey(trace.order.empty() ? operation : trace.order, trace.seq)};
  if (!trace.order.empty()) {
    places.keys.push_back(OrderKey(trace.order));
  }
  co_await shop.world.Pause(
      Duration(0));  // a store that answers at once would keep callers waiting
  Errand errand(shop);
  Result<std::vector<Record>> records = co_await errand.ReadAll(Cause::kBooks, places.keys);
  if (!records.ok()) {
    co_return records.error();
  }
  places.records = std::move(*records);
  const std::vector<Write> writes = Judge(operation, places, shop.settings.role, books);
  if (mend) {
    co_return co_await Mend(shop, writes, books);
  }
  co_return Status();
}

Task<Status> LookForEarlier(Shop& shop, const Key& event, Books& books) {
  Errand errand(shop);
  const Result<Record> record = co_await errand.Read(Cause::kBooks, event);
  if (record.ok() && record->empty()) {
    books.Note("missing", event, "its order has a later entry, and no record has this one");
  }
  co_return record.ok() ? Status() : record.error();
}

}  // namespace

Task<Status> CrossCheck(Shop& shop, bool mend, Books& books) {
  static constexpr std::array kWithEntries = {Table::kOperations, Table::kLedger, Table::kEvents,
                                              Table::kOrders};
  Traces traces;
  Status status;
  for (std::size_t i = 0; i < kWithEntries.size() && status.ok(); ++i) {
    const Table table = kWithEntries[i];
    const Visit trace = [&](const Record& record) { TraceRecord(table, record, traces, books); };
    status = co_await ScanTable(shop, table, trace);
  }
  // A repair goes one by one, since two entries may want the same order.
  const std::size_t at_once = mend ? 1 : 64;
  auto next = traces.by_operation.begin();
  while (next != traces.by_operation.end() && status.ok()) {
    std::list<Key> earlier;
    std::vector<Task<Status>> looks;
    for (; next != traces.by_operation.end() && looks.size() < at_once; ++next) {
      const Trace& trace = next->second;
      if (trace.copies > 3) {
        books.Note("doubled", LedgerKey(next->first), "its entry lies under another key, too");
      } else if (trace.copies < 3 || trace.differs ||
                 (!trace.order.empty() && traces.seq_of_order[trace.order] < trace.seq)) {
        looks.push_back(ReadAgain(shop, next->first, trace, mend, books));
      }
      if (trace.seq > 1 && !traces.events.contains(EventKey(trace.order, trace.seq - 1).id)) {
        looks.push_back(LookForEarlier(
            shop, earlier.emplace_back(EventKey(trace.order, trace.seq - 1)), books));
      }
    }
    const std::vector<Status> results = co_await All(looks);
    for (const Status& result : results) {
      status = status.ok() ? result : status;
    }
  }
  co_return status;
}

}  // namespace holdfast::orders
