// The store requests for the seal.
#include "orders/core/seal_access.h"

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
  const Status written = co_await SendWrite(store, Cause::kSeal, std::move(write));
  if (!written.ok()) {
    co_return written;
  }
  co_return co_await RefreshSeal(store);
}

}  // namespace holdfast::orders
