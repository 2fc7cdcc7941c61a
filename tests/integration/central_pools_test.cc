// Tests the client library's central pools against a real server.
#include "holdfast/central_pools.h"

#include <atomic>
#include <memory>
#include <string>

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>

#include "holdfast/client.h"
#include "service/core/central/messages.h"
#include "tests/integration/server_fixture.h"

namespace holdfast::client {
namespace {

constexpr LimitSpec kThreeADayPerKey{
    .tokens = 3000, .period_seconds = 86'400, .burst = 3000, .per_key = true};

class CentralPoolsTest : public server::ServerFixture {
 protected:
  void SetUp() override {
    Start();
    ClientOptions options;
    options.endpoints = {server().address()};
    client = std::move(*Client::Create(options));
    ASSERT_TRUE(client->SetCentralPool("api", kThreeADayPerKey)->accepted);
  }

  std::uint64_t WholeTokensLeft(const std::string& key) {
    return client->DescribeCentralPool("api", key)->bucket->remaining / 1000;
  }

  std::unique_ptr<Client> client;
};

TEST_F(CentralPoolsTest, KeepsEveryFieldOfADefinition) {
  const LimitSpec spec{.tokens = 1'000'000,
                       .window = LimitWindow::kMonth,
                       .window_offset_seconds = -3600,
                       .per_key = true,
                       .max_keys = 7,
                       .max_debt = 0,
                       .allow_refund = true,
                       .shadow = true,
                       .allow_when_unavailable = true,
                       .timeout = Millis(80)};
  ASSERT_TRUE(client->SetCentralPool("plan", spec).ok());
  EXPECT_EQ(client->DescribeCentralPool("plan")->spec, spec);
  EXPECT_EQ(client->ListCentralPools("")->pools.size(), 2U);
  EXPECT_EQ(client->ListCentralPools("pl")->pools.at(0).name, "plan");
  EXPECT_TRUE(*client->DropCentralPool("plan"));
  EXPECT_FALSE(*client->DropCentralPool("plan"));
  EXPECT_FALSE(client->DescribeCentralPool("plan")->exists);
}

TEST_F(CentralPoolsTest, TakesAllPricesOrNone) {
  ASSERT_TRUE(client->Take({{"api", "ann", 3000}})->admitted);
  const auto refused = client->Take({{"api", "bob"}, {"api", "ann"}});
  ASSERT_TRUE(refused.ok());
  EXPECT_FALSE(refused->admitted);
  EXPECT_EQ(refused->prices[0].refusal, TakeRefusal::kNone);
  EXPECT_EQ(refused->prices[1].refusal, TakeRefusal::kEmpty);
  EXPECT_GT(refused->retry_after, std::chrono::hours(7));
  EXPECT_LE(refused->retry_after, std::chrono::hours(8));
  EXPECT_EQ(WholeTokensLeft("bob"), 3U);
}

TEST_F(CentralPoolsTest, AMistakeNamesItsFieldAndSpendsNothing) {
  for (const auto& [price, field] : {std::pair{Price{"none", "ann"}, "pool"},
                                     {Price{"api"}, "key"},
                                     {Price{"api", "bob", 4000}, "cost"},
                                     {Price{"api", "bob", 1000, TakeAction::kRefund}, "action"}}) {
    const auto result = client->Take({{"api", "ann"}, price});
    ASSERT_FALSE(result.ok()) << field;
    EXPECT_EQ(result.error().field, field);
  }
  EXPECT_EQ(client->Take({}).error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(WholeTokensLeft("ann"), 3U);
}

TEST_F(CentralPoolsTest, AnyKeyUsesTheBucketThatTheFrontsUse) {
  for (const std::string& key :
       {std::string("\xff\0x", 3), std::string(255, 'k'), std::string(256, 'k')}) {
    ASSERT_TRUE(client->Take({{"api", key}})->admitted);
    EXPECT_EQ(WholeTokensLeft(key), 2U);
    EXPECT_EQ(WholeTokensLeft(core::NormalizeLimitKey(key)), 2U);
  }
}

// Fails every call in a way that leaves its outcome unknown.
class BreakingService : public grpc::CallbackGenericService {
 public:
  std::atomic<int> calls = 0;

 private:
  class Reactor : public grpc::ServerGenericBidiReactor {
   public:
    Reactor() { Finish({grpc::StatusCode::UNAVAILABLE, "the connection broke"}); }
    void OnDone() override { delete this; }
  };

  grpc::ServerGenericBidiReactor* CreateReactor(
      grpc::GenericCallbackServerContext* /*context*/) override {
    ++calls;
    return new Reactor;
  }
};

TEST_F(CentralPoolsTest, NoTakeIsSentTwice) {
  ClientOptions options;
  options.endpoints = {"unix:" + folder() + "/breaking"};
  BreakingService service;
  grpc::ServerBuilder builder;
  builder.AddListeningPort(options.endpoints[0], grpc::InsecureServerCredentials());
  builder.RegisterCallbackGenericService(&service);
  const auto breaking = builder.BuildAndStart();
  ASSERT_NE(breaking, nullptr);
  client = std::move(*Client::Create(options));
  EXPECT_EQ(client->Take({{"api", "ann"}}).error().code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(client->Allow({{"api", "ann"}}).error().code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(service.calls, 2);
}

}  // namespace
}  // namespace holdfast::client
