// Validates events from the home region and applies them to a mirror's store.
#include "orders/core/mirror.h"

#include <algorithm>
#include <set>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "orders/core/json.h"
#include "orders/core/order_rules.h"
#include "orders/core/writes.h"

namespace holdfast::orders {
namespace {

bool IsName(const std::string& text) {
  return !text.empty() && text.size() <= kNameBytesMax;
}

bool AreValid(const std::vector<StockChange>& changes) {
  std::set<std::pair<std::string_view, std::int64_t>> shards;
  for (const StockChange& change : changes) {
    for (const auto& [name, member] : Counts::Members()) {
      if (!IsInRange(change.by.*member, -kQuantityMax, kQuantityMax)) {
        return false;
      }
    }
    if (!IsName(change.item) || !IsInRange(change.shard, 0, kShardsMax - 1) ||
        change.by.imbalance() != 0 || !shards.emplace(change.item, change.shard).second) {
      return false;
    }
  }
  return changes.size() <= kChangesMax;
}

bool AreValid(const std::vector<Posting>& postings) {
  std::int64_t sum = 0;
  for (const Posting& posting : postings) {
    if (!IsInRange(posting.amount, -kAmountMax, kAmountMax) ||
        !IsInRange(sum, -kAmountMax, kAmountMax)) {
      return false;
    }
    sum += posting.amount;
  }
  return sum == 0;
}

Status ValidateEvent(const Event& event, WallTime now) {
  if (!IsInRange(event.schema_version, 1, Event::kVersionMax)) {
    return InvalidArgument("schema_version", "1 .. 3",
                           "this event was written by a newer release: upgrade this mirror");
  }
  if (Status valid = ValidateEntry(event.payload); !valid.ok()) {
    return valid;
  }
  // Epochs only grow, so a wrong one would supersede all real events for ever.
  if (event.payload.epoch > ToEpochMillis(now + std::chrono::days(1))) {
    return InvalidArgument("epoch", "a time in milliseconds that has passed",
                           "the epoch is more than a day ahead of this service's clock");
  }
  const Event implied = MakeEvent(event.payload, event.region);
  if (event.aggregateid != implied.aggregateid || event.seq != implied.seq ||
      event.epoch != implied.epoch || event.type != implied.type || event.id != implied.id) {
    return InvalidArgument("id", "those of the payload",
                           "id, aggregateid, seq, epoch or type does not match the payload");
  }
  return {};
}

// Returns the key of the record that holds the last entry of the aggregate.
Key HeadKey(const LedgerEntry& entry) {
  return entry.order.has_value() ? OrderKey(entry.aggregate()) : LedgerKey(entry.operation);
}

enum class MirrorStep {
  kAppend,    // The entry follows the last one.
  kUndoLast,  // The last entry belongs to a history that a restore has lost.
  kWait,      // An entry between them is missing.
  kClassify,  // The store is already further, with or without this entry.
};

// `last` is null if the store has no entry of the aggregate.
MirrorStep ChooseMirrorStep(const LedgerEntry* last, const LedgerEntry& entry) {
  if (last == nullptr) {
    return entry.seq() == 1 ? MirrorStep::kAppend : MirrorStep::kWait;
  }
  if (std::pair(last->epoch, last->seq()) >= std::pair(entry.epoch, entry.seq())) {
    const bool again = Planted(Bug::kMirrorAppliesTwice) && !entry.order.has_value();
    return again ? MirrorStep::kAppend : MirrorStep::kClassify;
  }
  if (last->seq() >= entry.seq() || last->epoch > entry.previous_epoch) {
    return MirrorStep::kUndoLast;
  }
  return last->seq() == entry.seq() - 1 && last->epoch == entry.previous_epoch ? MirrorStep::kAppend
                                                                               : MirrorStep::kWait;
}

// Returns a condition that always holds, and gives its transaction a request token of its own.
// Otherwise DynamoDB would skip an entry that is applied again within ten minutes of being undone.
Condition MakeUnique(Environment& env) {
  return {"nonce", Condition::Op::kZero,
          values::Number(static_cast<std::int64_t>(env.Random() >> 12U))};
}

// What the store has under the idempotency key of an operation.
struct KeyHolder {
  Record operation = {};
  Record rival = {};  // The holder's ledger record. It is empty if that is the same operation.

