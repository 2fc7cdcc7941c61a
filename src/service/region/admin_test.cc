// Tests AdminQueue and the handlers of admin requests.
#include <memory>

#include "service/region/admin_queue.h"
#include "service/region/alias_handler.h"
#include "service/region/namespace_handler.h"
#include "service/region/recovery_handler.h"
#include "service/region/steering_handler.h"
#include "service/region/testing/fake_region.h"

namespace holdfast::region {
namespace {

using core::SteerResult;
using core::SteerVerb;

core::SteerRegions MakeSteer(SteerVerb verb, const char* domain = "", const char* region = "") {
  core::SteerRegions steer;
  steer.verb = verb;
  steer.domain = domain;
  steer.region = region;
  return steer;
}

// Returns nothing while the handler has no result.
std::optional<SteerResult> ResultOf(const std::optional<core::Steered>& steered) {
  return steered.has_value() ? std::optional(steered->result) : std::nullopt;
}

class AdminFixture : public TierFixture {
 protected:
  std::shared_ptr<AdminRequest> MakeRequest(core::CommandBody body) const {
    return std::make_shared<AdminRequest>("a", core::Command{"operator", {}, std::move(body)},
                                          now_);
  }
  // Calls `step` as the controller would, and commits what it proposes and plans, until it
  // responds.
  std::optional<core::NamespaceResult> RunToEnd(
      AdminRequest& request, const std::function<std::optional<AdminResponse>(TierTxn&)>& step) {
    for (int steps = 0; steps < 10; ++steps) {
      TierTxn txn = NewTxn();
      if (const std::optional<AdminResponse> response = step(txn)) {
        return std::get<core::NamespaceChanged>(std::get<core::Outcome>(*response)).result;
      }
      region_.Commit(now_);
      if (!txn.empty()) {
        request.may_have_effect = true;
        RunTxn(txn);
      }
      RenewFor(Millis(10));
    }
    return std::nullopt;
  }
};

class AdminQueueTest : public AdminFixture {
 protected:
  bool Add(std::uint64_t tag) {
    return queue_.Add({1, tag}, {"operator", {}, MakeSteer(SteerVerb::kFreeze, "eu")}, now_);
  }
  ErrorCode ResponseCode(std::size_t index) const {
    return std::get<Error>(region_.responses.at(index).answer).code;
  }

  AdminQueue queue_{region_, "a"};
};

TEST_F(AdminQueueTest, FullQueueRefusesAndARepeatedCommandIsAuditedOnce) {
  for (std::uint64_t tag = 0; tag < AdminQueue::kRequestsMax; ++tag) {
    ASSERT_TRUE(Add(tag));
  }
  EXPECT_FALSE(Add(99));
  EXPECT_EQ(ResponseCode(0), ErrorCode::kOverloaded);
  EXPECT_EQ(region_.proposals.size(), 1U);
}

TEST_F(AdminQueueTest, OutcomeIsUnknownOnlyForARequestWhoseChangesWereSent) {
  Add(1);
  Add(2);
  queue_.OnChangesSent();
  queue_.FailAll("stopped");
  EXPECT_EQ(ResponseCode(0), ErrorCode::kUnknownOutcome);
  EXPECT_EQ(ResponseCode(1), ErrorCode::kUnavailable);
}

TEST_F(AdminQueueTest, WaitingRequestIsNotRunAgainAndALateReplyIsIgnored) {
  Add(1);
  std::vector<InternalClient::Callback> callbacks;
  const AdminQueue::Handler handler = [&](AdminRequest& request) {
    callbacks.push_back(request.Await([](AdminRequest&, engine::Reply&) { ADD_FAILURE(); }));
    return std::nullopt;
  };
  EXPECT_FALSE(queue_.RunOldest(handler, "slow", now_));
  EXPECT_FALSE(queue_.RunOldest(handler, "slow", now_ + AdminQueue::kTimeout - Millis(1)));
  EXPECT_TRUE(queue_.RunOldest(handler, "slow", now_ + AdminQueue::kTimeout));
  EXPECT_EQ(ResponseCode(0), ErrorCode::kUnknownOutcome);
  ASSERT_EQ(callbacks.size(), 1U);
  engine::Reply late;
  callbacks[0](late, now_);
}

class SteeringHandlerTest : public AdminFixture {
 protected:
  SteeringHandlerTest() { Sync(); }

  // Runs one step, and commits its changes.
  std::optional<SteerResult> Step(const core::SteerRegions& steer) {
    TierTxn txn = NewTxn();
    const std::optional<SteerResult> result =
        ResultOf(handler_.Run(*MakeRequest(steer), txn, now_));
    region_.Commit(now_);
    if (!txn.empty()) {
      RunTxn(txn);
    }
    return result;
  }

