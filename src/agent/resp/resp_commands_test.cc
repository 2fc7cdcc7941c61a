// Tests the quota commands as a client of an ExtensionServer sees them, with a fake limiter and
// without sockets.
#include "agent/resp/resp_commands.h"

#include <deque>
#include <thread>

#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "service/front/resp/extension_session.h"
#include "service/front/resp/resp_parser.h"

namespace holdfast::agent {
namespace {

using limits::Mode;
using limits::Reason;

constexpr const char* kThrottle = "CL.THROTTLE k 15 30 60\r\n";
constexpr const char* kAdmitted = "*5\r\n:0\r\n:16\r\n:15\r\n:-1\r\n:2\r\n";

// Gives every request the same decision, either at once or when the test releases it.
struct ScriptedLimiter final : limits::Limiter {
  void Decide(std::vector<limits::Price> request, BootTime /*deadline*/, Callback done) override {
    prices.push_back(request.at(0));
    held.push_back(std::move(done));
    if (!holds) {
      Release(held.size() - 1);
    }
  }
  void Release(std::size_t index) { std::exchange(held.at(index), nullptr)(std::vector{decision}); }

  limits::Decision decision{.admitted = true,
                            .remaining = 15'000,
                            .reset_after = Seconds(2),
                            .limit = {.tokens = 500, .period = 1, .burst = 16'000}};
  bool holds = false;
  std::vector<limits::Price> prices;
  std::vector<Callback> held;
};

// Plays a service without pools, which responds when the test says so.
struct ScriptedService {
  // Returns the names of the calls since the last time.
  std::string Respond() {
    for (; !responses.empty(); responses.pop_front()) {
      responses.front()();
    }
    return std::exchange(calls, {});
  }

  Status failure;
  std::string calls;
  std::deque<std::function<void()>> responses;
};

class ScriptedAdmin final : public PoolAdmin {
 public:
  explicit ScriptedAdmin(ScriptedService& service) : service_(service) {}

  void DescribePool(const std::string& /*pool*/, Callback<client::Pool> done) override {
    Queue("describe ", [this, done] {
      done(service_.failure.ok() ? Result<client::Pool>(client::Pool{}) : service_.failure.error());
    });
  }
  void SetPool(const std::string& /*pool*/, const client::PoolSpec& /*spec*/,
               Callback<client::SetPoolResult> done) override {
    Queue("set ",
          [done] { done(client::SetPoolResult{.accepted = true, .limit = {}, .in_force = {}}); });
  }
  void OnPoolFound(const std::string& /*pool*/) override { service_.calls += "found "; }

 private:
  void Queue(const char* name, std::function<void()> response) {
    service_.calls += name;
    service_.responses.push_back(std::move(response));
  }

  ScriptedService& service_;
};

class QuotaCommandsTest : public testing::Test, public Clock {
 protected:
  QuotaCommandsTest() { Start(Mode::kLeased); }

  void Start(Mode mode, const std::string& region = "eu") {
    session.reset();
    const auto decide = [this](std::uint64_t pipeline, auto... request) {
      EXPECT_NE(pipeline, 0U);
      limiter.Decide(std::move(request)...);
    };
    commands.emplace(limiter, decide, std::make_unique<ScriptedAdmin>(service), *this,
                     RespFrontOptions{"", "default", {{"eu"}, region}, mode});
    session.emplace(*commands, 1, output, [this] { ++wakes; });
  }

  // Executes inline commands, and returns the replies that are ready.
  std::string Send(std::string_view input) {
    for (resp::RespParser parser; parser.Parse(input) == resp::RespParser::Result::kCommand;
         input.remove_prefix(parser.consumed())) {
      stays_open = session->Execute(parser.arguments());
    }
    return std::exchange(output, {});
  }

  std::string LateReplies() {
    session->TakeLateReplies();
    return std::exchange(output, {});
  }

  BootTime Now() override { return now; }

  BootTime now{Seconds(1000)};
  ScriptedLimiter limiter;
  ScriptedService service;
  std::optional<QuotaCommands> commands;
  std::string output;
  std::optional<resp::ExtensionSession> session;
  int wakes = 0;
  bool stays_open = true;
};

TEST_F(QuotaCommandsTest, AllowIsAnsweredInPlace) {
  EXPECT_TRUE(Send("holdfast.allow api 2.5 KEY ann ACTION charge\r\n")
                  .starts_with("*10\r\n$7\r\nallowed\r\n:1\r\n$4\r\nleft\r\n:15\r\n"));
  const limits::Price& price = limiter.prices.at(0);
  EXPECT_EQ(std::tie(price.pool, price.key, price.cost, price.action),
            std::make_tuple("api", "ann", 2500U, core::TakeAction::kCharge));
  EXPECT_EQ(wakes, 0);
  EXPECT_TRUE(Send("HOLDFAST.ALLOW API\r\n").starts_with("-INVALIDARG"));
  EXPECT_NE(Send("HOLDFAST.ALLOW api NAMESPACE other\r\n").find("field namespace"),
            std::string::npos);
  EXPECT_EQ(limiter.prices.size(), 1U);
  limiter.decision = {.reason = Reason::kAboveLimit};
  EXPECT_NE(Send("HOLDFAST.ALLOW api 17 NAMESPACE default\r\n").find("field cost"),
            std::string::npos);
}

TEST_F(QuotaCommandsTest, AnUnknownPoolIsARefusal) {
  limiter.decision = {.reason = Reason::kNoPool};
  EXPECT_EQ(Send("HOLDFAST.ALLOW api\r\n"),
            "*10\r\n$7\r\nallowed\r\n:0\r\n$4\r\nleft\r\n:0\r\n$6\r\nreason\r\n$8\r\nNO_LEASE\r\n"
            "$14\r\nretry_after_ms\r\n:1000\r\n$5\r\ncause\r\n$7\r\nNO_POOL\r\n");
  EXPECT_TRUE(Send("HOLDFAST.ALLOW api 0\r\n").starts_with("*6\r\n$7\r\nallowed\r\n:1\r\n"));
}

TEST_F(QuotaCommandsTest, RepliesLikeRedis) {
  EXPECT_EQ(Send("PING\r\nSELECT 0\r\nCLIENT SETINFO LIB-NAME x\r\n"), "+PONG\r\n+OK\r\n+OK\r\n");
  EXPECT_EQ(Send("COMMAND COUNT\r\n"), ":2\r\n");
  EXPECT_EQ(Send("cl.throttle k 1 2\r\n"),
            "-ERR wrong number of arguments for 'cl.throttle' command\r\n");
  EXPECT_EQ(Send("HOLDFAST.ALLOW\r\n"),
            "-ERR wrong number of arguments for 'holdfast.allow' command\r\n");
  EXPECT_EQ(Send("GET k\r\n"), "-ERR unknown command 'GET'\r\n");
  EXPECT_TRUE(stays_open);
  EXPECT_EQ(Send("QUIT\r\n"), "+OK\r\n");
  EXPECT_FALSE(stays_open);
}

TEST_F(QuotaCommandsTest, AnHttpRequestClosesTheConnection) {
  EXPECT_EQ(Send("POST / HTTP/1.1\r\n"), "");
  EXPECT_FALSE(stays_open);
}

TEST_F(QuotaCommandsTest, ThrottleCarriesItsDefinition) {
  for (const Mode mode : {Mode::kCentral, Mode::kLocal}) {
    Start(mode, "");
    EXPECT_EQ(Send("CL.THROTTLE k 1 2 3\r\n"), kAdmitted);
    EXPECT_EQ(Send("CL.THROTTLE Ann 15 30 60 2\r\n"), kAdmitted);
    const limits::Price& price = limiter.prices.back();
    EXPECT_EQ(std::tie(price.pool, price.key, price.cost, price.definition->mode),
              std::make_tuple("auto/throttle/15-30-60", "Ann", 2000U, mode));
    EXPECT_EQ(price.definition->spec,
              (core::LimitSpec{.tokens = 30'000, .period = 60, .burst = 16'000, .per_key = true}));
  }
  EXPECT_EQ(service.Respond(), "");
}

TEST_F(QuotaCommandsTest, PipelinedCommandsWaitTogetherAndKeepTheirOrder) {
  Start(Mode::kCentral);
  limiter.holds = true;
  EXPECT_EQ(Send(std::string("PING\r\n") + kThrottle + "ECHO a\r\n" + kThrottle + kThrottle),
            "+PONG\r\n");
  ASSERT_EQ(limiter.held.size(), 3U);
  limiter.holds = false;
  EXPECT_EQ(Send(kThrottle), "");
  std::thread([&] {
    limiter.Release(2);
    limiter.held[1](UnavailableError("gone"));
  }).join();
  EXPECT_EQ(wakes, 1) << "one wake-up serves both replies";
  EXPECT_EQ(LateReplies(), "");
  EXPECT_GT(session->held_back_bytes(), 0U);
  limiter.Release(0);
  EXPECT_EQ(wakes, 2);
  EXPECT_EQ(LateReplies(),
            std::string(kAdmitted) + "$1\r\na\r\n-UNAVAILABLE gone\r\n" + kAdmitted + kAdmitted);
  EXPECT_EQ(session->pending_count() + session->held_back_bytes(), 0U);
}

TEST_F(QuotaCommandsTest, AReplyKeepsTheProtocolVersionOfItsCommand) {
  limiter.holds = true;
  Send("HOLDFAST.ALLOW api\r\nHELLO 3\r\n");
  limiter.Release(0);
  EXPECT_TRUE(LateReplies().starts_with("*10\r\n"));
}

TEST_F(QuotaCommandsTest, ADecisionMayOutliveTheConnectionAndTheServer) {
  limiter.holds = true;
  Send(std::string("HOLDFAST.ALLOW api\r\n") + kThrottle);
  service.Respond();
  session.reset();
  commands.reset();
  limiter.Release(0);
  limiter.Release(1);
  EXPECT_EQ(output, "");
}

TEST_F(QuotaCommandsTest, ANewKeyWaitsForItsPool) {
  EXPECT_EQ(Send(std::string(kThrottle) + "CL.THROTTLE k 15 30 60 2\r\n"), "");
  EXPECT_TRUE(limiter.prices.empty());
  EXPECT_EQ(service.Respond(), "describe set found ");
  EXPECT_EQ(LateReplies(), std::string(kAdmitted) + kAdmitted);
  EXPECT_EQ(limiter.prices.at(0).pool, "throttle/k");
  EXPECT_EQ(limiter.prices.at(1).cost, 2000U);
  EXPECT_EQ(Send(kThrottle), kAdmitted);
  EXPECT_EQ(service.Respond(), "");
}

TEST_F(QuotaCommandsTest, WithoutTheServiceOnlyTheFirstCommandsWait) {
  constexpr const char* kRefused = "*5\r\n:1\r\n:16\r\n:0\r\n:1\r\n:32\r\n";
  service.failure = UnavailableError("");
  EXPECT_EQ(Send(kThrottle), "");
  service.Respond();
  EXPECT_EQ(LateReplies(), kRefused);
  now += Seconds(1);
  EXPECT_EQ(Send(kThrottle), kRefused);
  EXPECT_EQ(service.Respond(), "describe ");
}

TEST_F(QuotaCommandsTest, ALeasedReadOrAnImpossibleQuantityTakesNothing) {
  Send(kThrottle);
  service.Respond();
  LateReplies();
  EXPECT_EQ(Send("CL.THROTTLE k 15 30 60 17\r\n"), "*5\r\n:1\r\n:16\r\n:15\r\n:-1\r\n:2\r\n");
  EXPECT_EQ(limiter.prices.back().cost, 0U);
  EXPECT_EQ(Send("CL.THROTTLE k 15 30 60 0\r\n"), kAdmitted);
  EXPECT_EQ(limiter.prices.back().cost, 0U);
  limiter.decision = {.reason = Reason::kNoLease};
  EXPECT_TRUE(Send("CL.THROTTLE k 15 30 60 0\r\n").starts_with("*5\r\n:1\r\n"));
  EXPECT_EQ(limiter.prices.back().action, core::TakeAction::kCheck) << "it asks for a lease";
}

TEST_F(QuotaCommandsTest, LeasedThrottleNeedsARegion) {
  Start(Mode::kLeased, "");
  EXPECT_NE(Send(kThrottle).find("`--throttle central`"), std::string::npos);
  EXPECT_EQ(service.Respond(), "");
}

}  // namespace
}  // namespace holdfast::agent
