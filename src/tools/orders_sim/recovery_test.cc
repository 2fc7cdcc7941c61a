// Tests restores, mirrors, retention and the periodic check one situation at a time.
#include "orders/core/recovery.h"

#include <gtest/gtest.h>

#include "orders/core/demoting_sink.h"
#include "orders/core/replay.h"
#include "orders/core/retention.h"
#include "orders/core/seal_access.h"
#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

class Recovery : public Scenario {
 public:
  // Puts the store back to `backup`, and recovers it.
  void Restore(const MemoryStore::Contents& backup) {
    store.Watch(nullptr);
    for (const auto& [key, record] : store.Dump()) {
      store.Poke(key, {});
    }
    for (const auto& [key, record] : backup) {
      store.Poke(key, record);
    }
    store.ForgetTokens();
    env.Advance(Seconds(1));
    service.emplace(Settings(), *this, env);
    const RecoveryOptions options{.lost_history = true};
    EXPECT_TRUE(env.Run(Recover(service->store(), service->checker(), options))->balanced);
    checker.MoveTo(store);
    store.Watch([this](const std::vector<Key>& keys) { checker.OnWrite(keys); });
  }
  Event Commit(const std::string& key, const Request& request) {
    return MakeEvent(*FromJson<LedgerEntry>(Submit(key, request).operation.entry), "home");
  }
  std::string Mirrored(const Event& event) {
    return NameOf(*env.Run(mirror.mirror().Apply(event)));
  }

  const Request five_ropes{.kind = Kind::kReceive, .item = "rope", .quantity = 5};
  const Seal mirror_seal{.role = Role::kMirror};
  MemoryStore mirror_store{env, true, mirror_seal};
  OrderService mirror{{.role = Role::kMirror, .seal = mirror_seal}, mirror_store, env};
};

TEST_F(Recovery, APaidReservationWaitsForTheOperator) {
  Receive(5);
  const std::string order = Submit("a", RopeOrder(1, Kind::kReserve)).operation.id;
  const std::string unpaid = Submit("b", RopeOrder(1, Kind::kReserve)).operation.id;
  const MemoryStore::Contents backup = store.Dump();
  const Request confirm{.kind = Kind::kConfirm, .order = order};
  EXPECT_EQ(Commit("paid", confirm).id, order + "/2");
  env.Advance(Seconds(5000));
  Restore(backup);
  EXPECT_TRUE(Reconcile().empty());
  EXPECT_EQ(Commit("paid", confirm).id,
            order + "/2@" + std::to_string(service->store().seal().epoch));
  const SealDecision resume{.by = "me"};
  ASSERT_TRUE(env.Run(CarryOutSealDecision(service->store(), service->audit(), resume)).ok());
  EXPECT_EQ(Reconcile().at(0).id, unpaid);
}

TEST_F(Recovery, OnlyTheReservationsOfTheBackupArePaused) {
  Receive(300);
  std::string old;
  for (int i = 0; i < 250; ++i) {
    old = Submit(std::to_string(i), RopeOrder(1, Kind::kReserve)).operation.id;
  }
  Restore(store.Dump());
  service->Spawn(service->reconciler().RunForever(service->schedule()));
  const std::string fresh = Submit("new", RopeOrder(1, Kind::kReserve)).operation.id;
  for (const std::string& order : {old, old, fresh}) {
    EXPECT_EQ(Try({.kind = Kind::kExtend, .hold_seconds = 1000, .order = order}), "");
  }
  env.Advance(Seconds(1002));
  EXPECT_EQ(Rope().reserved, 250);
  EXPECT_EQ(Try({.kind = Kind::kConfirm, .order = fresh}), "EXPIRED");
  EXPECT_EQ(Try({.kind = Kind::kConfirm, .order = old}), "");
}

// The operation is pending in the backup, and its caller is then told that it failed.
class RefusedAfterBackup : public Recovery {
 public:
  void SetUp() override {
    id = MakePendingOperation().id;
    const MemoryStore::Contents backup = store.Dump();
    const Decision fail{Action::kFail, id, "sold out"};
    ASSERT_TRUE(env.Run(service->reconciler().Resolve(fail, "me")).ok());
    ASSERT_EQ(Submit("a", RopeOrder()).operation.state, State::kFailed);
    Restore(backup);
    const SealDecision resume{.by = "me"};
    ASSERT_TRUE(env.Run(CarryOutSealDecision(service->store(), service->audit(), resume)).ok());
  }

  std::string id;
};

