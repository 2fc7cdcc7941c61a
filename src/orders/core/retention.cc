// Retention follows the list of the ledger by time, and keeps its position in the seal, so that a
// pass reads only the entries that have become old since the last one.
#include "orders/core/retention.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "orders/core/json.h"
#include "orders/core/ledger_list.h"
#include "orders/core/seal_access.h"
#include "orders/core/writes.h"

namespace holdfast::orders {
namespace {

Write RemoveOperationDetails(const LedgerEntry& entry) {
  return TrimWrite(entry.operation);
}

// An event that is still unsent stays. The outbox removes it once it is sent.
Write RemoveSentEvent(const LedgerEntry& entry) {
  return {.key = EventKey(entry.aggregate(), entry.seq()), .erase = true, .conditions = {{kLane}}};
}

// Sends `remove` for each entry from the position `cursor` to the time `until`.
Task<Status> SweepLedger(StoreClient& store, std::string Seal::*cursor, WallTime until,
                         Write (*remove)(const LedgerEntry&)) {
  ListQuery query{.until = until, .after = store.seal().*cursor, .limit = 250};
  for (bool more = true; more;) {
    const Result<ListPage> page = co_await ListLedger(store, Cause::kRetention, query);
    HF_CO_RETURN_IF_ERROR(page);
    std::vector<Write> writes;
    for (const ListedEntry& listed : page->entries) {
      if (listed.entry.ok()) {
        writes.push_back(remove(*listed.entry));
      }
    }
    Status status = co_await SendWrites(store, Cause::kRetention, writes);
    HF_CO_RETURN_IF_ERROR(status);
    Seal seal = store.seal();
    seal.*cursor = query.after = page->last;
    status = co_await ChangeSeal(store, seal);
    HF_CO_RETURN_IF_ERROR(status);
    more = page->more;
  }
  co_return Status();
}

Task<Status> RemoveEvents(StoreClient& store, WallTime before) {
  Seal seal = store.seal();
  seal.events_removed_before = std::max(seal.events_removed_before, before);
  const Status announced = co_await ChangeSeal(store, seal);
  // If another service has changed the seal first, the next pass tries again.
  if (!announced.ok() || store.seal().events_removed_before < before) {
    co_return announced;
  }
  // The other services must know the new time first, or they would take the events for lost.
  co_await store.env().Pause(2 * Seal::kRefreshEvery);
  co_return co_await SweepLedger(store, &Seal::events_cursor, before, RemoveSentEvent);
}

// The audit table is small, and the retention keeps it so. It has no index by time.
Task<Status> RemoveAuditRows(StoreClient& store, WallTime before) {
  const std::string bound = fmt::format("{:019}", before.time_since_epoch().count());
  const RecordVisitor remove = [&](const Record& record, std::vector<Write>& writes) {
    const Key key{Table::kAudit, GetText(record, kId), GetText(record, kRow)};
    if (key.id != SealKey().id && key.row < bound) {
      writes.push_back({.key = key, .erase = true});
    }
  };
  const PageQuery audit{.table = Table::kAudit};
  co_return co_await ScanTable(store, Cause::kRetention, audit, remove);
}

// Returns the present, but no time after the stored one plus `step`.
WallTime RetentionTime(StoreClient& store, Duration step) {
  const WallTime now = store.env().NowMillis();
  const WallTime stored = store.seal().retention_time;
  return stored == WallTime() ? now : std::min(now, stored + step);
}

// A jump of the clock cannot be told from downtime, so the stored time catches up with either at
// only twice the real speed. It never falls, or it would have to catch up after a jump back.
Task<Status> AdvanceRetentionTime(StoreClient& store, Duration elapsed) {
  Seal seal = store.seal();
  seal.retention_time = std::max(seal.retention_time, RetentionTime(store, 2 * elapsed));
  co_return co_await ChangeSeal(store, seal);
}

}  // namespace

Task<Status> ApplyRetention(StoreClient& store, const Settings& settings) {
  const WallTime now = RetentionTime(store, Duration(0));
  Status status;
  if (settings.retain_audit > Duration(0)) {
    status = co_await RemoveAuditRows(store, now - settings.retain_audit);
    HF_CO_RETURN_IF_ERROR(status);
  }
  if (settings.retain_operations > Duration(0)) {
    status = co_await SweepLedger(store, &Seal::operations_cursor, now - settings.retain_operations,
                                  RemoveOperationDetails);
    HF_CO_RETURN_IF_ERROR(status);
  }
  if (settings.retain_events > Duration(0)) {
    status = co_await RemoveEvents(store, now - settings.retain_events);
    HF_CO_RETURN_IF_ERROR(status);
  }
  co_return Status();
}

Task<> ApplyRetentionForever(StoreClient& store, const Settings& settings, PollSchedule& schedule) {
  Duration every = Seconds(3600);
  bool wanted = false;
  for (const Duration kept :
       {settings.retain_operations, settings.retain_events, settings.retain_audit}) {
    every = kept > Duration(0) ? std::min(every, kept) : every;
    wanted = wanted || kept > Duration(0);
  }
  if (!wanted) {
    co_return Done();
  }
  BootTime last_round = store.env().MonotonicNow();
  // The first pass comes soon, so that a service which is restarted often still makes one.
  for (Duration pause = std::min(every, Seconds(60));; pause = every) {
    co_await store.env().Pause(pause);
    const BootTime now = store.env().MonotonicNow();
    const Duration elapsed = now - std::exchange(last_round, now);
    if (schedule.IsLeader() && store.seal().role.has_value()) {
      Status status = co_await AdvanceRetentionTime(store, elapsed);
      if (status.ok()) {
        status = co_await ApplyRetention(store, settings);
      }
      if (!status.ok()) {
        log::Warning("cannot remove old records, will retry why={}",
                     Quoted(status.error().message));
      }
    }
  }
}

}  // namespace holdfast::orders
