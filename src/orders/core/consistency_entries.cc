// Checks that each ledger entry is stored identically in its operation, the ledger, its event and
// its order (until the order changes again). A scan is not a snapshot, so an entry that the scans
// did not find in all these places is read again before it is reported.
#include <list>
#include <map>
#include <set>

#include "common/base/id.h"
#include "orders/core/consistency.h"

namespace holdfast::orders {
namespace {

// What the scans have seen of one entry.
struct EntryTrace {
  std::string order;  // Empty for a stock operation.
  std::int64_t seq = 0;
  Id128 hash{};
  int copies = 0;  // Counts the copies in operations, ledger and events; three is right.
  bool differs = false;
};

struct EntryTraces {
  std::map<std::string, EntryTrace> by_operation;
  std::map<std::string, std::int64_t> seq_of_order;
  std::set<std::string> events;  // The ids of the events that the entries imply.
};

void CountRecord(Table table, const Record& record, ConsistencyReport& report) {
  if (table == Table::kOperations) {
    const auto state = Named<State>(GetText(record, "state"));
    ++(state == State::kCommitted ? report.committed
       : state == State::kFailed  ? report.failed
                                  : report.pending);
  } else if (table == Table::kEvents) {
    ++report.events;
    report.unsent += record.Find(kLane) != nullptr ? 1 : 0;
  } else if (table == Table::kOrders) {
    ++report.orders;
  }
}

void TraceRecord(Table table, const Record& record, EntryTraces& traces,
                 ConsistencyReport& report) {
  CountRecord(table, record, report);
  if (table == Table::kOperations) {
    const Result<Operation> operation = ParseOperation(record);
    if (!operation.ok()) {
      return report.AddProblem("damaged", {table, GetText(record, kId)}, operation.error().message);
    }
    if (operation->state != State::kCommitted) {
      return;
    }
  }
  const Result<LedgerEntry> entry = ParseEntry(record);
  if (!entry.ok()) {
    return report.AddProblem("damaged", {table, GetText(record, kId)}, entry.error().message);
  }
  const EntryTrace seen{entry->order.has_value() ? entry->order->id : "", entry->seq(),
                        Hash128(GetText(record, kEntry))};
  EntryTrace& trace = traces.by_operation.try_emplace(entry->operation, seen).first->second;
  trace.differs = trace.differs || trace.hash != seen.hash;
  if (table == Table::kOrders) {
    traces.seq_of_order[seen.order] = seen.seq;
  } else {
    ++trace.copies;
  }
  traces.events.insert(EventKey(entry->aggregate(), seen.seq).id);
}

// The records that should contain an entry, as they are now.
struct EntryCopies {
  std::vector<Key> keys;
  std::vector<Record> records;
};

// Makes `write` conditional on the attribute `name` being unchanged, so that a delayed copy of a
// repair cannot undo later changes.
Write RequireUnchanged(Write&& write, const Record& record, const char* name) {
  const values::Value* value = record.Find(name);
  write.conditions = {value == nullptr ? Condition{name}
                                       : Condition{name, Condition::Op::kEqual, *value}};
  return std::move(write);
}

// Returns the write that puts `entry` into `record`. Returns nothing if the record has conflicting
// content, because it is then unknown which is right.
std::optional<Write> MakeRepair(Table table, const Record& record, const LedgerEntry& entry,
                                const std::string& text, Role role) {
  if (table == Table::kOrders && GetNumber(record, "seq") < entry.seq()) {
    return RequireUnchanged(OrderWrite(entry, text, role), record, "seq");
  }
  if (record.empty()) {
    return RequireUnchanged(table == Table::kOperations ? OperationWrite(entry, text)
                            : table == Table::kLedger   ? LedgerWrite(entry, text)
                                                        : EventWrite(entry, text, role),
                            record, kId);
  }
  if (GetText(record, "id") == entry.operation &&
      GetText(record, "state") == NameOf(State::kPending)) {
    return EndWrite({.id = entry.operation,
                     .state = State::kCommitted,
                     .ended = entry.at,
                     .ended_by = "repair",
                     .entry = text});
  }
  return std::nullopt;
}

// Reports each record that lacks the entry of `operation`, and returns the writes that would repair
// it.
std::vector<Write> CompareCopies(const std::string& operation, const EntryCopies& copies, Role role,
                                 ConsistencyReport& report) {
  const auto source =
      std::find_if(copies.records.begin(), copies.records.end(), [&](const Record& record) {
        const Result<LedgerEntry> entry = ParseEntry(record);
        return entry.ok() && entry->operation == operation;
      });
  if (source == copies.records.end()) {
    report.AddProblem("missing", LedgerKey(operation),
                      "its ledger entry is stored only under other keys");
    return {};
  }
  const LedgerEntry entry = *ParseEntry(*source);
  const std::string& text = GetText(*source, kEntry);
  std::vector<Write> writes;
  for (std::size_t i = 0; i < copies.keys.size(); ++i) {
    const Key& key = copies.keys[i];
    const Record& record = copies.records[i];
    const bool superseded = key.table == Table::kOrders &&
                            (!entry.order.has_value() || GetNumber(record, "seq") > entry.seq());
    if (superseded ||
        (GetText(record, kEntry) == text && GetText(record, "state") != NameOf(State::kFailed))) {
      continue;
    }
    std::optional<Write> write = MakeRepair(key.table, record, entry, text, role);
    report.AddProblem(write.has_value() ? "missing" : "different", key,
                      "the entry of the operation " + operation);
    if (write.has_value()) {
      writes.push_back(std::move(*write));
    }
  }
  return writes;
}

Task<Status> RecheckEntry(StoreClient& store, Environment& env, const std::string& operation,
                          const EntryTrace& trace, CheckOptions options,
                          ConsistencyReport& report) {
  EntryCopies copies;
  copies.keys = {LedgerKey(operation), OperationKey(operation),
                 EventKey(trace.order.empty() ? operation : trace.order, trace.seq)};
  if (!trace.order.empty()) {
    copies.keys.push_back(OrderKey(trace.order));
  }
  // This yields to the event loop. A store that responds at once would otherwise starve callers.
  co_await env.Pause(Duration(0));
  RetryContext retry(store);
  Result<std::vector<Record>> records = co_await retry.ReadAll(Cause::kConsistency, copies.keys);
  if (!records.ok()) {
    co_return records.error();
  }
  copies.records = std::move(*records);
  const std::vector<Write> writes = CompareCopies(operation, copies, options.role, report);
  if (options.repair) {
    co_return co_await ApplyRepairs(store, writes, report);
  }
  co_return Status();
}

// Reports `event` if it is missing, although a later event of its order exists.
Task<Status> CheckEarlierEvent(StoreClient& store, const Key& event, ConsistencyReport& report) {
  RetryContext retry(store);
  const Result<Record> record = co_await retry.Read(Cause::kConsistency, event);
  if (record.ok() && record->empty()) {
    report.AddProblem("missing", event,
                      "this event is missing, although its order has a later entry");
  }
  co_return record.ok() ? Status() : record.error();
}

}  // namespace

Task<Status> CrossCheckEntries(StoreClient& store, Environment& env, CheckOptions options,
                               ConsistencyReport& report) {
  static constexpr std::array kWithEntries = {Table::kOperations, Table::kLedger, Table::kEvents,
                                              Table::kOrders};
  EntryTraces traces;
  Status status;
  for (std::size_t i = 0; i < kWithEntries.size() && status.ok(); ++i) {
    const Table table = kWithEntries[i];
    const RecordVisitor trace = [&](const Record& record) {
      TraceRecord(table, record, traces, report);
    };
    status = co_await ScanTable(store, table, trace);
  }
  // A repair handles one entry at a time, because two entries may write the same order.
  const std::size_t concurrency = options.repair ? 1 : 64;
  auto next = traces.by_operation.begin();
  while (next != traces.by_operation.end() && status.ok()) {
    std::list<Key> earlier;
    std::vector<Task<Status>> checks;
    for (; next != traces.by_operation.end() && checks.size() < concurrency; ++next) {
      const EntryTrace& trace = next->second;
      if (trace.copies > 3) {
        report.AddProblem("doubled", LedgerKey(next->first),
                          "its ledger entry is also stored under another key");
      } else if (trace.copies < 3 || trace.differs ||
                 (!trace.order.empty() && traces.seq_of_order[trace.order] < trace.seq)) {
        checks.push_back(RecheckEntry(store, env, next->first, trace, options, report));
      }
      if (trace.seq > 1 && !traces.events.contains(EventKey(trace.order, trace.seq - 1).id)) {
        checks.push_back(CheckEarlierEvent(
            store, earlier.emplace_back(EventKey(trace.order, trace.seq - 1)), report));
      }
    }
    const std::vector<Status> results = co_await All(checks);
    for (const Status& result : results) {
      status = status.ok() ? result : status;
    }
  }
  co_return status;
}

}  // namespace holdfast::orders
