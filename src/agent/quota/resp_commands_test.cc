// Tests the quota commands as a client of an ExtensionServer sees them, without sockets.
#include "agent/quota/resp_commands.h"

#include <gtest/gtest.h>

#include "service/front/resp/extension_session.h"
#include "service/front/resp/resp_parser.h"

namespace holdfast::agent {
namespace {

constexpr const char* kThrottle = "CL.THROTTLE k 15 30 60\r\n";
constexpr const char* kAdmitted = "*5\r\n:0\r\n:16\r\n:15\r\n:-1\r\n:2\r\n";

class QuotaCommandsTest : public testing::Test {
 protected:
  // With a lease, every pool has 15 tokens left after each request.
  Result<TakeResult> Take(const std::string& pool, MilliTokens cost) {
    takes.emplace_back(pool, cost);
    const QuotaSize lease = has_lease ? QuotaSize{500, 16'000} : QuotaSize{};
    bucket::Decision decision{.admitted = has_lease || cost == 0, .left = has_lease ? 15'000U : 0U};
    if (!decision.admitted) {
      decision.retry_after = Millis(1234);
    } else if (cost > lease.burst) {
      decision = {.verdict = bucket::Verdict::kAbovePool};
    }
    return TakeResult{decision, lease};
  }

  // Reports that each pool that was asked about exists.
  void RespondToPoolRequests() {
    for (const ThrottlePools::Call& call : pools.TakeCalls()) {
      client::Pool pool;
      pool.exists = true;
      pool.spec = {.limit = {500, 16'000}, .regions = {{.name = "eu", .weight = 1, .floor = {}}}};
      pools.OnDescribed(call.pool, pool, now);
    }
  }

  // Executes inline commands, and returns the replies that are ready.
  std::string Send(std::string_view input) {
    for (resp::RespParser parser; parser.Parse(input) == resp::RespParser::Result::kCommand;
         input.remove_prefix(parser.consumed())) {
      stays_open = session.Execute(parser.arguments());
    }
    return std::exchange(output, {});
  }

  // Retries the waiting commands after `delay`, and returns the replies that are ready.
  std::string RetryAfter(Duration delay) {
    now += delay;
    session.RetryPending();
    return std::exchange(output, {});
  }

  bool has_lease = true;
  std::vector<std::pair<std::string, MilliTokens>> takes;
  BootTime now{Seconds(1000)};
  ThrottlePools pools{{.regions = {"eu"}, .region = "eu"}};
  QuotaCommands commands{std::bind_front(&QuotaCommandsTest::Take, this), pools,
                         [this] { return now; }};
  std::string output;
  resp::ExtensionSession session{commands, 1, output};
  bool stays_open = true;
};

TEST_F(QuotaCommandsTest, Allow) {
  EXPECT_EQ(Send("holdfast.allow api 2.5\r\n"),
            "*4\r\n$7\r\nallowed\r\n:1\r\n$4\r\nleft\r\n:15\r\n");
  EXPECT_EQ(takes.back(), std::make_pair(std::string("api"), MilliTokens{2500}));
  EXPECT_EQ(Send("HOLDFAST.ALLOW api 17\r\n").substr(0, 11), "-INVALIDARG");
  EXPECT_EQ(Send("HOLDFAST.ALLOW API\r\n").substr(0, 11), "-INVALIDARG");
  has_lease = false;
  const std::string refused = Send("HELLO 3\r\nHOLDFAST.ALLOW api\r\n");
  EXPECT_NE(refused.find("%4\r\n$7\r\nallowed\r\n:0\r\n"), std::string::npos) << refused;
  EXPECT_NE(refused.find("NO_LEASE\r\n$14\r\nretry_after_ms\r\n:1234\r\n"), std::string::npos);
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

TEST_F(QuotaCommandsTest, ANewKeyWaitsForItsLeaseAndKeepsTheOrder) {
  has_lease = false;
  EXPECT_EQ(Send(std::string("PING\r\n") + kThrottle + "ECHO a\r\n" + kThrottle + "ECHO b\r\n"),
            "+PONG\r\n");
  RespondToPoolRequests();
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(RetryAfter(Millis(10)), "");
  }
  EXPECT_EQ(session.pending_count(), 2U);
  MilliTokens demand = 0;
  for (const auto& [pool, cost] : takes) {
    demand += cost;
  }
  EXPECT_EQ(demand, 2000U) << "each of the two is counted once";
  has_lease = true;
  EXPECT_EQ(RetryAfter(Millis(10)),
            std::string(kAdmitted) + "$1\r\na\r\n" + kAdmitted + "$1\r\nb\r\n");
  EXPECT_EQ(session.pending_count(), 0U);
  EXPECT_EQ(Send(kThrottle), kAdmitted);
}

TEST_F(QuotaCommandsTest, WithoutALeaseItIsRefusedAfterASecond) {
  has_lease = false;
  EXPECT_EQ(Send(kThrottle), "");
  RespondToPoolRequests();
  EXPECT_EQ(RetryAfter(ThrottlePools::kFirstLeaseTimeout).substr(0, 8), "*5\r\n:1\r\n");
  EXPECT_EQ(Send(kThrottle), "*5\r\n:1\r\n:16\r\n:0\r\n:2\r\n:32\r\n") << "later ones do not wait";
  EXPECT_EQ(Send("CL.THROTTLE k 15 30 60 17\r\n"), "*5\r\n:1\r\n:16\r\n:0\r\n:-1\r\n:32\r\n");
}

}  // namespace
}  // namespace holdfast::agent