TEST_F(RefusedAfterBackup, ItIsNeitherResumedNorGivenUp) {
  for (const Duration pause : {Seconds(20), Seconds(4000)}) {
    env.Advance(pause);
    EXPECT_TRUE(Reconcile().empty());
  }
  EXPECT_EQ(Stored(id).state, State::kPending);
  EXPECT_EQ(ReadBacklog().restored, 1);
  EXPECT_EQ(ReadBacklog().attention, 1);
}

TEST_F(RefusedAfterBackup, ItsCallerMayRepeatItButIsPromisedNothing) {
  RespondWith<Transaction>(1000, {StoreStatus::kUnknown});
  EXPECT_EQ(Submit("a", RopeOrder()).code, Code::kUnknown);
  interceptor = nullptr;
  env.Advance(Seconds(20));
  EXPECT_TRUE(Reconcile().empty());
  EXPECT_EQ(Submit("a", RopeOrder()).operation.state, State::kCommitted);
  EXPECT_EQ(ReadBacklog().restored, 0);
}

TEST_F(RefusedAfterBackup, AnOperatorMayResumeIt) {
  checker.OnResume(OperationKey(id).id);
  const Decision resume{Action::kResume, id, "the customer has paid"};
  EXPECT_EQ(env.Run(service->reconciler().Resolve(resume, "me"))->state, State::kCommitted);
}

TEST_F(RefusedAfterBackup, ItIsListedEvenIfAnEarlierReleaseHasMadeTheRecovery) {
  Record record = store.Peek(OperationKey(id));
  record.Set(kLane, values::String("0"));
  store.Poke(OperationKey(id), record);
  env.Advance(Seconds(20));
  EXPECT_EQ(Reconcile().at(0).action, Action::kMarkForReview);
  EXPECT_TRUE(Stored(id).restored);
}

TEST_F(Recovery, AReservationThatWasPendingInTheBackupIsPausedToo) {
  Receive(5);
  RespondWith<Transaction>(1000, {StoreStatus::kUnknown});
  const std::string order = Submit("a", RopeOrder(1, Kind::kReserve)).operation.id;
  interceptor = nullptr;
  Restore(store.Dump());
  EXPECT_EQ(Submit("a", RopeOrder(1, Kind::kReserve)).operation.state, State::kCommitted);
  env.Advance(Seconds(1000));
  EXPECT_TRUE(Reconcile().empty());
  EXPECT_EQ(Try({.kind = Kind::kConfirm, .order = order}), "");
}

TEST_F(Recovery, ARollForwardDoesNotSellWhatARetryWasRefused) {
  Receive(1);
  const MemoryStore::Contents backup = store.Dump();
  const Event lost = Commit("a", RopeOrder(1, Kind::kReserve));
  const Event follower = Commit("b", {.kind = Kind::kConfirm, .order = lost.aggregateid});
  Restore(backup);
  EXPECT_EQ(Try(RopeOrder()), "");
  EXPECT_EQ(Submit("a", RopeOrder(1, Kind::kReserve)).operation.state, State::kFailed);
  for (const Event& event : {lost, follower}) {
    EXPECT_EQ(*env.Run(service->mirror().Apply(event)), ApplyResult::kSuperseded);
  }
}

TEST_F(Recovery, ARollForwardOverrulesTheGuessOfAnOperator) {
  const std::string id = MakePendingOperation().id;
  const MemoryStore::Contents backup = store.Dump();
  env.Advance(Seconds(20));
  const Event lost = Commit("a", RopeOrder());
  Restore(backup);
  const Decision fail{Action::kFail, id, "lost in a restore"};
  ASSERT_TRUE(env.Run(service->reconciler().Resolve(fail, "me")).ok());
  store.Watch(nullptr);
  EXPECT_EQ(*env.Run(service->mirror().Apply(lost)), ApplyResult::kApplied);
  Restore(store.Dump());
  EXPECT_EQ(Rope().sold, 1);
}

TEST_F(Recovery, ALostRemovalThatComesBackLeavesAnItemWithUnitsOnSale) {
  Receive(5);
  const MemoryStore::Contents backup = store.Dump();
  const Event removal = Commit("a", {.kind = Kind::kRemove, .item = "rope"});
  Restore(backup);
  Receive(100);
  store.Watch(nullptr);
  EXPECT_EQ(*env.Run(service->mirror().Apply(removal)), ApplyResult::kApplied);
  Restore(store.Dump());
  EXPECT_EQ(Try(RopeOrder()), "");
  EXPECT_EQ(Rope().available, 99);
}

TEST_F(Recovery, AnOperationFromAfterARestoreIsFinishedAsUsual) {
  Restore(store.Dump());
  MakePendingOperation();
  env.Advance(Seconds(20));
  EXPECT_EQ(Reconcile().at(0).state, State::kCommitted);
}