  const std::string& id() const { return GetText(operation, "id"); }
};

Task<Result<KeyHolder>> ReadKeyHolder(RetryContext& retry, const std::string& operation) {
  Result<Record> record = co_await retry.Read(Cause::kMirror, OperationKey(operation));
  if (!record.ok()) {
    co_return record.error();
  }
  KeyHolder holder{std::move(*record)};
  if (!holder.id().empty() && holder.id() != operation) {
    record = co_await retry.Read(Cause::kMirror, LedgerKey(holder.id()));
    if (!record.ok()) {
      co_return record.error();
    }
    holder.rival = std::move(*record);
  }
  co_return holder;
}

// Returns whether a caller has repeated the request after a restore had lost `entry`, and was
// refused. That response is final. An operator who fails an operation only guesses, so the event
// overrules that.
bool WasRefusedSince(const KeyHolder& holder, const LedgerEntry& entry, const Seal& seal) {
  if (seal.role != Role::kHome || entry.epoch >= seal.epoch ||
      GetTime(holder.operation, "ended") <= entry.at) {
    return false;
  }
  const Result<Failure> failure = FromJson<Failure>(GetText(holder.operation, "failure"));
  return failure.ok() && failure->reason != "GIVEN_UP";
}

bool IsConditionFailure(const StoreResult& result) {
  return result.outcome == StoreOutcome::kGuardFailed ||
         result.outcome == StoreOutcome::kDataFailed;
}

}  // namespace

Status ValidateEntry(const LedgerEntry& entry) {
  const auto wrong = [](const std::string& field, const std::string& limit) {
    return InvalidArgument("payload." + field, limit, field + " must be " + limit);
  };
  if (!IsId(entry.operation) || !IsId(entry.aggregate())) {
    return wrong("operation", "48 hexadecimal digits, as the id of its order");
  }
  if (entry.order.has_value() ? !IsWellFormed(*entry.order) : !entry.postings.empty()) {
    return wrong("order", "present if there are postings, and within the limits of an order");
  }
  if (!IsInRange(entry.epoch, 0, kAmountMax) || !IsInRange(entry.previous_epoch, 0, entry.epoch)) {
    return wrong("epoch", "at least previous_epoch, which must not be negative");
  }
  if (entry.item.has_value() &&
      (!IsName(entry.item->name) || !IsInRange(entry.item->shards, 1, kShardsMax) ||
       !IsInRange(entry.item->revision, 0, kAmountMax))) {
    return wrong("item", "a name with 1 to 64 shards");
  }
  // Only a later entry of an order, such as an extension, can leave the stock as it is.
  if (!AreValid(entry.changes) || (entry.changes.empty() && entry.seq() == 1)) {
    return wrong("changes", "1 to 96 balanced changes, each for a different shard");
  }
  return AreValid(entry.postings) ? Status() : wrong("postings", "amounts that sum to zero");
}

Task<Result<ApplyResult>> Mirror::Apply(const Event& event) {
  if (const Status valid = ValidateEvent(event, store_.env().NowMillis()); !valid.ok()) {
    co_return valid.error();
  }
  RetryContext retry(store_);
  retry.SetLogContext(event.payload.operation, "");
  // Each round but the last undoes an entry, or has lost a race against another copy of an event.
  for (std::int64_t round = 0; round < kSeqMax + 8 && !retry.timed_out(); ++round) {
    const Progress progress = co_await Advance(retry, event.payload);
    if (!progress.ok()) {
      co_return progress.error();
    }
    if (progress->has_value()) {
      ++metrics_.events[NameOf(**progress)];
      if (**progress == ApplyResult::kSuperseded) {
        log::Warning("skipped an event that a later epoch has replaced event={} type={}", event.id,
                     NameOf(event.type));
      }
      co_return **progress;
    }
  }
  co_return UnavailableError("the records of event " + event.id + " keep changing");
}

Task<Mirror::Progress> Mirror::Advance(RetryContext& retry, const LedgerEntry& entry) {
  const Result<Record> head = co_await retry.Read(Cause::kMirror, HeadKey(entry));
  if (!head.ok()) {
    co_return head.error();
  }
  const Result<LedgerEntry> last = ParseEntry(*head);
  if (!last.ok() && !head->empty()) {
    co_return last.error();
  }
  const std::vector<std::string> operations =
      last.ok() ? ListOperations(*head, *last) : std::vector<std::string>();
  const MirrorStep step = ChooseMirrorStep(last.ok() ? &*last : nullptr, entry);
  if (step == MirrorStep::kAppend) {
    co_return co_await ClaimKey(retry, entry, operations);
  }
  if (step == MirrorStep::kUndoLast) {
    co_return co_await Undo(retry, *last, operations);
  }
  if (step == MirrorStep::kClassify) {
    co_return co_await Classify(retry, entry, *head);
  }
  // The order's first entry never comes if a repeated request has replaced it.
  const Result<KeyHolder> holder = co_await ReadKeyHolder(retry, entry.aggregate());
  if (!holder.ok()) {
    co_return holder.error();
  }
  const bool replaced = head->empty() && (GetNumber(holder->rival, kEpoch) > entry.epoch ||
                                          WasRefusedSince(*holder, entry, store_.seal()));
  co_return std::optional(replaced ? ApplyResult::kSuperseded : ApplyResult::kTooEarly);
}

// Finds out why the store does not need `entry`. `head` holds the last entry of its aggregate.
Task<Mirror::Progress> Mirror::Classify(RetryContext& retry, const LedgerEntry& entry,
                                        const Record& head) {
  const std::string text = ToJson(entry);
  if (GetEntryText(head) == text) {
    co_return std::optional(ApplyResult::kDuplicate);
  }
  const Result<Record> stored = co_await retry.Read(Cause::kMirror, LedgerKey(entry.operation));
  if (!stored.ok()) {
    co_return stored.error();
  }
  if (GetEntryText(*stored) == text) {
    co_return std::optional(ApplyResult::kDuplicate);
  }
  const Result<Record> head_now = co_await retry.Read(Cause::kMirror, HeadKey(entry));
  if (!head_now.ok() || GetEntryText(*head_now) != GetEntryText(head)) {
    co_return head_now.ok() ? Progress(std::nullopt) : head_now.error();
  }
  if (GetNumber(head, kEpoch) > entry.epoch) {
    co_return std::optional(ApplyResult::kSuperseded);
  }
  co_return Error{ErrorCode::kAlreadyExists,
                  "a different event was already applied with this sequence number; check whether "
                  "the home region was restored from a backup without `holdfast-orders recover`",
                  "id",
                  {}};
}

// A caller may repeat its request after a restore that has lost the first commit. The key then has
// an entry in two epochs, possibly of two orders, and only the later one may stay.
Task<Mirror::Progress> Mirror::ClaimKey(RetryContext& retry, const LedgerEntry& entry,
                                        const std::vector<std::string>& operations) {
  const Result<KeyHolder> found = co_await ReadKeyHolder(retry, entry.operation);
  if (!found.ok()) {
    co_return found.error();
  }
  if (WasRefusedSince(*found, entry, store_.seal())) {
    co_return std::optional(ApplyResult::kSuperseded);
  }
  const std::string& holder = found->id();
  if (found->operation.Find("failure") != nullptr) {
    log::Warning("an event shows that a failed operation had committed operation={}", holder);
  }
  const Result<LedgerEntry> rival = ParseEntry(found->rival);
  if (!rival.ok() || rival->epoch == entry.epoch) {
    co_return co_await Append(retry, entry, operations, holder);
  }
  if (rival->epoch > entry.epoch) {
    co_return std::optional(ApplyResult::kSuperseded);
  }
  const Result<Record> record = co_await retry.Read(Cause::kMirror, HeadKey(*rival));
  if (!record.ok()) {
    co_return record.error();
  }
  // The last entry is undone only if it still builds on the rival.
  const Result<LedgerEntry> last = ParseEntry(*record);
  std::vector<std::string> history =
      last.ok() ? ListOperations(*record, *last) : std::vector<std::string>();
  if (std::find(history.begin(), history.end(), holder) == history.end()) {
    co_return Progress(std::nullopt);
  }
  if (last->epoch >= entry.epoch) {
    // A later restore has brought the rival back.
    co_return std::optional(ApplyResult::kSuperseded);
  }
  co_return co_await Undo(retry, *last, std::move(history));
}

// The guard requires that the entry is not in the ledger yet, and the order's write requires the
// previous entry. `operations` are those of the order's earlier entries, and `holder` is the
// operation that has the entry's key now, if any.
Task<Mirror::Progress> Mirror::Append(RetryContext& retry, const LedgerEntry& entry,
                                      const std::vector<std::string>& operations,
                                      const std::string& holder) {
  // Receipts may arrive out of order, and the latest definition of the item must win.
  PlanBasis basis;
  if (entry.item.has_value()) {
    const Result<Item> item = co_await stock_.ReadItem(retry, Cause::kMirror, entry.item->name);
    if (!item.ok()) {
      co_return item.error();
    }
    basis.item = *item;
  }
  const std::string text = ToJson(entry);
  const EntryWrites records(entry, text, store_.seal(), Role::kMirror);
  Transaction writes(1, records.Ledger());
  if (!Planted(Bug::kMirrorAppliesTwice)) {
    writes.front().conditions.push_back({kId});
  }
  writes.front().conditions.push_back(MakeUnique(store_.env()));
  if (entry.order.has_value()) {
    writes.push_back(records.Order(operations));
  }
  records.AddStock(basis, writes);
  writes.push_back(records.Event());
  writes.push_back(records.Operation());
  writes.back().conditions.push_back(holder.empty() ? Condition{"id"} : TextIs("id", holder));
  const std::vector<Write> movements = AddMovements(entry, writes);
  const StoreRequest transaction = std::move(writes);
  const StoreResult result = co_await retry.SendAfter(Cause::kMirror, movements, transaction);
  if (!result.done()) {
    co_return IsConditionFailure(result) ? Progress(std::nullopt) : result.error();
  }
  co_return std::optional(ApplyResult::kApplied);
}

// Removes the last entry of an aggregate with all of its effects. `operations` end with its own.
Task<Mirror::Progress> Mirror::Undo(RetryContext& retry, const LedgerEntry& last,
                                    std::vector<std::string> operations) {
  operations.pop_back();
  std::vector<Key> keys(1, OperationKey(last.operation));
  if (!operations.empty()) {
    keys.push_back(LedgerKey(operations.back()));
    operations.pop_back();
  }
  const Result<std::vector<Record>> records = co_await retry.ReadAll(Cause::kMirror, keys);
  if (!records.ok()) {
    co_return records.error();
  }
  Transaction writes(1, Write{.key = HeadKey(last), .erase = true});
  if (last.seq() > 1) {
    const Result<LedgerEntry> previous = ParseOrderEntry(records->back());
    if (!previous.ok() || previous->seq() != last.seq() - 1) {
      co_return UnavailableError("the entry before that of " + last.operation + " was not found");
    }
    const std::string text = GetEntryText(records->back());
    writes.front() = EntryWrites(*previous, text, store_.seal(), Role::kMirror).Order(operations);
  }
  writes.front().conditions.assign(1, NumberIs(kEpoch, last.epoch));
  writes.front().conditions.push_back(last.order.has_value() ? NumberIs("seq", last.seq())
                                                             : TextIs(kId, last.operation));
  writes.front().conditions.push_back(MakeUnique(store_.env()));
  if (last.order.has_value()) {
    writes.push_back({.key = LedgerKey(last.operation), .erase = true});
  }
  writes.push_back({.key = EventKey(last.aggregate(), last.seq()), .erase = true});
  if (GetText(records->front(), "id") == last.operation) {
    writes.push_back({.key = keys.front(), .erase = true});
    writes.back().conditions.push_back(TextIs("id", last.operation));
  }
  AddStockReversal(last, writes);
  const StoreRequest transaction = std::move(writes);
  const StoreResult result = co_await retry.Send(Cause::kMirror, transaction);
  if (result.done()) {
    ++metrics_.events["undone"];
    log::Warning("undid an entry that a restore of the home has lost entry={}", ToJson(last));
  }
  co_return result.done() || IsConditionFailure(result) ? Progress(std::nullopt) : result.error();
}

}  // namespace holdfast::orders