  PeerRegions peers_{region_, "a"};
  DomainTakeover takeover_{region_, cache_, renewer_, peers_};
  DomainValidity validity_{region_, region_, cache_, membership_, renewer_};
  RunSender runs_{region_, region_, peers_};
  SteeringHandler handler_{region_, region_, cache_, takeover_, validity_, runs_};
};

TEST_F(SteeringHandlerTest, PromotionIgnoresAFreezeAndWaitsForTheOwner) {
  EXPECT_EQ(Step(MakeSteer(SteerVerb::kFreeze, "us")), std::nullopt);
  EXPECT_EQ(Step(MakeSteer(SteerVerb::kFreeze, "us")), SteerResult::kDone);
  const core::SteerRegions promote = MakeSteer(SteerVerb::kPromote, "us");
  RenewRegionB();
  Sync();
  EXPECT_EQ(Step(promote), SteerResult::kRefused);
  RenewFor(kValidity);
  EXPECT_EQ(Step(promote), SteerResult::kPending);
  RenewFor(Seconds(1));
  EXPECT_EQ(Step(promote), std::nullopt);
  validity_.ExtendByRenewal(region_.topology(), now_);
  EXPECT_EQ(Step(promote), SteerResult::kDone);
}

TEST_F(SteeringHandlerTest, MoveStartsADrainUnlessTheTargetIsSilent) {
  const core::SteerRegions move = MakeSteer(SteerVerb::kMove, "eu", "b");
  now_ += kValidity;
  EXPECT_EQ(Step(move), SteerResult::kRefused);
  RenewRegionB();
  Sync();
  EXPECT_EQ(Step(move), std::nullopt);
  EXPECT_EQ(region_.StateOf("eu").successor, "b");
  EXPECT_EQ(Step(move), SteerResult::kPending);
}

TEST_F(SteeringHandlerTest, RegionIsRemovedOnceTheOthersHaveLoggedThatItOwnsNothing) {
  const core::SteerRegions remove = MakeSteer(SteerVerb::kRemove, "", "b");
  EXPECT_EQ(Step(remove), SteerResult::kRefused);
  Write([](TierTxn& txn) {
    ++txn.EditDomain("us").epoch;
    txn.EditDomain("us").owner = "a";
  });
  Sync();
  EXPECT_EQ(Step(remove), SteerResult::kPending);
  TierTxn renewal = NewTxn();
  renewer_.AddRenewal(renewal);
  RunTxn(renewal);
  EXPECT_EQ(Step(remove), std::nullopt);
  EXPECT_EQ(Step(remove), SteerResult::kDone);
}

class NamespaceHandlerTest : public AdminFixture {
 protected:
  NamespaceHandlerTest() { Sync(); }

  std::optional<core::NamespaceResult> Change(core::NamespaceVerb verb, const char* name,
                                              const core::PolicyPatch& patch = {}) {
    const auto request = MakeRequest(core::ChangeNamespace{verb, name, patch});
    return RunToEnd(*request, [&](TierTxn& txn) {
      std::optional<AdminResponse> response = handler_.Run(*request, txn, now_);
      if (verb == core::NamespaceVerb::kDelete) {
        handler_.PlanCleanup(txn, now_);
      }
      return response;
    });
  }