TEST_F(Recovery, AMirrorTakesARemovalAndANewItemInEitherOrder) {
  Request receipt = five_ropes;
  receipt.currency = "EUR";
  const Event created = Commit("a", receipt);
  const Event removed = Commit("b", {.kind = Kind::kRemove, .item = "rope"});
  const Event again = Commit("c", five_ropes);
  for (const Event& event : {created, again, removed}) {
    EXPECT_EQ(Mirrored(event), "applied");
  }
  EXPECT_EQ(removed.schema_version, 3);
  EXPECT_EQ(ToJson(ParseItem("rope", mirror_store.Peek(ShardKey("rope", 0)))),
            R"({"name":"rope","shards":1,"revision":2})");
  checker.ExpectCopy(mirror_store, "the mirror has the new item");
}

TEST_F(Recovery, AnEpochIsNewEvenIfTheClockIsBehind) {
  const WallTime now(Millis(1000));
  EXPECT_EQ(BeginEpoch({}, now, 0).epoch, 1000);
  EXPECT_EQ(BeginEpoch({.epoch = 2000}, now, 0).epoch, 2001);
  EXPECT_EQ(BeginEpoch({.epoch = 2000}, now, 3000).epoch, 3001);
}

TEST_F(Recovery, AMirrorReplacesTheLostEndOfAnOrder) {
  EXPECT_EQ(Mirrored(Commit("r", five_ropes)), "applied");
  const Event reserve = Commit("a", RopeOrder(2, Kind::kReserve));
  const MemoryStore::Contents backup = store.Dump();
  const Event confirm = Commit("b", {.kind = Kind::kConfirm, .order = reserve.aggregateid});
  const Event cancel = Commit("c", {.kind = Kind::kCancel, .order = reserve.aggregateid});
  for (const Event& event : {reserve, confirm, cancel}) {
    EXPECT_EQ(Mirrored(event), "applied");
  }
  Restore(backup);
  const Event extend =
      Commit("d", {.kind = Kind::kExtend, .hold_seconds = 9, .order = reserve.aggregateid});
  const Event release = Commit("e", {.kind = Kind::kRelease, .order = reserve.aggregateid});
  EXPECT_EQ(Mirrored(release), "too_early");
  EXPECT_EQ(Mirrored(extend), "applied");
  EXPECT_EQ(Mirrored(cancel), "superseded");
  EXPECT_EQ(Mirrored(reserve), "repeated");
  EXPECT_EQ(Mirrored(release), "applied");
  checker.ExpectCopy(mirror_store, "the mirror follows the new history");
  EXPECT_TRUE(env.Run(mirror.checker().Check())->balanced);
}

TEST_F(Recovery, AMirrorFollowsASecondRestoreToALaterBackup) {
  Mirrored(Commit("r", five_ropes));
  const Event reserve = Commit("a", RopeOrder(2, Kind::kReserve));
  const MemoryStore::Contents earlier = store.Dump();
  const Event confirm = Commit("b", {.kind = Kind::kConfirm, .order = reserve.aggregateid});
  const MemoryStore::Contents later = store.Dump();
  Restore(earlier);
  const Event release = Commit("c", {.kind = Kind::kRelease, .order = reserve.aggregateid});
  Restore(later);
  const Event cancel = Commit("d", {.kind = Kind::kCancel, .order = reserve.aggregateid});
  for (const Event& event : {reserve, confirm, release}) {
    EXPECT_EQ(Mirrored(event), "applied");
  }
  EXPECT_EQ(Mirrored(cancel), "too_early");
  EXPECT_EQ(Mirrored(confirm), "applied");  // An operator has replayed it.
  EXPECT_EQ(Mirrored(cancel), "applied");
  checker.ExpectCopy(mirror_store, "the mirror follows the last history");
}

TEST_F(Recovery, ARequestThatIsRepeatedAfterARestoreMakesOneOrder) {
  Mirrored(Commit("r", five_ropes));
  const MemoryStore::Contents backup = store.Dump();
  const Event lost = Commit("a", RopeOrder());
  const Event follower = Commit("b", {.kind = Kind::kCancel, .order = lost.aggregateid});
  EXPECT_EQ(Mirrored(lost), "applied");
  Restore(backup);
  EXPECT_EQ(Mirrored(Commit("a", RopeOrder())), "applied");
  EXPECT_EQ(Mirrored(lost), "superseded");
  EXPECT_EQ(Mirrored(follower), "superseded");
  EXPECT_EQ(*env.Run(service->mirror().Apply(lost)), ApplyResult::kSuperseded);
  checker.ExpectCopy(mirror_store, "the mirror has one order");
  EXPECT_EQ(env.Run(mirror.checker().Check())->orders, 1);
}

