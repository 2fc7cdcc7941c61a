// Checks that each ledger entry has its operation, its event and its order, and that all copies of
// the entry are identical. A scan is not a snapshot, so an entry that the scans did not find in all
// these places is read again before it is reported.
#include <list>
#include <map>
#include <set>

#include "common/base/id.h"
#include "common/base/status_macros.h"
#include "orders/core/consistency.h"
#include "orders/core/destinations.h"
#include "orders/core/outbox.h"
#include "orders/core/seal_access.h"
#include "orders/core/writes.h"

namespace holdfast::orders {
namespace {

// What the scans have seen of one entry.
struct EntryTrace {
  Key event = {};  // Its id is empty if only the operation was seen.
  std::optional<Id128> hash = {};
  WallTime at{};
  std::array<int, kTables.size()> records = {};  // By table.
  bool has_order = false;
  bool differs = false;

  int& In(Table table) { return records[static_cast<std::size_t>(table)]; }
};

struct EntryTraces {
  std::map<std::string, EntryTrace> by_operation;
  std::map<std::string, std::int64_t> seq_of_order;
  std::map<std::string, std::string> operation_of_event;
  std::set<std::string> earlier_in_order;  // The operations on which an order's last entry builds.
  std::map<std::string, std::int64_t> deliveries;  // The number of records, by destination.
  std::optional<WallTime> newest;                  // The time of the newest entry in the ledger.
};

void CountLane(const std::string& lane, ConsistencyReport& report) {
  report.lanes = std::max<std::int64_t>(report.lanes, std::strtol(lane.c_str(), nullptr, 10) + 1);
}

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
  CountLane(GetText(record, table == Table::kLedger ? kList : kLane), report);
  report.highest_epoch = std::max(report.highest_epoch, GetNumber(record, kEpoch));
}

// Returns the operation that `record` refers to instead of holding its entry, or an empty string.
std::string GetReference(Table table, const Record& record) {
  const bool committed = GetText(record, "state") == NameOf(State::kCommitted);
  return record.Find(kEntry) != nullptr             ? ""
         : table == Table::kEvents                  ? GetText(record, kOperation)
         : table == Table::kOperations && committed ? GetText(record, "id")
                                                    : "";
}

void TraceEvent(const std::string& operation, const Key& event, EntryTraces& traces) {
  EntryTrace& trace = traces.by_operation[operation];
  trace.differs = trace.differs || (!trace.event.id.empty() && trace.event.id != event.id);
  trace.event = event;
  traces.operation_of_event[event.id] = operation;
}

void TraceRecord(Table table, const Record& record, EntryTraces& traces,
                 ConsistencyReport& report) {
  const Key key{table, GetText(record, kId)};
  // A delivery record is no copy of the entry. The relay reports one whose entry is lost.
  if (const std::string name = table == Table::kEvents ? DestinationOf(key.id) : "";
      IsDestinationName(name)) {
    ++traces.deliveries[name];
    const std::string& lane = GetText(record, kLane);
    return CountLane(lane.substr(std::min(lane.size(), DeliveryPrefix(name).size())), report);
  }
  CountRecord(table, record, report);
  if (table == Table::kOperations) {
    const Result<Operation> operation = ParseOperation(record);
    if (!operation.ok()) {
      return report.AddProblem("damaged", key, operation.error().message);
    }
    if (operation->state != State::kCommitted) {
      return;
    }
  }
  if (const std::string operation = GetReference(table, record); !operation.empty()) {
    ++traces.by_operation[operation].In(table);
    return table == Table::kEvents ? TraceEvent(operation, key, traces) : void();
  }
  const Result<LedgerEntry> entry = ParseEntry(record);
  if (!entry.ok()) {
    return report.AddProblem("damaged", key, entry.error().message);
  }
  TraceEvent(entry->operation, EventKey(entry->aggregate(), entry->seq()), traces);
  EntryTrace& trace = traces.by_operation[entry->operation];
  const Id128 hash = Hash128(GetEntryText(record));
  trace.differs = trace.differs || trace.hash.value_or(hash) != hash;
  trace.hash = hash;
  trace.at = entry->at;
  trace.has_order = entry->order.has_value();
  ++trace.In(table);
  if (table == Table::kOrders) {
    traces.seq_of_order[entry->aggregate()] = entry->seq();
    const std::vector<std::string> operations = ListOperations(record, *entry);
    traces.earlier_in_order.insert(operations.begin(), operations.end() - 1);
  } else if (table == Table::kLedger) {
    traces.newest = std::max(traces.newest.value_or(entry->at), entry->at);
  }
}

// Makes `write` conditional on the attribute `name` being unchanged, so that a delayed copy of a
// repair cannot undo later changes.
Write RequireUnchanged(Write&& write, const Record& record, const char* name) {
  const values::Value* value = record.Find(name);
  write.conditions = {value == nullptr ? Condition{name}
                                       : Condition{name, Condition::Op::kEqual, *value}};
  return std::move(write);
}

// Compares the records of one entry as they are now, and collects the writes that repair them.
class EntryComparison {
 public:
  EntryComparison(const std::string& operation, const EntryTraces& traces, const Seal& seal,
                  ConsistencyReport& report)
      : operation_(operation), traces_(traces), seal_(seal), report_(report) {}

