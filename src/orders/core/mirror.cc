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

bool Within(std::int64_t number, std::int64_t least, std::int64_t most) {
  return number >= least && number <= most;
}

bool AreSound(const std::vector<Change>& changes) {
  std::set<std::pair<std::string_view, std::int64_t>> shards;
  for (const Change& change : changes) {
    for (const auto& [name, member] : Counts::Members()) {
      if (!Within(change.by.*member, -kQuantityMax, kQuantityMax)) {
        return false;
      }
    }
    if (!IsName(change.item) || !Within(change.shard, 0, kShardsMax - 1) ||
        change.by.imbalance() != 0 || !shards.emplace(change.item, change.shard).second) {
      return false;
    }
  }
  return !changes.empty() && changes.size() <= kChangesMax;
}

bool AreSound(const std::vector<Posting>& postings) {
  std::int64_t sum = 0;
  for (const Posting& posting : postings) {
    if (!Within(posting.amount, -kAmountMax, kAmountMax) || !Within(sum, -kAmountMax, kAmountMax)) {
      return false;
    }
    sum += posting.amount;
  }
  return sum == 0;
}

// The event itself is the record of the last one applied; its order holds the number, too.
Transaction ApplicationOf(const Entry& entry, const std::string& text, std::int64_t shards) {
  Transaction writes = {EventWrite(entry, text, Role::kMirror)};
  if (!Planted(Bug::kMirrorAppliesTwice)) {
    writes.front().needs = {{kId}};
  }
  if (entry.order.has_value()) {
    writes.push_back(OrderWrite(entry, text, Role::kMirror));
  }
  AddStockWrites(entry, shards, Role::kMirror, writes);
  writes.push_back(LedgerWrite(entry, text));
  writes.push_back(OperationWrite(entry, text));
  return writes;
}

Result<Applied> AppliedBy(const Heard& heard, const std::string& text) {
  if (heard.done()) {
    return heard.answer.verdict == Verdict::kReplayed ? Applied::kBefore : Applied::kNow;
  }
  if (heard.conclusion == Conclusion::kDataFailed) {
    return Applied::kTooEarly;
  }
  if (heard.conclusion != Conclusion::kGuardFailed) {
    return heard.error();
  }
  const std::vector<Record>& there = heard.answer.records;
  if (!there.empty() && TextOf(there.front(), kEntry) != text) {
    return Error{
        ErrorCode::kAlreadyExists,
        "another event was applied under this number; was the home restored from a backup?",
        "id",
        {}};
  }
  return Applied::kBefore;
}

}  // namespace

Status CheckEntry(const Entry& entry) {
  const auto wrong = [](const std::string& field, const std::string& limit) {
    return InvalidArgument("payload." + field, limit, field + " must be " + limit);
  };
  if (!IsId(entry.operation) || !IsId(entry.aggregate())) {
    return wrong("operation", "48 hexadecimal digits, as the id of its order");
  }
  if (entry.order.has_value() ? !Within(entry.seq(), 1, kSeqMax) || !IsName(entry.order->customer)
                              : !entry.postings.empty()) {
    return wrong("order", "there for postings, with a customer and a seq from 1 to 3");
  }
  if (entry.item.has_value() &&
      (!IsName(entry.item->name) || !Within(entry.item->shards, 1, kShardsMax))) {
    return wrong("item", "a name with 1 to 64 shards");
  }
  if (!AreSound(entry.changes)) {
    return wrong("changes", "1 to 96 of different shards, each of them balanced");
  }
  return AreSound(entry.postings) ? Status() : wrong("postings", "amounts that sum to zero");
}

Task<Result<Applied>> ApplyEvent(Shop& shop, const Event& event) {
  const Entry& entry = event.payload;
  if (event.schema_version != Event::kVersion) {
    co_return InvalidArgument("schema_version", "1", "this event is of a newer release");
  }
  if (const Status sound = CheckEntry(entry); !sound.ok()) {
    co_return sound.error();
  }
  if (event.aggregateid != entry.aggregate() || event.seq != entry.seq() ||
      event.type != entry.kind || event.id != EventKey(event.aggregateid, event.seq).id) {
    co_return InvalidArgument("id", "those of the payload",
                              "id, aggregateid, seq or type do not fit the payload");
  }
  Errand errand(shop);
  errand.IsAbout(entry.operation, "");
  Result<Item> item = Item();
  if (entry.item.has_value()) {  // receipts overtake each other, and the most shards count
    item = co_await ReadItem(errand, Cause::kMirror, entry.item->name);
    if (!item.ok()) {
      co_return item.error();
    }
  }
  const std::string text = ToJson(entry);
  const Question transaction = ApplicationOf(entry, text, item->shards);
  const Heard heard = co_await errand.Send(Cause::kMirror, transaction);
  Result<Applied> applied = AppliedBy(heard, text);
  if (applied.ok()) {
    ++shop.meter.events[NameOf(*applied)];
  }
  co_return applied;
}

}  // namespace holdfast::orders
