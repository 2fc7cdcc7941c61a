// The rows of "What happens when" in docs/ORDERS.md, and other single situations. The judge of the
// simulator watches each.
#include <gtest/gtest.h>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "orders/core/audit_log.h"
#include "orders/core/consistency.h"
#include "orders/core/reconciler.h"
#include "orders/core/stock.h"
#include "orders/core/backlog.h"
#include "tools/orders_sim/invariant_checker.h"

namespace holdfast::orders {
namespace {

using Is = Outcome::Is;

class Scenario : public ::testing::Test, public Store, public Sink {
 public:
  Scenario() {
    log::SetLevel(log::Level::kNone);
    site.Watch([this](const std::vector<Key>& keys) { judge.Changed(keys); });
    shop.emplace(Settings(), *this, world);
  }
  ~Scenario() override { EXPECT_EQ(judge.broken().substr(0, judge.broken().find(':')), broken); }

  Task<Answer> Ask(const Question& question) override {
    std::optional<Answer> answer = instead ? instead(question) : std::nullopt;
    co_return answer.has_value() ? *answer : Land(question);
  }
  Task<Delivery> Deliver(const Event& event) override {
    judge.Sent(event);
    if (const auto found = troubles.find(event.aggregateid); found != troubles.end()) {
      const Delivery::Is trouble =
          found->second;  // The test may clear `troubles` during the pause.
      co_await world.Pause(slowness);
      co_return Delivery{trouble, "no"};
    }
    judge.Acknowledged(event);
    delivered.push_back(event.id);
    co_return Delivery();
  }

  Answer Land(const Question& question) { return site.Ask(question).Take(); }
  // The next so many questions of that type do not arrive, unless `what` sees to it.
  template <typename Type>
  void Meet(int times, const std::function<std::optional<Answer>(const Question&)>& what) {
    instead = [this, times, what](const Question& question) mutable -> std::optional<Answer> {
      if (!std::holds_alternative<Type>(question) || times-- <= 0) {
        return std::nullopt;
      }
      met.push_back(question);
      return what(question);
    };
  }
  template <typename Type>
  void Reply(int times, const Answer& answer) {
    Meet<Type>(times, [answer](const Question&) { return answer; });
  }

  Outcome Send(const std::string& key, const Request& request, Shop* other = nullptr) {
    const Wish wish{"shop", key, request};
    Outcome outcome = world.Run(Submit(other != nullptr ? *other : *shop, wish));
    judge.Told(wish, outcome);
    return outcome;
  }
  static Request OfRope(std::int64_t units = 1, Kind kind = Kind::kBuy) {
    return {.kind = kind, .customer = "c", .currency = "EUR", .lines = {{"rope", units, 100}}};
  }
  void Receive(std::int64_t units, std::int64_t shards = 1, const std::string& item = "rope") {
    Send(std::to_string(world.Draw()),
         {.kind = Kind::kReceive, .item = item, .quantity = units, .shards = shards});
  }
  Operation LeftOpen() {
    Receive(5);
    Reply<Transaction>(1000, {Verdict::kUnknown});
    const Outcome outcome = Send("a", OfRope());
    EXPECT_EQ(outcome.is, Is::kOpen);
    instead = nullptr;
    return outcome.operation;
  }
  // The only unit of two shards is in the other one whenever one is read for the first time.
  Outcome BuyMovingUnit() {
    Receive(2, 2);
    std::array<std::string, 2> orders;
    for (const char* key : {"x", "y"}) {
      const Entry entry = *FromJson<Entry>(Send(key, OfRope()).operation.entry);
      orders.at(static_cast<std::size_t>(entry.changes[0].shard)) = entry.operation;
    }
    Shop other({}, site, world);
    int moves = 0;
    const auto move_away_from = [&](std::size_t shard) {
      if (orders[1 - shard].empty()) {
        return;
      }
      Send(std::to_string(++moves),
           {.kind = Kind::kCancel, .order = std::exchange(orders[1 - shard], "")}, &other);
      while (orders[shard].empty()) {
        const Entry entry =
            *FromJson<Entry>(Send(std::to_string(++moves), OfRope(), &other).operation.entry);
        if (entry.changes[0].shard == static_cast<std::int64_t>(shard)) {
          orders[shard] = entry.operation;
        } else {
          Send(std::to_string(++moves), {.kind = Kind::kCancel, .order = entry.operation}, &other);
        }
      }
    };
    move_away_from(0);
    instead = [&, looks = 0](const Question& question) mutable {
      const auto* transaction = std::get_if<Transaction>(&question);
      const Key* key =
          transaction != nullptr ? &(*transaction)[1].key : std::get_if<Key>(&question);
      if (key != nullptr && key->table == Table::kStock && ++looks <= 5) {  // the guess, two rounds
        move_away_from(static_cast<std::size_t>(SplitKey(key->id).second));
      }
      return std::nullopt;
    };
    return Send("a", OfRope());
  }

