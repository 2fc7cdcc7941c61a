// Tests the faults of the store and of sinks one at a time, and the races that the rules in
// docs/internals/protocols/orders.md mention.
#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

TEST_F(Scenario, LostReply) {
  Receive(5);
  Intercept<Transaction>(1, [&](const StoreRequest& request) {
    Apply(request);
    return StoreResponse{StoreStatus::kUnknown};
  });
  const Operation operation = Submit("a", RopeOrder()).operation;
  EXPECT_EQ(operation.state, State::kCommitted);
  EXPECT_EQ(Rope().sold, 1);
  EXPECT_EQ(service->metrics().token_replays, 1);
  EXPECT_EQ(env.Run(service->audit().Read(operation.id))->at(0).attempts.at(0).outcome,
            StoreOutcome::kUnknown);
}

TEST_F(Scenario, LastUnit) {
  Receive(1);
  Intercept<Transaction>(1, [&](const StoreRequest& request) {
    Apply(request);
    store.ForgetTokens();
    return StoreResponse{StoreStatus::kUnknown};
  });
  EXPECT_EQ(Submit("a", RopeOrder()).operation.state, State::kCommitted);
  EXPECT_EQ(service->metrics().guard_replays, 1);
}

TEST_F(Scenario, Repeat) {
  Receive(1);
  const SubmitResult bought = Submit("a", RopeOrder());
  const SubmitResult failed = Submit("b", RopeOrder());
  Receive(1);
  env.Advance(Seconds(86'400));
  EXPECT_EQ(Submit("a", RopeOrder()).operation.entry, bought.operation.entry);
  EXPECT_EQ(Submit("b", RopeOrder()).operation.failure, failed.operation.failure);
  EXPECT_EQ(env.Run(service->operations().Submit({"shop", "a", RopeOrder(2)})).code,
            Code::kKeyReused);
  EXPECT_EQ(Rope().sold, 1);
}

TEST_F(Scenario, SilentPut) {
  Receive(5);
  RespondWith<Write>(1000, {StoreStatus::kUnknown});
  EXPECT_EQ(Submit("a", RopeOrder()).code, Code::kUnknown);
  interceptor = nullptr;
  env.Advance(Seconds(10));
  Apply(intercepted.front());
  EXPECT_EQ(Reconcile().at(0).state, State::kCommitted);
  EXPECT_TRUE(Submit("a", RopeOrder()).replayed);
}

TEST_F(Scenario, SilentCommit) {
  const Operation operation = MakePendingOperation();
  EXPECT_TRUE(Reconcile().empty());
  env.Advance(Seconds(10));
  EXPECT_EQ(Reconcile(100, true).at(0).action, Action::kResume);
  EXPECT_EQ(ReadBacklog().reconciling, 1);
  EXPECT_EQ(Reconcile().at(0).state, State::kCommitted);
  EXPECT_EQ(ClassifyResponse(Apply(intercepted.front())), StoreOutcome::kGuardFailed);
  EXPECT_EQ(Stored(operation.id).ended_by, "reconciler");
}

TEST_F(Scenario, Crash) {
  Receive(5);
  RespondWith<Transaction>(1, {StoreStatus::kUnknown});
  EXPECT_FALSE(service->operations().Submit({"shop", "a", RopeOrder()}).done());
  service.emplace(Settings(), *this, env);
  env.Advance(Millis(9999));
  EXPECT_EQ(Submit("a", RopeOrder()).code, Code::kStillRunning);
  env.Advance(Millis(1));
  EXPECT_EQ(Submit("a", RopeOrder()).operation.state, State::kCommitted);
}

// The service must not assume that a record is still pending because it has just stored it.
TEST_F(Scenario, TheReconcilerEndsAnOperationBeforeItsPutIsAcknowledged) {
  Receive(5);
  SkewedEnvironment ahead(env);
  ahead.Jump(Seconds(11));
  OrderService other({}, store, ahead);
  Intercept<Write>(1, [&](const StoreRequest& put) {
    Apply(put);
    EXPECT_EQ(env.Run(other.reconciler().RunOnce(100, false))->decisions.at(0).state,
              State::kCommitted);
    return StoreResponse{StoreStatus::kUnknown};
  });
  const Operation operation = Submit("a", RopeOrder()).operation;
  EXPECT_EQ(operation.state, State::kCommitted);
  EXPECT_EQ(operation.ended_by, "reconciler");
  EXPECT_EQ(Rope().sold, 1);
}

TEST_F(Scenario, LateCopy) {
  MakePendingOperation();
  env.Advance(Seconds(3600));
  EXPECT_EQ(Reconcile().at(0).state, State::kFailed);
  EXPECT_EQ(ClassifyResponse(Apply(intercepted.front())), StoreOutcome::kGuardFailed);
  EXPECT_EQ(FromJson<Failure>(Submit("a", RopeOrder()).operation.failure)->reason, "TOO_LATE");
}

TEST_F(Scenario, CopyBeforeFailure) {
  const Operation operation = MakePendingOperation();
  Apply(intercepted.front());
  EXPECT_EQ(env.Run(service->operations().GiveUp(operation, {"GIVEN_UP", ""}, "operator")).state,
            State::kCommitted);
}

TEST_F(Scenario, ACopyOfAFormerOperationOfTheKeyDoesNothing) {
  const Operation former = MakePendingOperation();
  store.Poke(OperationKey(former.id), {});  // As if it had failed and been deleted.
  store.Watch(nullptr);
  EXPECT_NE(MakePendingOperation().id, former.id);
  EXPECT_EQ(ClassifyResponse(Apply(intercepted.front())), StoreOutcome::kGuardFailed);
}

TEST_F(Scenario, Conflicts) {
  Receive(5);
  RespondWith<Transaction>(1000,
                           {StoreStatus::kRefused, {CancelReason::kNone, CancelReason::kConflict}});
  EXPECT_EQ(Submit("a", RopeOrder()).code, Code::kAccepted);
  EXPECT_LE(intercepted.size(), 40U);
  EXPECT_LE(env.MonotonicNow().time_since_epoch(), Seconds(8));
  EXPECT_EQ(EncodeRequest(intercepted.front(), "t").body,
            EncodeRequest(intercepted.back(), "t").body);
  EXPECT_EQ(service->metrics().conflicts.keys().at("stock/rope/0").count, std::ssize(intercepted));
  RespondWith<Transaction>(3, {StoreStatus::kThrottled});
  EXPECT_EQ(Submit("b", RopeOrder()).operation.state, State::kCommitted);
}

TEST_F(Scenario, InProgress) {
  Receive(5);
  RespondWith<Transaction>(1, {StoreStatus::kInProgress});
  EXPECT_EQ(Submit("a", RopeOrder()).operation.state, State::kCommitted);
  EXPECT_GE(env.MonotonicNow().time_since_epoch(), Seconds(5));
}

TEST_F(Scenario, Rejected) {
  Receive(5);
  RespondWith<Transaction>(1, {.status = StoreStatus::kRejected, .text = "no table"});
  const SubmitResult result = Submit("a", RopeOrder());
  EXPECT_EQ(result.code, Code::kAccepted);
  EXPECT_EQ(ReadBacklog().attention, 1);
  service->Spawn(service->reconciler().RunForever(service->schedule()));
  env.Advance(Seconds(62));
  EXPECT_EQ(Stored(result.operation.id).state, State::kCommitted);
  EXPECT_EQ(ReadBacklog().attention, 0);
}

TEST_F(Scenario, ConfirmMeetsExpiry) {
  Receive(5);
  const std::string order = Submit("a", RopeOrder(2, Kind::kReserve)).operation.id;
  SkewedEnvironment ahead(env);
  ahead.Jump(Seconds(901));
  OrderService other({.reconcile_after = Seconds(1000)}, store, ahead);
  Intercept<Transaction>(1, [&](const StoreRequest&) {
    EXPECT_EQ(env.Run(other.reconciler().RunOnce(100, false))->decisions.at(0).action,
              Action::kExpire);
    return std::nullopt;
  });
  const SubmitResult confirmed = Submit("b", {.kind = Kind::kConfirm, .order = order});
  EXPECT_EQ(FromJson<Failure>(confirmed.operation.failure)->reason, "EXPIRED");
  EXPECT_EQ(Rope(), (Counts{.received = 5, .available = 5}));
}

TEST_F(Scenario, AnExpiryIsNeverGivenUp) {
  Receive(5);
  const std::string order = Submit("a", RopeOrder(2, Kind::kReserve)).operation.id;
  env.Advance(Seconds(901));
  RespondWith<Transaction>(1000, {StoreStatus::kUnknown});
  EXPECT_EQ(Reconcile().at(0).state, State::kPending);
  interceptor = nullptr;
  env.Advance(Seconds(7200));
  EXPECT_FALSE(env.Run(service->reconciler().Resolve(
                           {Action::kFail, HashOfKey("", "expire/" + order + "/1")}, "me"))
                   .ok());
  EXPECT_EQ(Reconcile().at(0).state, State::kCommitted);
  EXPECT_EQ(Rope().available, 5);
}

TEST_F(Scenario, MovingUnit) {
  EXPECT_EQ(BuyMovingUnit().operation.state, State::kCommitted);
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST_F(Scenario, OneRoundOfReadsWouldStrandIt) {
  const PlantBug bug(Bug::kSoldOutAfterOneRead);
  EXPECT_EQ(BuyMovingUnit().operation.state, State::kFailed);
  expected_violation = "no unit is stranded";
}
#endif

TEST_F(Scenario, UnitsInMoreShardsThanATransactionHasAreGathered) {
  Request request{.customer = "c", .currency = "EUR"};
  for (const char* item : {"a", "b", "c"}) {
    Receive(64, 64, item);
    request.lines.push_back({item, 64, 1});
  }
  EXPECT_EQ(Submit("a", request).operation.state, State::kCommitted);
  EXPECT_EQ((service->metrics().ended[{Kind::kGather, State::kCommitted}]), 2);
}

TEST_F(Scenario, RefusedEvent) {
  Receive(5);
  const std::string order = Submit("a", RopeOrder()).operation.id;
  Submit("b", {.kind = Kind::kCancel, .order = order});
  Submit("c", RopeOrder());
  sink_failures[order] = Delivery::Code::kRefused;
  service->Spawn(service->relay().RunForever(*this));
  env.Advance(Seconds(5));
  EXPECT_EQ(delivered.size(), 2U);
  EXPECT_EQ(ReadBacklog().refused, 2);
  sink_failures.clear();
  delivered.clear();
  EXPECT_EQ(*env.Run(ResendEvents(service->store(), service->audit(), order, "me", "fixed")), 2);
  env.Advance(Seconds(5));
  EXPECT_EQ(delivered, (std::vector{order + "/1", order + "/2"}));
}

TEST_F(Scenario, FailingEvents) {
  Receive(1000);
  sink_delay = Seconds(10);
  sink_failures[Submit("slow", RopeOrder()).operation.id] = Delivery::Code::kFailed;
  service->Spawn(service->relay().RunForever(*this));
  for (int i = 0; i < 200; ++i) {
    const std::string order = Submit(std::to_string(i), RopeOrder()).operation.id;
    env.Advance(Millis(1500));
    ASSERT_EQ(std::count(delivered.begin(), delivered.end(), order + "/1"), 1);
    env.Advance(Seconds(6));  // Twenty failures take many minutes, because the retries back off.
  }
  EXPECT_EQ(ReadBacklog().refused, 1);
  sink_failures.clear();
  env.Advance(Seconds(75));
  EXPECT_TRUE(checker.FindUnfinished().empty());
}

TEST_F(Scenario, ASinkOutageNeedsNoReviewAndTheRelayCatchesUp) {
  Receive(1000);
  store.Watch(nullptr);
  for (int i = 0; i < 700; ++i) {
    sink_failures[Submit(std::to_string(i), RopeOrder()).operation.id] = Delivery::Code::kFailed;
  }
  service->Spawn(service->relay().RunForever(*this));
  env.Advance(Seconds(70));
  EXPECT_LE(service->metrics().events["failed"], 8 * 700);
  EXPECT_EQ(ReadBacklog().refused, 0);
  sink_failures.clear();
  env.Advance(Seconds(65));
  EXPECT_EQ(ReadBacklog().unsent, 0);
}

TEST_F(Scenario, AnEventBehindAGapNeedsManualReview) {
  Receive(5);
  const std::string order = Submit("a", RopeOrder()).operation.id;
  Submit("b", {.kind = Kind::kCancel, .order = order});
  store.Poke(EventKey(order, 1), {});
  service->Spawn(service->relay().RunForever(*this));
  env.Advance(Seconds(5));
  EXPECT_EQ(delivered.size(), 1U);
  EXPECT_EQ(ReadBacklog().refused, 1);
}

TEST_F(Scenario, IdleLeader) {
  struct NeverLeader : Peers {
    bool IsLeader() override { return false; }
    Task<std::shared_ptr<void>> Lock(const std::string& /*item*/) override { co_return nullptr; }
  } peers;
  const Operation operation = MakePendingOperation();
  OrderService follower({}, store, env, &peers);
  follower.Spawn(follower.reconciler().RunForever(follower.schedule()));
  follower.Spawn(follower.relay().RunForever(*this));
  env.Advance(Seconds(20));
  EXPECT_FALSE(Stored(operation.id).has_ended());
  env.Advance(Seconds(80));
  EXPECT_TRUE(checker.FindUnfinished().empty());
}

TEST_F(Scenario, APassIsBoundedAndDoesNothingWithoutItsAuditRow) {
  Receive(50);
  RespondWith<Transaction>(1000, {StoreStatus::kUnknown});
  for (int i = 0; i < 20; ++i) {
    Submit(std::to_string(i), RopeOrder());
  }
  env.Advance(Seconds(10));
  RespondWith<Write>(1000, {StoreStatus::kRejected});
  EXPECT_FALSE(env.Run(service->reconciler().RunOnce(100, false)).ok());
  interceptor = nullptr;
  EXPECT_EQ(Reconcile(7).size(), 7U);
  EXPECT_EQ(Rope().sold, 7);
}

TEST_F(Scenario, ARepairIsRetriedWhenAStoredAttributeHasTheWrongType) {
  Receive(5);
  const std::string id = Submit("a", RopeOrder()).operation.id;
  Record damaged = store.Peek(OrderKey(id));
  damaged.Set("seq", values::Value{true});
  Submit("b", {.kind = Kind::kCancel, .order = id});
  store.Watch(nullptr);
  store.Poke(OrderKey(id), damaged);
  RespondWith<Write>(1, {StoreStatus::kUnknown});
  EXPECT_TRUE(env.Run(service->checker().Repair())->balanced);
  EXPECT_EQ(GetNumber(store.Peek(OrderKey(id)), "seq"), 2);
}

TEST_F(Scenario, TheConsistencyCheckFindsAndRepairsEachMissingRecord) {
  Receive(5);
  const std::string id = Submit("a", RopeOrder()).operation.id;
  store.Watch(nullptr);
  for (const Key& key :
       {OperationKey(id), LedgerKey(id), EventKey(id, 1), OrderKey(id), ShardKey("rope", 0)}) {
    store.Poke(key, {});
    EXPECT_EQ(env.Run(service->checker().Check())->problems.at(0).key,
              NameOf(key.table) + ('/' + key.id));
    EXPECT_TRUE(env.Run(service->checker().Repair())->balanced);
    checker.ExpectCopy(store, "it is as before");
  }
}

}  // namespace
}  // namespace holdfast::orders
