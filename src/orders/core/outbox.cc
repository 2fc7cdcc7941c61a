// Reads and updates the records of events.
#include "orders/core/outbox.h"

#include <algorithm>
#include <map>
#include <utility>

#include "orders/core/destinations.h"
#include "orders/core/event.h"
#include "orders/core/json.h"
#include "orders/core/writes.h"

namespace holdfast::orders {
namespace {

// The attribute of an event that holds the time of its distribution.
constexpr const char* kDistributed = "distributed";
constexpr const char* kTraceparent = "traceparent";

Key DeliveryKey(const std::string& prefix, const EventRef& event) {
  Key key = EventKey(event.order, event.seq);
  key.id.insert(0, prefix);
  return key;
}

// Returns the state of an event whose own record is in no lane.
EventState GetFinalState(const Record& record, const Seal& seal) {
  if (!record.empty()) {
    return record.Find(kDistributed) != nullptr ? EventState::kDistributed : EventState::kSent;
  }
  // Retention removes only events that were sent or distributed.
  return seal.events_removed_before == WallTime() ? EventState::kMissing : EventState::kDistributed;
}

}  // namespace

Outbox::Outbox(std::string region, const std::string& destination, StoreClient& store)
    : region_(std::move(region)),
      prefix_(DeliveryPrefix(destination)),
      store_(store),
      unsent_(store, Table::kEvents, false, prefix_),
      refused_(store, Table::kEvents, true, prefix_) {}

Task<Result<std::vector<EventRef>>> Outbox::FindDue(EventState state, WallTime until,
                                                    std::size_t limit) {
  HF_CHECK(state == EventState::kUnsent || state == EventState::kRefused,
           "only unsent and refused events are indexed");
  OpenIndexCursor& cursor = state == EventState::kUnsent ? unsent_ : refused_;
  const Result<std::vector<std::string>> ids = co_await cursor.Next(until, limit);
  if (!ids.ok()) {
    co_return ids.error();
  }
  std::vector<EventRef> events;
  for (const std::string& id : *ids) {
    auto [order, seq] = SplitKey(id.substr(std::min(prefix_.size(), id.size())));
    events.push_back({std::move(order), std::min(seq, kSeqMax)});
  }
  co_return events;
}

Task<Result<StoredEvent>> Outbox::Load(const EventRef& event, bool is_last) {
  RetryContext retry(store_);
  // A replay can give a destination an event before an earlier one is distributed. That one's own
  // record is read first, because it could otherwise be distributed between the two reads.
  EventState without_record = EventState::kSent;
  if (!prefix_.empty() && !is_last) {
    const Result<Record> own = co_await retry.Read(Cause::kRelay, EventKey(event.order, event.seq));
    if (!own.ok()) {
      co_return own.error();
    }
    without_record = own->Find(kLane) != nullptr ? EventState::kUndistributed : EventState::kSent;
  }
  Result<Record> record = co_await retry.Read(Cause::kRelay, KeyOf(event));
  if (!record.ok()) {
    co_return record.error();
  }
  if (GetText(*record, kLane).empty()) {
    co_return StoredEvent{prefix_.empty() ? GetFinalState(*record, store_.seal()) : without_record};
  }
  co_return co_await LoadEntry(retry, event, std::move(*record));
}

// Builds the event of a record that is in a lane.
Task<Result<StoredEvent>> Outbox::LoadEntry(RetryContext& retry, const EventRef& event,
                                            Record record) {
  StoredEvent stored{
      GetText(record, kLane) == prefix_ + kReviewLane ? EventState::kRefused : EventState::kUnsent,
      std::clamp<std::int64_t>(GetNumber(record, kFailedAttempts), 0, INT32_MAX),
      GetTime(record, kDue)};
  const std::string traceparent = GetText(record, kTraceparent);
  if (record.Find(kFollows) != nullptr) {
    stored.follows = GetText(record, kFollows);
  }
  if (record.Find(kEntry) == nullptr && IsId(GetText(record, kOperation))) {
    const Key key = LedgerKey(GetText(record, kOperation));
    Result<Record> ledger = co_await retry.Read(Cause::kRelay, key);
    if (!ledger.ok()) {
      co_return ledger.error();
    }
    // DynamoDB applies the writes of a transaction one by one. If the entry is only late, the
    // retry of refused events finds it.
    if (ledger->empty()) {
      const Result<bool> removed = co_await RemoveIfUndone(retry, event, record);
      if (!removed.ok()) {
        co_return removed.error();
      }
      stored.damage = "its ledger entry " + key.id + " was not found";
      // The entry that has replaced an undone one may be distributed at any moment.
      co_return *removed ? StoredEvent{EventState::kUndistributed} : stored;
    }
    record = std::move(*ledger);
  }
  Result<LedgerEntry> entry = ParseEntry(record);
  if (!entry.ok()) {
    stored.damage = entry.error().message;
    co_return stored;
  }
  Event made = MakeEvent(std::move(*entry), region_);
  if (stored.follows.has_value()) {
    made.follows = SplitIds(*stored.follows);
  }
  stored.outgoing = {.id = made.id,
                     .text = ToJson(made),
                     .traceparent = traceparent,
                     .operation = made.payload.operation,
                     .committed = made.payload.at};
  co_return stored;
}

// A roll forward or a repair that takes an entry back removes its event, but does not know its
// delivery records. Returns whether `record`, whose ledger entry is missing, was one of those.
Task<Result<bool>> Outbox::RemoveIfUndone(RetryContext& retry, const EventRef& event,
                                          const Record& record) {
  if (prefix_.empty()) {
    co_return false;
  }
  const std::string& operation = GetText(record, kOperation);
  const Result<Record> own = co_await retry.Read(Cause::kRelay, EventKey(event.order, event.seq));
  if (!own.ok() || GetText(*own, kOperation) == operation) {
    co_return own.ok() ? Result<bool>(false) : own.error();
  }
  const Write erase{
      .key = KeyOf(event), .erase = true, .conditions = {TextIs(kOperation, operation)}};
  const Status erased = co_await SendWrite(store_, Cause::kMark, erase);
  co_return erased.ok() ? Result<bool>(true) : erased.error();
}

Key Outbox::KeyOf(const EventRef& event) const {
  return DeliveryKey(prefix_, event);
}

Write Outbox::SentWrite(const EventRef& event, const StoredEvent& stored) const {
  // The conditions keep a delayed copy from creating a record that retention has removed, and from
  // closing one that a replay has opened again.
  Write write{.key = KeyOf(event)};
  write.conditions = {TextIs(kId, write.key.id), NumberIs(kDue, ToEpochMillis(stored.due))};
  // Retention does not come back to an event that it has passed by.
  write.erase = !prefix_.empty() || stored.outgoing.committed < store_.seal().events_removed_before;
  if (!write.erase) {
    write.remove = {kLane, kDue, kAttention, kLastError, kFailedAttempts};
  }
  return write;
}

Task<bool> Outbox::MarkSent(const EventRef& event, const StoredEvent& stored) {
  return Update(SentWrite(event, stored));
}

Task<bool> Outbox::Distribute(const EventRef& event, const StoredEvent& stored,
                              const std::set<std::string>& destinations) {
  HF_CHECK(prefix_.empty() && !destinations.empty() && stored.damage.empty(),
           "a readable event is distributed to at least one destination");
  Transaction writes(1, SentWrite(event, stored));
  if (!writes.front().erase) {
    writes.front().set.Set(kDistributed, values::Number(ToEpochMillis(store_.env().NowMillis())));
  }
  for (const std::string& destination : destinations) {
    Write& write = writes.emplace_back(
        ReopenWrite(destination, event, stored.outgoing.operation, stored.due, store_.seal()));
    SetUnlessEmpty(write.set, kTraceparent, stored.outgoing.traceparent);
    if (stored.follows.has_value()) {
      write.set.Set(kFollows, values::String(*stored.follows));
    }
  }
  return Update(std::move(writes));
}

Task<bool> Outbox::RecordFailure(const EventRef& event, std::int64_t attempts,
                                 const std::string& error) {
  // The count is set instead of added to, because the store may apply a write twice.
  Write write{.key = KeyOf(event),
              .conditions = {{kDue, Condition::Op::kAtLeast, values::Number(0)}}};
  write.set.Set(kLastError, values::String(error));
  write.set.Set(kFailedAttempts, values::Number(attempts));
  return Update(std::move(write));
}

Task<bool> Outbox::MarkRefused(const EventRef& event, const std::string& why) {
  return Update(LaneWrite(KeyOf(event), prefix_ + kReviewLane, why));
}

Task<bool> Outbox::Update(StoreRequest write) {
  RetryContext retry(store_);
  const StoreResult result = co_await retry.Send(Cause::kMark, write);
  co_return result.done();
}

Write ReopenWrite(const std::string& destination, const EventRef& event,
                  const std::string& operation, WallTime due, const Seal& seal) {
  const std::string prefix = DeliveryPrefix(destination);
  Write write{.key = DeliveryKey(prefix, event),
              .replace = !destination.empty(),
              .set = {{kOperation, values::String(operation)}}};
  write.set.Set(kDue, values::Number(ToEpochMillis(due)));
  write.set.Set(kLane, values::String(prefix + seal.LaneOf(event.order)));
  if (!write.replace) {
    write.remove = {kAttention};
  }
  return write;
}

Task<Status> ReopenLastDistributed(StoreClient& store) {
  RetryContext retry(store);
  const Result<Destinations> destinations = co_await ReadDestinations(retry);
  if (!destinations.ok() || destinations->registered.empty()) {
    co_return destinations.ok() ? Status() : destinations.error();
  }
  std::multimap<WallTime, std::string> last;
  const RecordVisitor collect = [&](const Record& record, std::vector<Write>& /*writes*/) {
    if (record.Find(kDistributed) != nullptr) {
      last.emplace(GetTime(record, kDistributed), GetText(record, kId));
      last.erase(last.begin(), last.lower_bound(last.rbegin()->first - kPartialBackupWindow));
    }
  };
  const PageQuery events{.table = Table::kEvents};
  const Status scanned = co_await ScanTable(store, Cause::kConsistency, events, collect);
  if (!scanned.ok()) {
    co_return scanned;
  }
  std::vector<Write> writes;
  for (const auto& [at, id] : last) {
    Write& write = writes.emplace_back(Write{.key = {Table::kEvents, id}});
    write.conditions = {NumberIs(kDistributed, ToEpochMillis(at)), {kLane}};
    SetOpen(write.set, store.seal(), SplitKey(id).first, at);
  }
  co_return co_await SendWrites(store, Cause::kConsistency, writes);
}

Task<Result<std::int64_t>> ResendEvents(StoreClient& store, AuditLog& audit,
                                        const std::string& order, const std::string& operator_name,
                                        const std::string& why, std::string destination) {
  RetryContext retry(store);
  const Result<Record> last = co_await retry.Read(Cause::kLookup, OrderKey(order));
  const Result<Destinations> destinations = co_await ReadDestinations(retry);
  if (!last.ok() || !destinations.ok()) {
    co_return last.ok() ? destinations.error() : last.error();
  }
  // An event that was refused before its distribution holds up every destination.
  std::vector<std::string> prefixes(1);
  for (const std::string& name : destinations->registered) {
    if (destination.empty() || destination == name) {
      prefixes.push_back(DeliveryPrefix(name));
    }
  }
  std::vector<Key> keys;
  for (std::int64_t seq = 1; seq <= std::clamp<std::int64_t>(GetNumber(*last, "seq"), 1, kSeqMax);
       ++seq) {
    for (const std::string& prefix : prefixes) {
      keys.push_back(DeliveryKey(prefix, {order, seq}));
    }
  }
  Result<std::vector<Record>> records = co_await retry.ReadAll(Cause::kLookup, keys);
  if (!records.ok()) {
    co_return records.error();
  }
  std::erase_if(*records, [](const Record& record) { return record.empty(); });
  if (last->empty() && records->empty()) {
    co_return Error{ErrorCode::kNotFound, "there are no events for order " + order, "id", {}};
  }
  std::erase_if(*records, [](const Record& record) {
    return !GetText(record, kLane).ends_with(kReviewLane);
  });
  if (!records->empty()) {
    const AuditRow row{.by = "operator " + operator_name, .decision = "resend", .why = why};
    const Status audited = co_await audit.Append(order, row);
    if (!audited.ok()) {
      co_return audited.error();
    }
  }
  for (const Record& record : *records) {
    const Key key{Table::kEvents, GetText(record, kId)};
    const StoreRequest write =
        LaneWrite(key, DeliveryPrefix(DestinationOf(key.id)) + store.seal().LaneOf(order), "");
    const StoreResult result = co_await retry.Send(Cause::kMark, write);
    if (!result.done() && result.outcome != StoreOutcome::kGuardFailed) {
      co_return result.error();
    }
  }
  co_return std::ssize(*records);
}

}  // namespace holdfast::orders