  // Returns the writes. `records` has one record for each of `keys`.
  std::vector<Write> Run(const std::vector<Key>& keys, const std::vector<Record>& records,
                         bool drop_lost) {
    const auto source = std::find_if(records.begin(), records.end(), [&](const Record& record) {
      const Result<LedgerEntry> entry = ParseEntry(record);
      return entry.ok() && entry->operation == operation_;
    });
    if (source == records.end()) {
      return ReportLostEntry(keys, records, drop_lost);
    }
    const LedgerEntry entry = *ParseEntry(*source);
    const std::string text = GetEntryText(*source);
    std::vector<Write> writes;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (Agrees(keys[i].table, records[i], entry, text)) {
        continue;
      }
      std::optional<Write> write = MakeRepair(keys[i], records[i], entry, text);
      report_.AddProblem(write.has_value() ? "missing" : "different", keys[i],
                         "the entry of the operation " + operation_);
      if (write.has_value()) {
        writes.push_back(std::move(*write));
      }
    }
    return writes;
  }

 private:
  std::vector<Write> ReportLostEntry(const std::vector<Key>& keys,
                                     const std::vector<Record>& records, bool drop_lost) {
    std::vector<Write> writes;
    WallTime committed{};
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (GetReference(keys[i].table, records[i]) == operation_) {
        // The operation comes first. The time of an event may be that of a replay.
        committed = writes.empty()
                        ? GetTime(records[i], keys[i].table == Table::kEvents ? kDue : "ended")
                        : committed;
        writes.push_back(RequireUnchanged({.key = keys[i], .erase = true}, records[i],
                                          keys[i].table == Table::kEvents ? kOperation : "id"));
      }
    }
    // A mirror may have undone the entry since the scans.
    if (!writes.empty() || seal_.role == Role::kHome || report_.highest_epoch == 0) {
      report_.AddProblem("missing", LedgerKey(operation_),
                         writes.empty() ? "its ledger entry is stored only under other keys"
                                        : "its operation or its event exists, but no record holds "
                                          "its entry");
    }
    // A backup may hold a part of the transactions that ran while it was taken. They belong to the
    // history that the restore has lost. Any other loss is for an operator to accept.
    const bool torn = traces_.newest.has_value() &&
                      std::chrono::abs(committed - *traces_.newest) <= kPartialBackupWindow &&
                      !traces_.earlier_in_order.contains(operation_);
    // A ledger record that is merely damaged may still be restored by hand.
    return (drop_lost || torn) && records.front().empty() ? writes : std::vector<Write>();
  }

  bool Agrees(Table table, const Record& record, const LedgerEntry& entry,
              const std::string& text) const {
    if (table == Table::kOrders &&
        (!entry.order.has_value() || GetNumber(record, "seq") > entry.seq())) {
      return true;
    }
    if (table == Table::kEvents && record.empty()) {
      return entry.at < seal_.events_removed_before;
    }
    return GetReference(table, record) == operation_ ||
           (GetEntryText(record) == text && GetText(record, "state") != NameOf(State::kFailed));
  }

  // Returns the write that puts `entry` into `record`. Returns nothing if the record has
  // conflicting content, because it is then unknown which is right.
  std::optional<Write> MakeRepair(const Key& key, const Record& record, const LedgerEntry& entry,
                                  const std::string& text) const {
    const EntryWrites writes(entry, text, seal_, seal_.role.value_or(Role::kHome));
    if (key.table == Table::kOrders && GetNumber(record, "seq") < entry.seq()) {
      return RequireUnchanged(writes.Order(ListEarlierOperations(entry)), record, "seq");
    }
    if (record.empty()) {
      return RequireUnchanged(key.table == Table::kOperations ? writes.Operation()
                              : key.table == Table::kLedger   ? writes.Ledger()
                                                              : writes.Event(),
                              record, kId);
    }
    if (GetText(record, "id") == operation_ &&
        GetText(record, "state") == NameOf(State::kPending)) {
      return EndWrite({.id = operation_,
                       .state = State::kCommitted,
                       .ended = entry.at,
                       .ended_by = "repair",
                       .entry = text});
    }
    return std::nullopt;
  }

  std::vector<std::string> ListEarlierOperations(const LedgerEntry& entry) const {
    std::vector<std::string> operations;
    for (std::int64_t seq = 1; seq < std::min(entry.seq(), kSeqMax); ++seq) {
      const auto found = traces_.operation_of_event.find(EventKey(entry.aggregate(), seq).id);
      // The id of a lost entry is unknown, but it must keep its place.
      operations.push_back(found == traces_.operation_of_event.end()
                               ? std::string(operation_.size(), '0')
                               : found->second);
    }
    return operations;
  }

  const std::string& operation_;
  const EntryTraces& traces_;
  const Seal& seal_;
  ConsistencyReport& report_;
};

