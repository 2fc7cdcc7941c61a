#include "client/library/sharing.h"

#include <memory>
#include <vector>

#include <gtest/gtest.h>

#include "client/library/session_flow.h"
#include "client/library/test_stage.h"
#include "client/library/wire.h"
#include "holdfast/client.h"
#include "holdfast/v1/locks.pb.h"

namespace holdfast::client {
namespace {

TEST(SharedWire, OnlyAnExclusiveRequestIsSentAsAcquire) {
  AcquireRequest request;
  request.resource = "gpus";
  EXPECT_STREQ(Encode(request).method, "/holdfast.v1.Locks/Acquire");

  v1::AcquireSharedRequest sent;
  request.shared = true;
  EXPECT_STREQ(Encode(request).method, "/holdfast.v1.Locks/AcquireShared");
  ASSERT_TRUE(sent.ParseFromString(Encode(request).body));
  EXPECT_FALSE(sent.has_limit() || sent.has_permits());

  request.shared = false;
  request.limit = 4;
  request.permits = 2;
  EXPECT_STREQ(Encode(request).method, "/holdfast.v1.Locks/AcquireShared");
  ASSERT_TRUE(sent.ParseFromString(Encode(request).body));
  EXPECT_EQ(sent.resource(), "gpus");
  EXPECT_EQ(sent.limit(), 4U);
  EXPECT_EQ(sent.permits(), 2U);
}

// Break would revoke every holder.
TEST(SharedWire, ABreakWithAnyTokenIsSentAsBreakHolder) {
  BreakRequest request;
  EXPECT_STREQ(EncodeBreak(request).method, "/holdfast.v1.Locks/Break");
  request.fencing_token = 0;
  EXPECT_STREQ(EncodeBreak(request).method, "/holdfast.v1.Locks/BreakHolder");
}

TEST(SharedWire, TheFenceHasTheGenerationAndTheSlotFenceTheOwnToken) {
  v1::AcquireResponse response;
  response.set_resource("gpus");
  response.mutable_granted()->set_fencing_token(9);
  response.mutable_granted()->mutable_shared()->set_generation(7);
  const auto reader = DecodeAcquire(response.SerializeAsString());
  EXPECT_EQ(reader->fence(), "7@gpus");
  EXPECT_EQ(reader->slot_fence(), "");
  response.mutable_granted()->set_slot(0);
  EXPECT_EQ(DecodeAcquire(response.SerializeAsString())->slot_fence(), "9@gpus/0");
}

// A session that queues locally, with flows for one lock.
struct LocalQueueTest : ::testing::Test {
  LocalQueueTest() {
    SessionGoal goal;
    goal.queue_locally = true;
    session = std::make_shared<SessionFlow>(
        stage.shared, goal, FlowOptions{}, [](const SessionUpdate&) {}, stage.now);
    stage.Play(*session);
    OpenSessionResult opened;
    opened.outcome = SessionOpened{"session-1", "fp", Seconds(30), Seconds(30)};
    stage.Reply(opened);
  }

  LockFlow* Add(bool shared) {
    LockGoal goal;
    goal.acquire.resource = "r";
    goal.acquire.wait = Seconds(10);
    goal.acquire.shared = shared;
    flows.push_back(
        std::make_unique<LockFlow>(stage.shared, goal, FlowOptions{}, session, nullptr, stage.now));
    return flows.back().get();
  }

  Stage stage;
  std::shared_ptr<SessionFlow> session;
  std::vector<std::unique_ptr<LockFlow>> flows;
};

TEST_F(LocalQueueTest, ReadersOverlapButDoNotOvertakeAWriter) {
  LockFlow* first = Add(true);
  LockFlow* second = Add(true);
  LockFlow* writer = Add(false);
  const std::vector<LockFlow*> late_readers = {Add(true), Add(true)};
  Add(false);
  EXPECT_FALSE(first->is_queued() || second->is_queued());
  EXPECT_TRUE(writer->is_queued() && late_readers[0]->is_queued());

  first->Release(stage.now);
  EXPECT_TRUE(session->NextInQueue("r").empty());
  second->Release(stage.now);
  EXPECT_EQ(session->NextInQueue("r"), std::vector<LockFlow*>{writer});
  writer->Release(stage.now);
  EXPECT_EQ(session->NextInQueue("r"), late_readers);
}

// No request of these tests is sent, so the socket need not exist.
struct InvalidModeTest : ::testing::Test {
  InvalidModeTest() {
    ClientOptions options;
    options.endpoints = {"unix:" + ::testing::TempDir() + "absent.sock"};
    client = Client::Create(options).value();
    goal.acquire.resource = "r";
  }

  std::unique_ptr<Client> client;
  LockGoal goal;
};

TEST_F(InvalidModeTest, InvalidOptionsNameTheirField) {
  goal.acquire.permits = 2;
  EXPECT_EQ(client->Acquire(goal.acquire).error().field, "permits");
  goal.acquire.limit = 0;
  EXPECT_EQ(client->Lock(goal)->WaitUntilOver().error->field, "limit");
}

TEST_F(InvalidModeTest, ElectionsAndJobsAreNeverShared) {
  goal.acquire.shared = true;
  EXPECT_EQ(client->Campaign({goal.acquire, "v"}).error().field, "shared");
  const auto job = [](Work&, const std::string&) { return true; };
  EXPECT_EQ(client->RunOnce({goal, {Seconds(60)}}, job).lock.error->field, "shared");
  goal.value = "v";
  EXPECT_EQ(client->Lock(goal)->WaitUntilOver().error->field, "shared");
}

TEST_F(InvalidModeTest, ItemsCannotBeCombinedWithAModeForTheWholeCall) {
  AcquireAllGoal all;
  all.items = {{"a"}};
  all.acquire.limit = 4;
  EXPECT_EQ(client->AcquireAll(all).failed.error->field, "acquire");
}

TEST_F(InvalidModeTest, ARepeatedNameMustNotNeedMorePermitsThanItsLowestLimit) {
  AcquireAllGoal all;
  all.items = {{"a"}, {.resource = "r", .limit = 8, .permits = 3}, {.resource = "r", .limit = 2}};
  EXPECT_EQ(client->AcquireAll(all).failed.error->message,
            "r is repeated: permits is 3, but the limit is 2");
}

}  // namespace
}  // namespace holdfast::client