TEST_F(Recovery, AMirrorRefusesWhatWouldHarmItAsAHome) {
  Receive(5);
  const LedgerEntry good = Commit("a", RopeOrder(2, Kind::kReserve)).payload;
  std::vector<LedgerEntry> bad(4, good);
  bad[0].order->lines[0].shards.clear();
  bad[1].order->lines[0].unit_price = kAmountMax;
  bad[2].order->charges = {{ChargeType::kTax, "", 5, 6}};
  bad[3].epoch = kAmountMax;
  for (const LedgerEntry& entry : bad) {
    const Event event = MakeEvent(entry, "home");
    EXPECT_EQ(env.Run(mirror.mirror().Apply(event)).error().code, ErrorCode::kInvalidArgument);
  }
}

TEST_F(Recovery, APromotionReportsASaleWhoseReceiptIsLost) {
  Receive(5);
  Mirrored(Commit("a", RopeOrder(2)));
  RecoveryOptions options{mirror_seal, true, true};
  EXPECT_EQ(env.Run(Recover(mirror.store(), mirror.checker(), options))->problems.at(0).type,
            "oversold");
  EXPECT_EQ(ParseSeal(mirror_store.Peek(SealKey())).role, Role::kMirror);
  options.accept_problems = true;
  ASSERT_TRUE(env.Run(Recover(mirror.store(), mirror.checker(), options)).ok());
  const KeyedRequest count{"shop", "c", {.kind = Kind::kCount, .item = "rope", .quantity = 3}};
  EXPECT_EQ(env.Run(mirror.operations().Submit(count)).operation.state, State::kCommitted);
  EXPECT_TRUE(env.Run(mirror.checker().Check())->balanced);
}

TEST_F(Recovery, AnOldEntryThatNoRecordHoldsIsDroppedOnlyOnRequest) {
  const std::string lost = Submit("lost", five_ropes).operation.id;
  env.Advance(Seconds(61));
  Receive(5);
  store.Watch(nullptr);
  store.Poke(LedgerKey(lost), {});
  EXPECT_FALSE(env.Run(service->checker().Repair())->balanced);
  EXPECT_EQ(Stored(lost).state, State::kCommitted);
  EXPECT_TRUE(env.Run(service->checker().Repair({.drop_lost = true}))->balanced);
  EXPECT_TRUE(store.Peek(OperationKey(lost)).empty());
  EXPECT_EQ(Rope().available, 5);
}

TEST_F(Recovery, AHomeStopsWhenItsMirrorWasPromotedAfterIt) {
  struct Promoted : Sink {
    Task<Delivery> Deliver(const OutgoingEvent& /*event*/) override {
      co_return Delivery{.code = Delivery::Code::kRefused,
                         .status = 410,
                         .body = R"({"reason":"MIRROR_PROMOTED","epoch":"70"})"};
    }
  } promoted;
  for (const auto& [own_promotion, role] :
       {std::pair(80, Role::kHome), std::pair(60, Role::kMirror)}) {
    service.emplace(Settings{.seal = {.promoted = own_promotion}}, *this, env);
    DemotingSink sink(promoted, service->store(), service->audit());
    const OutgoingEvent event;
    env.Run(sink.Deliver(event));
    EXPECT_EQ(ParseSeal(store.Peek(SealKey())).role, role);
  }
}

TEST_F(Recovery, ADelayedWriteDoesNotMoveTheRetentionTimeBack) {
  const auto announce = [&](WallTime before) {
    Seal seal = service->store().seal();
    seal.events_removed_before = before;
    return env.Run(ChangeSeal(service->store(), seal));
  };
  const WallTime first(Seconds(10));
  const WallTime second(Seconds(20));
  Intercept<Write>(1, [](const StoreRequest&) { return std::nullopt; });
  ASSERT_TRUE(announce(first).ok());
  ASSERT_TRUE(announce(second).ok());
  Apply(intercepted.at(0));
  EXPECT_EQ(ParseSeal(store.Peek(SealKey())).events_removed_before, second);
}