Task<Status> RecheckEntry(StoreClient& store, const std::string& operation,
                          const EntryTraces& traces, CheckOptions options,
                          ConsistencyReport& report) {
  // This yields to the event loop. A store that responds at once would otherwise starve callers.
  co_await store.env().Pause(Duration(0));
  RetryContext retry(store);
  std::vector<Key> keys(1, LedgerKey(operation));
  keys.push_back(OperationKey(operation));
  const Result<Record> ledger = co_await retry.Read(Cause::kConsistency, keys.front());
  if (!ledger.ok()) {
    co_return ledger.error();
  }
  const Result<LedgerEntry> entry = ParseEntry(*ledger);
  const Key event = entry.ok() && entry->operation == operation
                        ? EventKey(entry->aggregate(), entry->seq())
                        : traces.by_operation.at(operation).event;
  if (!event.id.empty()) {
    keys.push_back(event);
    keys.push_back(OrderKey(SplitKey(event.id).first));
  }
  const Result<std::vector<Record>> records = co_await retry.ReadAll(Cause::kConsistency, keys);
  if (!records.ok()) {
    co_return records.error();
  }
  const std::vector<Write> writes = EntryComparison(operation, traces, store.seal(), report)
                                        .Run(keys, *records, options.drop_lost);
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

// Counts the delivery records of the registered destinations as unsent. A repair first registers
// each destination that has some, because the audit table may be lost or older than the events.
Task<Status> CountDeliveries(StoreClient& store, const EntryTraces& traces, bool repair,
                             ConsistencyReport& report) {
  const DestinationsChange add = [&](Destinations& destinations) {
    for (auto next = traces.deliveries.begin(); repair && next != traces.deliveries.end(); ++next) {
      destinations.registered.insert(next->first);
    }
  };
  const Result<Destinations> destinations = co_await ChangeDestinations(store, add);
  if (!destinations.ok()) {
    co_return destinations.error();
  }
  for (const auto& [name, count] : traces.deliveries) {
    report.unsent += destinations->registered.contains(name) ? count : 0;
  }
  co_return Status();
}

bool IsComplete(EntryTrace& trace, EntryTraces& traces, const Seal& seal) {
  const auto [aggregate, seq] = SplitKey(trace.event.id);
  return !trace.differs && trace.In(Table::kLedger) == 1 && trace.In(Table::kOperations) == 1 &&
         (trace.In(Table::kEvents) == 1 || trace.at < seal.events_removed_before) &&
         (!trace.has_order || traces.seq_of_order[aggregate] >= seq);
}

}  // namespace

Task<Status> CrossCheckEntries(StoreClient& store, CheckOptions options,
                               ConsistencyReport& report) {
  static constexpr std::array kWithEntries = {Table::kOperations, Table::kLedger, Table::kEvents,
                                              Table::kOrders};
  EntryTraces traces;
  Status status;
  for (std::size_t i = 0; i < kWithEntries.size(); ++i) {
    const PageQuery query{.table = kWithEntries[i]};
    const RecordVisitor trace = [&](const Record& record, std::vector<Write>& /*writes*/) {
      TraceRecord(query.table, record, traces, report);
    };
    status = co_await ScanTable(store, Cause::kConsistency, query, trace);
    HF_CO_RETURN_IF_ERROR(status);
  }
  if (!options.repair && store.seal().events_removed_before > WallTime()) {
    status = co_await RefreshSeal(store);  // Retention may have gone on during the scans.
    HF_CO_RETURN_IF_ERROR(status);
  }
  if (!traces.deliveries.empty()) {
    status = co_await CountDeliveries(store, traces, options.repair, report);
    HF_CO_RETURN_IF_ERROR(status);
  }
  // A repair handles one entry at a time, because two entries may write the same order.
  const std::size_t concurrency = options.repair ? 1 : 64;
  auto next = traces.by_operation.begin();
  while (next != traces.by_operation.end()) {
    std::list<Key> earlier;
    std::vector<Task<Status>> checks;
    for (; next != traces.by_operation.end() && checks.size() < concurrency; ++next) {
      EntryTrace& trace = next->second;
      if (*std::max_element(trace.records.begin(), trace.records.end()) > 1) {
        report.AddProblem("doubled", LedgerKey(next->first),
                          "its ledger entry is also stored under another key");
      } else if (!IsComplete(trace, traces, store.seal())) {
        checks.push_back(RecheckEntry(store, next->first, traces, options, report));
      }
      const std::pair<std::string, std::int64_t> event = SplitKey(trace.event.id);
      const Key before = EventKey(event.first, event.second - 1);
      if (event.second > 1 && !traces.operation_of_event.contains(before.id)) {
        checks.push_back(CheckEarlierEvent(store, earlier.emplace_back(before), report));
      }
    }
    const std::vector<Status> results = co_await All(checks);
    for (const Status& result : results) {
      HF_CO_RETURN_IF_ERROR(result);
    }
  }
  co_return Status();
}

}  // namespace holdfast::orders