  NamespaceHandler handler_{region_, region_, cache_, renewer_};
};

TEST_F(NamespaceHandlerTest, FirstNamespaceCreatesItsDomainWhichOutlivesIt) {
  EXPECT_EQ(Change(core::NamespaceVerb::kCreate, "asia.x"), core::NamespaceResult::kOk);
  EXPECT_EQ(Change(core::NamespaceVerb::kCreate, "asia.x"), core::NamespaceResult::kExists);
  EXPECT_EQ(Change(core::NamespaceVerb::kDelete, "asia.x"), core::NamespaceResult::kOk);
  const TierSnapshot tier = Read();
  EXPECT_EQ(tier.FindDomain("asia")->owner, "a");
  EXPECT_TRUE(tier.FindDomain("asia")->namespaces.empty());
}

TEST_F(NamespaceHandlerTest, ShorterTtlShortensThePromotionBlockOnlyInALaterCleanup) {
  ASSERT_EQ(Change(core::NamespaceVerb::kCreate, "eu.y"), core::NamespaceResult::kOk);
  core::PolicyPatch patch;
  patch.ttl_max = Seconds(30);
  ASSERT_EQ(Change(core::NamespaceVerb::kSet, "eu.y", patch), core::NamespaceResult::kOk);
  EXPECT_EQ(region_.topology().FindNamespace("eu.y")->promotion_block, Seconds(610));
  TierTxn txn = NewTxn();
  handler_.PlanCleanup(txn, now_);
  RunTxn(txn);
  EXPECT_EQ(region_.topology().FindNamespace("eu.y")->promotion_block, Seconds(40));
}

using AliasHandlerTest = AdminFixture;

TEST_F(AliasHandlerTest, TierKnowsOfAnAliasAndTokensAreRaisedBeforeTheLogAppliesIt) {
  Sync();
  AliasRecorder recorder(region_, region_, cache_.last_read());
  const AliasRestorer restorer(region_, region_);
  AliasHandler handler(region_, region_, cache_, renewer_, recorder, restorer);
  const auto request = MakeRequest(core::SetAlias{{}, "old", "eu.x", 0});
  const auto result = RunToEnd(*request, [&](TierTxn& txn) {
    std::optional<AdminResponse> response = handler.Run(*request, txn, now_);
    if (!region_.proposals.empty()) {
      EXPECT_GT(Read().aliases.record.entries.at(0).local_lock_time, Duration{});
      EXPECT_GT(region_.machine().last_token(), 0U);
    }
    recorder.Plan(txn, now_);
    return response;
  });
  EXPECT_EQ(result, core::NamespaceResult::kOk);
  EXPECT_EQ(Read().aliases.record.entries, (std::vector<AliasEntry>{{"old", "eu.x"}}));
}

class RecoveryHandlerTest : public AdminFixture {
 protected:
  std::optional<SteerResult> Step(std::vector<std::string> without = {}) {
    core::SteerRegions recover = MakeSteer(SteerVerb::kRecover);
    recover.without = std::move(without);
    TierTxn txn = NewTxn();
    const std::optional<SteerResult> result = ResultOf(handler_.Run(recover, txn, now_));
    if (!txn.empty()) {
      RunTxn(txn);
    }
    return result;
  }
  // Stops the tier, and runs the recovery until it has queried region b.
  void StopTierAndQuery() {
    Sync();
    Write([](TierTxn& txn) { txn.EditMeta().stopped = true; });
    Sync();
    EXPECT_EQ(Step(), SteerResult::kPending);
    EXPECT_TRUE(region_.messages.empty());
    now_ += OwnerExpiryTime(kValidity);
    EXPECT_EQ(Step(), SteerResult::kPending);
  }
  void FailQueries() {
    region_.ReplyToMessages([] { return engine::Reply{0, Error{}}; }, now_);
  }

  AliasRestorer restorer_{region_, region_};
  RecoveryHandler handler_{region_, region_, cache_, membership_, renewer_, restorer_};
};

TEST_F(RecoveryHandlerTest, RebuildWithAllRegionsKeepsTheEpochs) {
  StopTierAndQuery();
  const core::RegionsView view{"b", region_.topology(), {{"us", 1}}};
  region_.ReplyToMessages([&] { return engine::Reply{0, core::View(view)}; }, now_);
  EXPECT_EQ(Step(), std::nullopt);
  EXPECT_TRUE(membership_.is_member());
  EXPECT_EQ(region_.topology().era, 2U);
  EXPECT_EQ(region_.topology().FindDomain("eu")->epoch, 1U);
  EXPECT_EQ(region_.topology().FindDomain("us")->epoch, 1U);
}

TEST_F(RecoveryHandlerTest, RebuildWithoutARegionNeedsConsentAndRestartsEveryDomain) {
  StopTierAndQuery();
  FailQueries();
  EXPECT_EQ(Step(), SteerResult::kRefused);
  EXPECT_EQ(Step({"b"}), SteerResult::kPending);
  FailQueries();
  EXPECT_EQ(Step({"b"}), std::nullopt);
  EXPECT_GT(region_.topology().FindDomain("eu")->epoch, 1000U);
  EXPECT_EQ(region_.topology().FindDomain("eu")->floor, kCeilingOfB + (core::Token{1} << 40U));
}

TEST_F(RecoveryHandlerTest, NewLogWaitsForTheOldOneAndStartsAboveItsCeiling) {
  Write([](TierTxn& txn) { txn.EditRegion("a").region.log_id = {7}; });
  Sync();
  EXPECT_EQ(Step(), SteerResult::kPending);
  now_ += OwnerExpiryTime(kValidity);
  EXPECT_EQ(Step(), std::nullopt);
  EXPECT_EQ(region_.topology().FindDomain("eu")->epoch, 2U);
  EXPECT_EQ(region_.topology().FindDomain("eu")->floor, 1000U);
  EXPECT_EQ(region_.topology().FindDomain("us")->epoch, 1U);
}

}  // namespace
}  // namespace holdfast::region
