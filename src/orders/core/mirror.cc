// Validates events from the home region and applies them to a mirror's store.
#include "orders/core/mirror.h"

#include <algorithm>
#include <set>

#include "common/base/planted.h"
#include "orders/core/json.h"
#include "orders/core/stock.h"

namespace holdfast::orders {
namespace {

bool IsName(const std::string& text) {
  return !text.empty() && text.size() <= kNameBytesMax;
}

bool IsInRange(std::int64_t number, std::int64_t min, std::int64_t max) {
  return number >= min && number <= max;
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
  return !changes.empty() && changes.size() <= kChangesMax;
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

// The guard requires that the event is not stored yet, which rejects duplicates. The order's write
// requires the previous sequence number, which rejects events that come too early.
Transaction MakeApplyTransaction(const LedgerEntry& entry, const std::string& text,
                                 std::int64_t shards) {
  Transaction writes = {EventWrite(entry, text, Role::kMirror)};
  if (!Planted(Bug::kMirrorAppliesTwice)) {
    writes.front().conditions = {{kId}};
  }
  if (entry.order.has_value()) {
    writes.push_back(OrderWrite(entry, text, Role::kMirror));
  }
  AddStockWrites(entry, shards, Role::kMirror, writes);
  writes.push_back(LedgerWrite(entry, text));
  writes.push_back(OperationWrite(entry, text));
  return writes;
}

Result<ApplyResult> InterpretResult(const StoreResult& result, const std::string& text) {
  if (result.done()) {
    return result.response.status == StoreStatus::kReplayed ? ApplyResult::kDuplicate
                                                            : ApplyResult::kApplied;
  }
  if (result.outcome == StoreOutcome::kDataFailed) {
    return ApplyResult::kTooEarly;
  }
  if (result.outcome != StoreOutcome::kGuardFailed) {
    return result.error();
  }
  const std::vector<Record>& existing = result.response.records;
  if (!existing.empty() && GetText(existing.front(), kEntry) != text) {
    return Error{ErrorCode::kAlreadyExists,
                 "a different event was already applied with this sequence number; check whether "
                 "the home region was restored from a backup",
                 "id",
                 {}};
  }
  return ApplyResult::kDuplicate;
}

}  // namespace

Status ValidateEntry(const LedgerEntry& entry) {
  const auto wrong = [](const std::string& field, const std::string& limit) {
    return InvalidArgument("payload." + field, limit, field + " must be " + limit);
  };
  if (!IsId(entry.operation) || !IsId(entry.aggregate())) {
    return wrong("operation", "48 hexadecimal digits, as the id of its order");
  }
  if (entry.order.has_value()
          ? !IsInRange(entry.seq(), 1, kSeqMax) || !IsName(entry.order->customer)
          : !entry.postings.empty()) {
    return wrong("order", "present if there are postings, with a customer and a seq from 1 to 3");
  }
  if (entry.item.has_value() &&
      (!IsName(entry.item->name) || !IsInRange(entry.item->shards, 1, kShardsMax))) {
    return wrong("item", "a name with 1 to 64 shards");
  }
  if (!AreValid(entry.changes)) {
    return wrong("changes", "1 to 96 balanced changes, each for a different shard");
  }
  return AreValid(entry.postings) ? Status() : wrong("postings", "amounts that sum to zero");
}

Task<Result<ApplyResult>> Mirror::Apply(const Event& event) {
  const LedgerEntry& entry = event.payload;
  if (event.schema_version != Event::kVersion) {
    co_return InvalidArgument("schema_version", "1",
                              "this event was written by a newer release: upgrade this mirror");
  }
  if (const Status valid = ValidateEntry(entry); !valid.ok()) {
    co_return valid.error();
  }
  if (event.aggregateid != entry.aggregate() || event.seq != entry.seq() ||
      event.type != entry.kind || event.id != EventKey(event.aggregateid, event.seq).id) {
    co_return InvalidArgument("id", "those of the payload",
                              "id, aggregateid, seq or type does not match the payload");
  }
  RetryContext retry(store_);
  retry.SetLogContext(entry.operation, "");
  Result<Item> item = Item();
  // Receipts may arrive out of order, and the highest number of shards must win.
  if (entry.item.has_value()) {
    item = co_await stock_.ReadItem(retry, Cause::kMirror, entry.item->name);
    if (!item.ok()) {
      co_return item.error();
    }
  }
  const std::string text = ToJson(entry);
  const StoreRequest transaction = MakeApplyTransaction(entry, text, item->shards);
  const StoreResult result = co_await retry.Send(Cause::kMirror, transaction);
  Result<ApplyResult> applied = InterpretResult(result, text);
  if (applied.ok()) {
    ++metrics_.events[NameOf(*applied)];
  }
  co_return applied;
}

}  // namespace holdfast::orders