  Counts Rope() { return ShardOf(site.Peek(ShardKey("rope", 0))).counts; }
  Operation Stored(const std::string& id) { return *OperationOf(site.Peek(OperationKey(id))); }
  std::vector<Decision> Reconcile(std::size_t limit = 100, bool dry_run = false) {
    return world.Run(ReconcileOnce(*shop, limit, dry_run))->decisions;
  }
  Survey Surveyed() { return *world.Run(TakeSurvey(*shop)); }

  VirtualWorld world{1};
  Site site{world, true};
  Judge judge{site};
  std::string broken;
  std::function<std::optional<Answer>(const Question&)> instead;
  std::vector<Question> met;
  std::map<std::string, Delivery::Is> troubles;  // by order
  Duration slowness = Millis(1);
  std::vector<std::string> delivered;
  std::optional<Shop> shop;
};

TEST_F(Scenario, LostReply) {
  Receive(5);
  Meet<Transaction>(1, [&](const Question& question) {
    Land(question);
    return Answer{Verdict::kUnknown};
  });
  const Operation operation = Send("a", OfRope()).operation;
  EXPECT_EQ(operation.state, State::kCommitted);
  EXPECT_EQ(Rope().sold, 1);
  EXPECT_EQ(shop->meter.token_replays, 1);
  EXPECT_EQ(world.Run(ReadAudit(*shop, operation.id))->at(0).attempts.at(0).answer,
            Conclusion::kUnknown);
}

TEST_F(Scenario, LastUnit) {
  Receive(1);
  Meet<Transaction>(1, [&](const Question& question) {
    Land(question);
    site.ForgetTokens();
    return Answer{Verdict::kUnknown};
  });
  EXPECT_EQ(Send("a", OfRope()).operation.state, State::kCommitted);
  EXPECT_EQ(shop->meter.guard_replays, 1);
}

TEST_F(Scenario, Repeat) {
  Receive(1);
  const Outcome bought = Send("a", OfRope());
  const Outcome failed = Send("b", OfRope());
  Receive(1);
  world.Pass(Seconds(86'400));
  EXPECT_EQ(Send("a", OfRope()).operation.entry, bought.operation.entry);
  EXPECT_EQ(Send("b", OfRope()).operation.failure, failed.operation.failure);
  EXPECT_EQ(world.Run(Submit(*shop, {"shop", "a", OfRope(2)})).is, Is::kMismatch);
  EXPECT_EQ(Rope().sold, 1);
}

TEST_F(Scenario, SilentPut) {
  Receive(5);
  Reply<Write>(1000, {Verdict::kUnknown});
  EXPECT_EQ(Send("a", OfRope()).is, Is::kUnsure);
  instead = nullptr;
  world.Pass(Seconds(10));
  Land(met.front());
  EXPECT_EQ(Reconcile().at(0).state, State::kCommitted);
  EXPECT_TRUE(Send("a", OfRope()).replayed);
}

TEST_F(Scenario, SilentCommit) {
  const Operation operation = LeftOpen();
  EXPECT_TRUE(Reconcile().empty());
  world.Pass(Seconds(10));
  EXPECT_EQ(Reconcile(100, true).at(0).action, Action::kGoOn);
  EXPECT_EQ(Surveyed().reconciling, 1);
  EXPECT_EQ(Reconcile().at(0).state, State::kCommitted);
  EXPECT_EQ(Conclude(Land(met.front())), Conclusion::kGuardFailed);
  EXPECT_EQ(Stored(operation.id).ended_by, "reconciler");
}

TEST_F(Scenario, Crash) {
  Receive(5);
  Reply<Transaction>(1, {Verdict::kUnknown});
  EXPECT_FALSE(Submit(*shop, {"shop", "a", OfRope()}).done());
  shop.emplace(Settings(), *this, world);
  world.Pass(Millis(9999));
  EXPECT_EQ(Send("a", OfRope()).is, Is::kRunning);
  world.Pass(Millis(1));
  EXPECT_EQ(Send("a", OfRope()).operation.state, State::kCommitted);
}

TEST_F(Scenario, LateCopy) {
  LeftOpen();
  world.Pass(Seconds(3600));
  EXPECT_EQ(Reconcile().at(0).state, State::kFailed);
  EXPECT_EQ(Conclude(Land(met.front())), Conclusion::kGuardFailed);
  EXPECT_EQ(FromJson<Failure>(Send("a", OfRope()).operation.failure)->reason, "TOO_LATE");
}

TEST_F(Scenario, CopyBeforeFailure) {
  const Operation operation = LeftOpen();
  Land(met.front());
  EXPECT_EQ(world.Run(GiveUp(*shop, operation, {"GIVEN_UP", ""}, "operator")).state,
            State::kCommitted);
}

TEST_F(Scenario, ACopyOfAFormerOperationOfTheKeyDoesNothing) {
  const Operation former = LeftOpen();
  site.Poke(OperationKey(former.id), {});  // failed, and removed
  site.Watch(nullptr);
  EXPECT_NE(LeftOpen().id, former.id);
  EXPECT_EQ(Conclude(Land(met.front())), Conclusion::kGuardFailed);
}

TEST_F(Scenario, Conflicts) {
  Receive(5);
  Reply<Transaction>(1000, {Verdict::kRefused, {Reason::kNone, Reason::kConflict}});
  EXPECT_EQ(Send("a", OfRope()).is, Is::kOpen);
  EXPECT_LE(met.size(), 40U);
  EXPECT_LE(world.Ticks().time_since_epoch(), Seconds(8));
  EXPECT_EQ(RequestOf(met.front(), "t").body, RequestOf(met.back(), "t").body);
  EXPECT_EQ(shop->meter.conflicts.keys().at("stock/rope/0").count, std::ssize(met));
  Reply<Transaction>(3, {Verdict::kThrottled});
  EXPECT_EQ(Send("b", OfRope()).operation.state, State::kCommitted);
}

TEST_F(Scenario, InProgress) {
  Receive(5);
  Reply<Transaction>(1, {Verdict::kInProgress});
  EXPECT_EQ(Send("a", OfRope()).operation.state, State::kCommitted);
  EXPECT_GE(world.Ticks().time_since_epoch(), Seconds(5));
}

TEST_F(Scenario, Rejected) {
  Receive(5);
  Reply<Transaction>(1, {.verdict = Verdict::kRejected, .text = "no table"});
  const Outcome outcome = Send("a", OfRope());
  EXPECT_EQ(outcome.is, Is::kOpen);
  EXPECT_EQ(Surveyed().attention, 1);
  shop->tasks.Add(KeepReconciling(*shop));
  world.Pass(Seconds(62));
  EXPECT_EQ(Stored(outcome.operation.id).state, State::kCommitted);
  EXPECT_EQ(Surveyed().attention, 0);
}

TEST_F(Scenario, ConfirmMeetsExpiry) {
  Receive(5);
  const std::string order = Send("a", OfRope(2, Kind::kReserve)).operation.id;
  SkewedWorld ahead(world);
  ahead.Jump(Seconds(901));
  Shop other({.reconcile_after = Seconds(1000)}, site, ahead);
  Meet<Transaction>(1, [&](const Question&) {
    EXPECT_EQ(world.Run(ReconcileOnce(other, 100, false))->decisions.at(0).action, Action::kExpire);
    return std::nullopt;
  });
  const Outcome confirmed = Send("b", {.kind = Kind::kConfirm, .order = order});
  EXPECT_EQ(FromJson<Failure>(confirmed.operation.failure)->reason, "WRONG_STATE");
  EXPECT_EQ(Rope(), (Counts{.received = 5, .available = 5}));
}

TEST_F(Scenario, AnExpiryIsNeverGivenUp) {
  Receive(5);
  const std::string order = Send("a", OfRope(2, Kind::kReserve)).operation.id;
  world.Pass(Seconds(901));
  Reply<Transaction>(1000, {Verdict::kUnknown});
  EXPECT_EQ(Reconcile().at(0).state, State::kPending);
  instead = nullptr;
  world.Pass(Seconds(7200));
  EXPECT_FALSE(
      world.Run(Resolve(*shop, {Action::kFail, HashOfKey("", "expire/" + order + "/1")}, "me"))
          .ok());
  EXPECT_EQ(Reconcile().at(0).state, State::kCommitted);
  EXPECT_EQ(Rope().available, 5);
}

TEST_F(Scenario, MovingUnit) {
  EXPECT_EQ(BuyMovingUnit().operation.state, State::kCommitted);
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST_F(Scenario, OneRoundOfReadsWouldStrandIt) {
  const PlantBug bug(Bug::kSoldOutAtFirstLook);
  EXPECT_EQ(BuyMovingUnit().operation.state, State::kFailed);
  broken = "no unit is stranded";
}
#endif

TEST_F(Scenario, UnitsInMoreShardsThanATransactionHasAreGathered) {
  Request request{.customer = "c", .currency = "EUR"};
  for (const char* item : {"a", "b", "c"}) {
    Receive(64, 64, item);
    request.lines.push_back({item, 64, 1});
  }
  EXPECT_EQ(Send("a", request).operation.state, State::kCommitted);
  EXPECT_EQ((shop->meter.ended[{Kind::kGather, State::kCommitted}]), 2);
}

TEST_F(Scenario, RefusedEvent) {
  Receive(5);
  const std::string order = Send("a", OfRope()).operation.id;
  Send("b", {.kind = Kind::kCancel, .order = order});
  Send("c", OfRope());
  troubles[order] = Delivery::Is::kRefused;
  shop->tasks.Add(KeepRelaying(*shop, *this));
  world.Pass(Seconds(5));
  EXPECT_EQ(delivered.size(), 2U);
  EXPECT_EQ(Surveyed().refused, 2);
  troubles.clear();
  delivered.clear();
  EXPECT_EQ(*world.Run(Resend(*shop, order, "me", "mended")), 2);
  world.Pass(Seconds(5));
  EXPECT_EQ(delivered, (std::vector{order + "/1", order + "/2"}));
}

TEST_F(Scenario, FailingEvents) {
  Receive(1000);
  slowness = Seconds(10);
  troubles[Send("slow", OfRope()).operation.id] = Delivery::Is::kFailed;
  shop->tasks.Add(KeepRelaying(*shop, *this));
  for (int i = 0; i < 200; ++i) {
    const std::string order = Send(std::to_string(i), OfRope()).operation.id;
    world.Pass(Millis(1500));
    ASSERT_EQ(std::count(delivered.begin(), delivered.end(), order + "/1"), 1);
  }
  EXPECT_EQ(Surveyed().refused, 1);
  troubles.clear();
  world.Pass(Seconds(75));
  EXPECT_TRUE(judge.StillOpen().empty());
}

TEST_F(Scenario, ASinkThatIsDownPutsNothingAsideAndIsCaughtUpWith) {
  Receive(1000);
  site.Watch(nullptr);
  for (int i = 0; i < 700; ++i) {
    troubles[Send(std::to_string(i), OfRope()).operation.id] = Delivery::Is::kFailed;
  }
  shop->tasks.Add(KeepRelaying(*shop, *this));
  world.Pass(Seconds(70));
  EXPECT_LE(shop->meter.events["failed"], 72 * 256);
  EXPECT_EQ(Surveyed().refused, 0);
  troubles.clear();
  world.Pass(Seconds(2));
  EXPECT_EQ(Surveyed().unsent, 0);
}

TEST_F(Scenario, AnEventBehindAGapWaitsForPeople) {
  Receive(5);
  const std::string order = Send("a", OfRope()).operation.id;
  Send("b", {.kind = Kind::kCancel, .order = order});
  site.Poke(EventKey(order, 1), {});
  shop->tasks.Add(KeepRelaying(*shop, *this));
  world.Pass(Seconds(5));
  EXPECT_EQ(delivered.size(), 1U);
  EXPECT_EQ(Surveyed().refused, 1);
}

TEST_F(Scenario, IdleLeader) {
  struct Follows : Peers {
    bool Leads() override { return false; }
    Task<std::shared_ptr<void>> Lock(const std::string& /*item*/) override { co_return nullptr; }
  } follows;
  const Operation operation = LeftOpen();
  Shop follower({}, site, world, &follows);
  follower.tasks.Add(KeepReconciling(follower));
  follower.tasks.Add(KeepRelaying(follower, *this));
  world.Pass(Seconds(20));
  EXPECT_FALSE(Stored(operation.id).has_ended());
  world.Pass(Seconds(80));
  EXPECT_TRUE(judge.StillOpen().empty());
}

TEST_F(Scenario, APassIsBoundedAndDoesNothingWithoutItsAuditRow) {
  Receive(50);
  Reply<Transaction>(1000, {Verdict::kUnknown});
  for (int i = 0; i < 20; ++i) {
    Send(std::to_string(i), OfRope());
  }
  world.Pass(Seconds(10));
  Reply<Write>(1000, {Verdict::kRejected});
  EXPECT_FALSE(world.Run(ReconcileOnce(*shop, 100, false)).ok());
  instead = nullptr;
  EXPECT_EQ(Reconcile(7).size(), 7U);
  EXPECT_EQ(Rope().sold, 7);
}

TEST_F(Scenario, TheBooksMissNoRecord) {
  Receive(5);
  const std::string id = Send("a", OfRope()).operation.id;
  site.Watch(nullptr);
  for (const Key& key :
       {OperationKey(id), LedgerKey(id), EventKey(id, 1), OrderKey(id), ShardKey("rope", 0)}) {
    site.Poke(key, {});
    EXPECT_EQ(world.Run(CheckBooks(*shop))->flaws.at(0).key, NameOf(key.table) + ('/' + key.id));
    EXPECT_TRUE(world.Run(RepairBooks(*shop))->balanced);
    judge.ExpectCopy(site, "it is as before");
  }
}

}  // namespace
}  // namespace holdfast::orders