TEST_F(Recovery, AJumpOfTheClockDoesNotMakeRecordsOld) {
  const Settings settings{.retain_audit = std::chrono::hours(10)};
  SkewedEnvironment machine(env);
  std::optional<OrderService> leader;
  const auto start = [&] {
    leader.emplace(settings, store, machine);
    ASSERT_TRUE(env.Run(RefreshSeal(leader->store())).ok());
    leader->Spawn(ApplyRetentionForever(leader->store(), leader->settings(), leader->schedule()));
  };
  const std::string id = MakePendingOperation().id;
  const AuditRow row{.by = "me"};
  ASSERT_TRUE(env.Run(service->audit().Append(id, row)).ok());
  const std::size_t rows = env.Run(service->audit().Read(id))->size();
  start();
  env.Advance(Seconds(100));
  for (const int days : {700, -1400, 700}) {
    machine.Jump(std::chrono::days(days));
    env.Advance(std::chrono::hours(1));
    start();
    env.Advance(Seconds(100));
    EXPECT_EQ(env.Run(service->audit().Read(id))->size(), rows) << days;
  }
  env.Advance(std::chrono::hours(8));
  EXPECT_TRUE(env.Run(service->audit().Read(id))->empty());
}

TEST_F(Recovery, RetentionKeepsWhatARetryAndAReplayNeed) {
  Receive(5);
  const SubmitResult bought = Submit("a", RopeOrder());
  const std::string order = bought.operation.id;
  const std::string unsent = Submit("b", RopeOrder()).operation.id;
  sink_failures[unsent] = Delivery::Code::kRefused;
  service->Spawn(service->relay().RunForever(*this));
  const AuditRow row{.by = "me"};
  ASSERT_TRUE(env.Run(service->audit().Append(order, row)).ok());
  env.Advance(Seconds(11));
  const Settings settings{
      .retain_operations = Seconds(10), .retain_events = Seconds(10), .retain_audit = Seconds(10)};
  ASSERT_TRUE(env.Run(ApplyRetention(service->store(), settings)).ok());
  EXPECT_EQ(Stored(order).key, "");
  EXPECT_TRUE(store.Peek(EventKey(order, 1)).empty());
  EXPECT_FALSE(store.Peek(EventKey(unsent, 1)).empty());
  EXPECT_TRUE(env.Run(service->audit().Read(order))->empty());
  EXPECT_TRUE(env.Run(service->checker().Check())->balanced);
  EXPECT_EQ(Submit("a", RopeOrder()).operation.entry, bought.operation.entry);
  EXPECT_EQ(env.Run(service->operations().Submit({"shop", "a", RopeOrder(2)})).code,
            Code::kKeyReused);

  sink_failures.clear();
  delivered.clear();
  Submit("c", {.kind = Kind::kCancel, .order = order});
  env.Advance(Seconds(2));
  EXPECT_EQ(delivered, std::vector{order + "/2"});
  const ListQuery all;
  EXPECT_EQ(env.Run(ReplayEvents(service->store(), all))->events, 4);
  env.Advance(Seconds(2));
  EXPECT_EQ(delivered.size(), 5U);
  EXPECT_TRUE(store.Peek(EventKey(unsent, 1)).empty());
}

TEST_F(Recovery, ThePeriodicCheckReadsOnlyNewEntries) {
  for (int i = 0; i < 30; ++i) {
    Receive(1);
  }
  env.Advance(Seconds(100));
  EXPECT_EQ(env.Run(service->checker().CheckStock())->entries, 30);
  Submit("a", RopeOrder());
  env.Advance(Seconds(100));
  EXPECT_EQ(env.Run(service->checker().CheckStock())->entries, 1);
  EXPECT_EQ(env.Run(service->checker().CheckStock())->entries, 0);
  Record shard = store.Peek(ShardKey("rope", 0));
  shard.Set("available", values::Number(27));
  store.Poke(ShardKey("rope", 0), shard);
  EXPECT_EQ(env.Run(service->checker().CheckStock())->drift, 2);
}

TEST_F(Recovery, ThePageOfAListCostsNoMoreInALargeLedger) {
  store.Watch(nullptr);
  std::vector<double> costs;
  for (const int entries : {200, 800}) {
    for (int i = 0; i < entries; ++i) {
      env.Advance(Millis(1));
      ASSERT_EQ(
          env.Run(service->operations().Submit({"shop", std::to_string(env.Random()), five_ropes}))
              .code,
          Code::kEnded);
    }
    service->metrics().capacity.clear();
    for (const char* item : {"", "rope"}) {
      const ListQuery query{.item = item, .limit = 10};
      EXPECT_EQ(env.Run(ListLedger(service->store(), Cause::kLookup, query))->entries.size(), 10U);
    }
    costs.push_back(0);
    for (const auto& [labels, units] : service->metrics().capacity) {
      costs.back() += units;
    }
  }
  EXPECT_EQ(costs[0], costs[1]);
}

}  // namespace
}  // namespace holdfast::orders
