// Recovery after a restore or a promotion, and the other changes of the seal.
#include "orders/core/recovery.h"

#include <algorithm>
#include <map>
#include <set>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "orders/core/ledger_list.h"
#include "orders/core/outbox.h"
#include "orders/core/seal_access.h"
#include "orders/core/writes.h"

namespace holdfast::orders {
namespace {

// A reservation that came from an event is not in the index of unfinished work, so it would never
// expire.
Task<Status> ReopenReservations(StoreClient& store) {
  const RecordVisitor reopen = [&](const Record& record, std::vector<Write>& writes) {
    if (GetText(record, "state") != NameOf(OrderState::kHeld) || record.Find(kLane) != nullptr) {
      return;
    }
    if (const Result<Order> order = ParseOrder(record); order.ok()) {
      Write& write = writes.emplace_back(Write{.key = OrderKey(order->id)});
      write.conditions = {NumberIs("seq", order->seq), {kLane}};
      SetOpen(write.set, store.seal(), order->id, order->expires);
    }
  };
  const PageQuery orders{.table = Table::kOrders};
  co_return co_await ScanTable(store, Cause::kConsistency, orders, reopen);
}

// What the stock records of one item contain.
struct ItemUsage {
  Item item;
  std::int64_t shards = 0;
  bool has_units = false;
};

// The definition of an item may be older or newer than the entries that use it: the one that added
// shards may be lost, and a removal may come from a history that did not have the item's units.
// Those units could then be neither sold nor counted.
Task<Status> ReconcileItemDefinitions(StoreClient& store) {
  std::map<std::string, ItemUsage> by_item;
  const RecordVisitor count = [&](const Record& record, std::vector<Write>& /*writes*/) {
    const auto [name, shard] = SplitKey(GetText(record, kId));
    ItemUsage& usage = by_item[name];
    usage.item = shard == 0 ? ParseItem(name, record) : usage.item;
    usage.shards = std::max(usage.shards, std::min(shard + 1, kShardsMax));
    usage.has_units = usage.has_units || ParseShard(record).counts != Counts();
  };
  const PageQuery stock{.table = Table::kStock};
  const Status scanned = co_await ScanTable(store, Cause::kConsistency, stock, count);
  if (!scanned.ok()) {
    co_return scanned;
  }
  std::vector<Write> writes;
  for (const auto& [name, usage] : by_item) {
    if (usage.item.shards < usage.shards || (usage.item.removed && usage.has_units)) {
      Write& write = writes.emplace_back(Write{.key = ShardKey(name, 0)});
      write.set.Set("shards", values::Number(std::max(usage.item.shards, usage.shards)));
      if (usage.has_units) {
        write.remove.push_back("removed");
      }
      write.conditions.push_back(NumberIs("shards", usage.item.shards));
      write.conditions.push_back(NumberIs("revision", usage.item.revision));
    }
  }
  co_return co_await SendWrites(store, Cause::kConsistency, writes);
}

// From format 2 on, every instance lists its own new entries, so one scan then finds all others.
Task<Status> CompleteLists(StoreClient& store, bool shared) {
  Seal seal = store.seal();
  seal.format = std::max<std::int64_t>(seal.format, 2);
  seal.compress = shared;
  Status status = co_await ChangeSeal(store, seal);
  HF_CO_RETURN_IF_ERROR(status);
  if (shared) {
    // Other instances may still commit operations that they have planned in format 1.
    co_await store.env().Pause(store.retry_timeout() + 2 * Seal::kRefreshEvery);
  }
  status = co_await BuildLists(store);
  HF_CO_RETURN_IF_ERROR(status);
  seal = store.seal();
  seal.indexed = true;
  co_return co_await ChangeSeal(store, seal);
}

}  // namespace

Seal BeginEpoch(Seal seal, WallTime now, std::int64_t highest) {
  // The backup cannot know the epochs that began after it was taken. Only the clock does.
  const std::int64_t clock = Planted(Bug::kEpochFromBackup) ? 0 : ToEpochMillis(now);
  seal.epoch = std::max({clock, seal.epoch + 1, highest + 1});
  seal.expiry_paused = true;
  return seal;
}

Task<Result<std::int64_t>> MarkRestoredOperations(StoreClient& store) {
  std::vector<std::string> lanes = store.seal().Lanes();
  lanes.insert(lanes.end(), {kReviewLane, kRestoredLane});
  std::set<std::string> hashes;
  const RecordVisitor collect = [&](const Record& record, std::vector<Write>& /*writes*/) {
    hashes.insert(GetText(record, kId));
  };
  for (const std::string& lane : lanes) {
    const PageQuery open{.table = Table::kOperations, .index = Index::kOpen, .partition = lane};
    const Status scanned = co_await ScanTable(store, Cause::kConsistency, open, collect);
    if (!scanned.ok()) {
      co_return scanned.error();
    }
  }
  std::vector<Write> writes;
  for (const std::string& hash : hashes) {
    RetryContext retry(store);
    const Result<Record> record = co_await retry.Read(Cause::kConsistency, OperationKey(hash));
    if (!record.ok()) {
      co_return record.error();
    }
    const Result<Operation> operation = ParseOperation(*record);
    if (operation.ok() && !operation->has_ended() && operation->is_from_caller() &&
        !Planted(Bug::kRestoredOperationRuns)) {
      writes.push_back(RestoredWrite(operation->id));
    }
  }
  const Status written = co_await SendWrites(store, Cause::kConsistency, writes);
  if (!written.ok()) {
    co_return written.error();
  }
  co_return std::ssize(writes);
}

Task<Status> BeginRollForward(StoreClient& store, ConsistencyChecker& checker, Seal seal) {
  // With other table ids than their own, the tables count as restored until Recover() seals them.
  seal.tables = "being rolled forward";
  store.SetSeal(seal);
  Write write = WholeSealWrite(seal);
  write.conditions.push_back(NumberIs(kEpoch, seal.epoch));
  const Status marked = co_await SendWrite(store, Cause::kSeal, std::move(write));
  if (!marked.ok()) {
    co_return marked;
  }
  // An event can only follow an entry whose transaction is whole.
  const CheckOptions check;
  const Result<ConsistencyReport> repaired = co_await checker.Repair(check);
  co_return repaired.ok() ? Status() : repaired.error();
}

Task<Result<ConsistencyReport>> Recover(StoreClient& store, ConsistencyChecker& checker,
                                        const RecoveryOptions& options) {
  HF_CHECK(options.seal.role.has_value(), "a recovered store has a role");
  HF_CHECK(!options.promote || (options.lost_history && options.seal.role == Role::kMirror),
           "a mirror is promoted, and may lack the last events");
  store.SetSeal(options.seal);
  const CheckOptions check{.drop_lost = options.accept_problems, .as_home = options.promote};
  Result<ConsistencyReport> report = co_await checker.Repair(check);
  if (!report.ok() || (!report->balanced && !options.accept_problems)) {
    co_return report;
  }
  Seal seal = options.seal;
  // The seal may come from an older backup than the other tables.
  seal.lanes = std::clamp(report->lanes, seal.lanes, Seal::kLanesMax);
  seal.role = options.promote ? Role::kHome : seal.role;
  if (options.lost_history && seal.role == Role::kHome) {
    store.SetSeal(seal);
    const Result<std::int64_t> restored = co_await MarkRestoredOperations(store);
    HF_CO_RETURN_IF_ERROR(restored);
    report->restored = *restored;
    seal = BeginEpoch(seal, store.env().NowMillis(), report->highest_epoch);
  }
  seal.promoted = options.promote ? seal.epoch : seal.promoted;
  store.SetSeal(seal);
  Status status;
  if (seal.role == Role::kHome) {
    status = co_await ReopenReservations(store);
  }
  HF_CO_RETURN_IF_ERROR(status);
  // A copy of a data directory holds whole transactions.
  if (options.lost_history && seal.role == Role::kHome && seal.folder.empty()) {
    status = co_await ReopenLastDistributed(store);
    HF_CO_RETURN_IF_ERROR(status);
  }
  if (seal.epoch != 0) {
    status = co_await ReconcileItemDefinitions(store);
    HF_CO_RETURN_IF_ERROR(status);
  }
  status = co_await BuildLists(store);
  HF_CO_RETURN_IF_ERROR(status);
  seal.indexed = true;
  seal.format = Seal::kFormat;
  // A delayed copy of this write must not pause expiry again.
  Write write = WholeSealWrite(seal);
  write.conditions = {NumberIs(kEpoch, options.seal.epoch)};
  status = co_await SendWrite(store, Cause::kSeal, std::move(write));
  HF_CO_RETURN_IF_ERROR(status);
  status = co_await RefreshSeal(store);
  HF_CO_RETURN_IF_ERROR(status);
  co_return report;
}

Task<Status> Upgrade(StoreClient& store, bool shared) {
  if (store.seal().is_current()) {
    co_return Status();
  }
  log::Info("upgrading the store; it is safe to interrupt this from={} to={}", store.seal().format,
            Seal::kFormat);
  Status status;
  if (!store.seal().indexed) {
    status = co_await CompleteLists(store, shared);
    HF_CO_RETURN_IF_ERROR(status);
  }
  if (store.seal().indexed) {
    Seal seal = store.seal();
    seal.format = std::max(seal.format, Seal::kFormat);
    status = co_await ChangeSeal(store, seal);
    HF_CO_RETURN_IF_ERROR(status);
  }
  co_return store.seal().is_current()
      ? Status()
      : UnavailableError("the store was recovered during its upgrade: run the command again");
}

Task<Status> CarryOutSealDecision(StoreClient& store, AuditLog& audit,
                                  const SealDecision& decision) {
  const bool demotes = decision.action == SealDecision::Action::kDemote;
  const AuditRow row{
      .by = decision.by, .decision = demotes ? "demote" : "resume_expiry", .why = decision.why};
  Status status = co_await audit.Append(kStoreAuditKey, row);
  if (!status.ok()) {
    co_return status;
  }
  Seal seal = store.seal();
  if (demotes) {
    seal.role = Role::kMirror;
  }
  seal.expiry_paused = false;  // A mirror expires nothing, and a promotion pauses expiry again.
  status = co_await ChangeSeal(store, seal);
  if (status.ok()) {
    log::Warning("decided decision={} by={} why={}", row.decision, Quoted(row.by), Quoted(row.why));
  }
  co_return status;
}

}  // namespace holdfast::orders
