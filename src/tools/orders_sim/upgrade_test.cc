// Tests the upgrade of a store of format 1, also when it is interrupted.
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "orders/core/ledger_list.h"
#include "orders/core/recovery.h"
#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

class StoreOfFormat1 : public Scenario {
 public:
  StoreOfFormat1() {
    store.Watch(nullptr);
    Receive(5);
    // Format 1 took the parameters of a key for a part of it.
    order = Submit(R"("k";v=1)", RopeOrder(1, Kind::kReserve)).operation.id;
    EXPECT_EQ(Try({.kind = Kind::kConfirm, .order = order}), "");
    EXPECT_EQ(Try({.kind = Kind::kCancel, .order = order}), "");
    ConvertToFormat1();
  }

  // Gives the records the form in which release 98848d7 stored them, and restarts the service.
  void ConvertToFormat1() {
    for (auto [key, record] : store.Dump()) {
      if (key.table == Table::kOperations || key.table == Table::kEvents) {
        const std::string operation =
            GetText(record, key.table == Table::kEvents ? kOperation : "id");
        if (!operation.empty()) {
          SetEntry(record, GetEntryText(store.Peek(LedgerKey(operation))), false);
        }
      }
      for (const char* name : {kOperation, kList, kPosition, kBetween}) {
        record.Erase(name);
      }
      store.Poke(key, key.table == Table::kMovements ? Record() : record);
    }
    store.Poke(SealKey(), {{"format", values::Number(1)}, {"role", values::String("home")}});
    Restart();
  }
  void Restart() { service.emplace(Settings{.seal = StoredSeal()}, *this, env); }
  Seal StoredSeal() { return ParseSeal(store.Peek(SealKey())); }
  Result<ListPage> List(const ListQuery& query) {
    return env.Run(ListLedger(service->store(), Cause::kLookup, query));
  }
  void ExpectUpgraded() {
    ASSERT_TRUE(StoredSeal().is_current());
    EXPECT_EQ(List({})->entries.size(), 4U);
    EXPECT_EQ(List({.item = "rope"})->entries.size(), 4U);
    EXPECT_TRUE(env.Run(service->checker().Check())->balanced);
  }

  std::string order;
};

TEST_F(StoreOfFormat1, IsReadWithoutAnUpgrade) {
  EXPECT_TRUE(env.Run(service->checker().Check())->balanced);
  EXPECT_EQ(env.Run(ListOrderEntries(service->store(), order))->entries.size(), 3U);
  EXPECT_TRUE(List({}).error().message.contains("holdfast-orders setup"));
  EXPECT_EQ(StoredSeal().format, 1);
}

TEST_F(StoreOfFormat1, ARetryFindsItsOperationAfterTheUpgrade) {
  ASSERT_TRUE(env.Run(Upgrade(service->store(), false)).ok());
  const KeyedRequest retry{"shop", "k", RopeOrder(1, Kind::kReserve), "", R"("k";v=1)"};
  EXPECT_EQ(env.Run(service->operations().Submit(retry)).operation.id, order);
}

TEST_F(StoreOfFormat1, AnUpgradeThatIsInterruptedAtAnyWriteIsFinishedByTheNext) {
  for (int allowed = 0;; ++allowed) {
    SCOPED_TRACE(allowed);
    interceptor = [left = allowed](const StoreRequest& request) mutable {
      const bool fails = std::holds_alternative<Write>(request) && left-- <= 0;
      return fails ? std::optional(StoreResponse{StoreStatus::kRejected}) : std::nullopt;
    };
    const bool finished = env.Run(Upgrade(service->store(), true)).ok();
    interceptor = nullptr;
    EXPECT_EQ(StoredSeal().format == Seal::kFormat, finished);
    Restart();
    ASSERT_TRUE(env.Run(Upgrade(service->store(), true)).ok());
    ExpectUpgraded();
    if (finished) {
      break;
    }
    ConvertToFormat1();
  }
}

TEST_F(StoreOfFormat1, DelayedCopiesOfItsWritesDoNotUndoTheUpgrade) {
  Intercept<Write>(1000, [](const StoreRequest& /*any*/) { return std::nullopt; });
  ASSERT_TRUE(env.Run(Upgrade(service->store(), true)).ok());
  for (const StoreRequest& copy : intercepted) {
    Apply(copy);
    EXPECT_TRUE(StoredSeal().is_current());
  }
  ExpectUpgraded();
}

TEST_F(StoreOfFormat1, ARepairUpgradesIt) {
  const RecoveryOptions options{.seal = StoredSeal()};
  ASSERT_TRUE(env.Run(Recover(service->store(), service->checker(), options))->balanced);
  ExpectUpgraded();
}

}  // namespace
}  // namespace holdfast::orders
