// Tests the client library's central pools against a real server.
#include "holdfast/central_pools.h"

#include <atomic>
#include <memory>
#include <set>
#include <stop_token>
#include <string>
#include <thread>

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>

#include "common/process/free_port.h"
#include "holdfast/client.h"
#include "service/core/central/messages.h"
#include "tests/integration/server_fixture.h"
#include "tests/support/wait_until.h"

namespace holdfast::client {
namespace {

constexpr LimitSpec kThreeADayPerKey{
    .tokens = 3000, .period_seconds = 86'400, .burst = 3000, .per_key = true};

class CentralPoolsTest : public server::ServerFixture {
 protected:
  void SetUp() override {
    // The port must still be free when a test starts the server again.
    config().listen = "127.0.0.1:" + std::to_string(*bench::FreePort());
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

TEST_F(CentralPoolsTest, PlansAreSetAndListedByPage) {
  const KeyPlan plan{.tokens = 9000, .period_seconds = 86'400, .burst = 9000};
  const std::string long_key(40, 'k');
  ASSERT_TRUE(client->SetCentralPool("api", kThreeADayPerKey, {}, true).ok());
  EXPECT_EQ(client->SetKeyPlans("api", {{"ann", plan}, {"bob", plan}})->added, 2U);
  EXPECT_EQ(client->SetKeyPlans("api", {{"bob"}})->removed, 1U);
  ASSERT_TRUE(client->Take({{"api", long_key}})->admitted);
  EXPECT_EQ(client->Take({{"api", "ann", 5000}})->binding.limit, 9000U);

  const auto pool = client->DescribeCentralPool("api", "ann");
  EXPECT_TRUE(pool->store_keys);
  EXPECT_EQ(pool->plans, 1U);
  EXPECT_EQ(pool->usage->plan, plan);
  EXPECT_EQ(pool->usage->current.limit, 9000U);
  std::set<std::string> keys;
  ListKeyUsageRequest request{.pool = "api", .page_size = 1};
  do {
    const auto page = client->ListKeyUsage(request);
    ASSERT_EQ(page->keys.size(), 1U);
    keys.insert(page->keys[0].key);
    request.page_token = page->next_page_token;
  } while (!request.page_token.empty());
  EXPECT_TRUE(keys.contains("ann") && keys.contains(long_key));
}

TEST_F(CentralPoolsTest, ADecisionHasItsBindingPriceAndHeaders) {
  // This window lasts until the year 2033.
  const LimitSpec spec{.tokens = 10'000,
                       .period_seconds = 1'000'000'000,
                       .window = LimitWindow::kFixed,
                       .allow_refund = true};
  ASSERT_TRUE(client->SetCentralPool("all", spec).ok());
  const auto both =
      client->Take({{.pool = "api", .key = "ann", .hash_key = true}, {"all", "", 6000}});
  ASSERT_TRUE(both.ok() && both->admitted && both->counted);
  EXPECT_EQ(both->binding.used, 6000U);
  EXPECT_EQ(both->binding.limit, 10'000U);
  ASSERT_EQ(both->headers.size(), 2U);
  EXPECT_EQ(both->headers[1].second, R"("api";q=3;w=86400, "all";q=10;w=1000000000)");
  EXPECT_EQ(WholeTokensLeft(HashLimitKey("ann")), 2U);

  const auto refused = client->Take({{"all", "", 6000}});
  ASSERT_EQ(refused->headers.size(), 3U);
  EXPECT_EQ(refused->headers[0].second, "\"rate\";r=4;t=" + refused->headers[2].second);
  const std::int64_t window = both->binding.window.value();
  EXPECT_EQ(client->Take({{"all", "", 1000, TakeAction::kRefund, 0}})->binding.used, 6000U);
  EXPECT_EQ(client->Take({{"all", "", 1000, TakeAction::kRefund, window}})->binding.used, 5000U);
}

TEST_F(CentralPoolsTest, AWaitSleepsUntilItsTurnOrAStop) {
  ASSERT_TRUE(
      client->SetCentralPool("fast", {.tokens = 5000, .period_seconds = 1, .burst = 1000}).ok());
  const auto begun = std::chrono::steady_clock::now();
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(client->Take({{"fast"}}, {}, {.wait = Seconds(5)})->admitted);
  }
  EXPECT_GE(std::chrono::steady_clock::now() - begun, Millis(390));

  ASSERT_TRUE(client->Take({{"api", "ann", 3000}})->admitted);
  EXPECT_FALSE(client->Take({{"api", "ann"}}, {}, {.wait = Seconds(5)})->admitted);
  const std::jthread waiter([this](const std::stop_token& stop) {
    const auto result =
        client->Take({{"api", "ann"}}, {}, {.wait = std::chrono::hours(9), .stop = stop});
    EXPECT_TRUE(result.ok() && result->cancelled && !result->admitted);
  });
  EXPECT_TRUE(testing_support::WaitUntil(
      [this] { return client->DescribeCentralPool("api", "ann")->bucket->debt > 0; }));
}

TEST_F(CentralPoolsTest, AnOutageIsDecidedAtOnceAndEnds) {
  const TakeOptions allowing{.timeout = std::chrono::hours(1),
                             .on_unavailable = OnUnavailable::kAllow};
  Stop();
  const auto admitted = client->Take({{"api", "ann"}}, {}, allowing);
  ASSERT_TRUE(admitted.ok() && admitted->admitted);
  EXPECT_FALSE(admitted->counted || admitted->binding.limit.has_value());
  EXPECT_EQ(admitted->binding.refusal, TakeRefusal::kUnavailable);
  EXPECT_FALSE(client->Take({{"api", "ann", 1000, TakeAction::kRefund}}, {}, allowing)->admitted);
  const auto denied = client->Take({{"api", "ann"}}, {}, {.on_unavailable = OnUnavailable::kDeny});
  EXPECT_FALSE(denied->admitted);
  EXPECT_EQ(denied->headers.at(0).first, "Retry-After");
  EXPECT_EQ(client->Take({{"api", "ann"}}, {}, {.timeout = std::chrono::hours(1)}).error().code,
            ErrorCode::kUnavailable);
  Start();
  EXPECT_TRUE(testing_support::WaitUntil([&] {
    return client->Take({{"api", "ann"}}, {}, allowing)->counted;
  }));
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
