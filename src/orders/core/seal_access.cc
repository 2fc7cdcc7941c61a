// The store requests for the seal.
#include "orders/core/seal_access.h"

#include <vector>

#include "common/base/planted.h"
#include "orders/core/records.h"

namespace holdfast::orders {

Task<Status> RefreshSeal(StoreClient& store) {
  RetryContext retry(store);
  const Result<Record> record = co_await retry.Read(Cause::kSeal, SealKey());
  if (!record.ok()) {
    co_return record.error();
  }
  if (!record->empty()) {
    Seal seal = ParseSeal(*record);
    if (seal.format > Seal::kFormat) {
      seal.role.reset();  // A service without a role changes nothing.
    }
    store.SetSeal(std::move(seal));
  }
  co_return Status();
}

Task<> RefreshSealForever(StoreClient& store) {
  for (;;) {
    co_await store.env().Pause(Seal::kRefreshEvery);
    // RetryContext has logged a failure, and the next round tries again.
    [[maybe_unused]] const Status read = co_await RefreshSeal(store);
  }
}

Task<Status> ChangeSeal(StoreClient& store, Seal after) {
  Write write = SealWrite(store.seal(), after);
  if (write.set.empty()) {
    co_return Status();
  }
  write.conditions = {NumberIs(kEpoch, store.seal().epoch)};
  if (after.events_removed_before != store.seal().events_removed_before) {
    // A delayed copy of this write must not move the time back. Events that retention has removed
    // since then would count as lost.
    write.conditions.push_back(
        NumberIs("events_removed_before", ToEpochMillis(store.seal().events_removed_before)));
  }
  if (after.format != store.seal().format) {
    // Format 3 needs the lists, so a delayed copy of the step to format 2 cannot follow it.
    write.conditions.push_back(NumberIs("indexed", store.seal().indexed ? 1 : 0));
  }
  const Status written = co_await SendWrite(store, Cause::kSeal, std::move(write));
  if (!written.ok()) {
    co_return written;
  }
  co_return co_await RefreshSeal(store);
}

Task<Result<bool>> IsExpiryPausedFor(RetryContext& retry, const LedgerEntry& last) {
  HF_CHECK(last.order.has_value(), "the last entry of a reservation contains it");
  const Seal& seal = retry.store().seal();
  if (!seal.expiry_paused || last.epoch != seal.epoch || Planted(Bug::kPauseCoversNewCarts)) {
    co_return seal.expiry_paused;
  }
  // A reservation that the backup had, even as a pending operation, may have been paid in the
  // history that was lost. It stays paused if it is committed or changed afterwards.
  std::vector<Key> keys(1, LedgerKey(last.aggregate()));
  keys.push_back(OperationKey(last.aggregate()));
  const Result<std::vector<Record>> first = co_await retry.ReadAll(Cause::kPlan, keys);
  if (!first.ok()) {
    co_return first.error();
  }
  co_return GetNumber(first->front(), kEpoch) != last.epoch ||
      GetNumber(first->back(), "restored") != 0;
}

}  // namespace holdfast::orders
