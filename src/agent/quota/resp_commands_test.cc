#include "agent/quota/resp_commands.h"

#include <random>

#include <gtest/gtest.h>

namespace holdfast::agent {
namespace {

constexpr const char* kNew = "CL.THROTTLE k 15 30 60\r\n";
constexpr const char* kAdmitted = "*5\r\n:0\r\n:16\r\n:15\r\n:-1\r\n:2\r\n";

class RespTalkTest : public testing::Test {
 protected:
  // Pools have 15 tokens left after each request, as soon as there is a lease.
  Result<Taken> Take(const std::string& pool, MilliTokens cost) {
    asked.emplace_back(pool, cost);
    const QuotaSize lease = has_lease ? QuotaSize{500, 16'000} : QuotaSize{};
    bucket::Decision decision{.admitted = has_lease || cost == 0, .left = has_lease ? 15'000U : 0U};
    if (!decision.admitted) {
      decision.retry_after = Millis(1234);
    } else if (cost > lease.burst) {
      decision = {.verdict = bucket::Verdict::kAbovePool};
    }
    return Taken{decision, lease};
  }

  // Says yes to all that the pools want.
  void Serve() {
    for (const ThrottlePools::Call& call : desk.pools.TakeCalls()) {
      client::Pool pool;
      pool.exists = true;
      pool.spec = {.limit = {500, 16'000}, .regions = {{.name = "eu", .weight = 1, .floor = {}}}};
      desk.pools.OnDescribed(call.pool, pool, now);
    }
  }

  std::string Say(RespTalk& to, const std::string& input) {
    EXPECT_EQ(to.Read(input, now), input.size());
    return to.TakeAnswers();
  }
  std::string Say(const std::string& input) { return Say(talk, input); }

  bool has_lease = true;
  std::vector<std::pair<std::string, MilliTokens>> asked;
  BootTime now{Seconds(1000)};
  RespDesk desk{[this](const std::string& pool, MilliTokens cost) { return Take(pool, cost); },
                ThrottlePools({.regions = {"eu"}, .region = "eu"})};
  RespTalk talk{desk, 1};
};

TEST_F(RespTalkTest, Allow) {
  EXPECT_EQ(Say("holdfast.allow api 2.5\r\n"),
            "*4\r\n$7\r\nallowed\r\n:1\r\n$4\r\nleft\r\n:15\r\n");
  EXPECT_EQ(asked.back(), std::make_pair(std::string("api"), MilliTokens{2500}));
  EXPECT_EQ(Say("HOLDFAST.ALLOW api 17\r\n").substr(0, 11), "-INVALIDARG");
  EXPECT_EQ(Say("HOLDFAST.ALLOW API\r\n").substr(0, 11), "-INVALIDARG");
  has_lease = false;
  const std::string refused = Say("HELLO 3\r\nHOLDFAST.ALLOW api\r\n");
  EXPECT_NE(refused.find("%4\r\n$7\r\nallowed\r\n:0\r\n"), std::string::npos) << refused;
  EXPECT_NE(refused.find("NO_LEASE\r\n$14\r\nretry_after_ms\r\n:1234\r\n"), std::string::npos);
}

TEST_F(RespTalkTest, SpeaksAsRedisDoes) {
  EXPECT_EQ(Say("PING\r\nSELECT 0\r\nCLIENT SETINFO LIB-NAME x\r\n"), "+PONG\r\n+OK\r\n+OK\r\n");
  EXPECT_EQ(Say("COMMAND COUNT\r\n"), ":2\r\n");
  EXPECT_EQ(Say("cl.throttle k 1 2\r\n"),
            "-ERR wrong number of arguments for 'cl.throttle' command\r\n");
  EXPECT_EQ(Say("HOLDFAST.ALLOW\r\n"),
            "-ERR wrong number of arguments for 'holdfast.allow' command\r\n");
  EXPECT_EQ(Say("GET k\r\n"), "-ERR unknown command 'GET'\r\n");
  EXPECT_FALSE(talk.is_over());
  EXPECT_EQ(Say("QUIT\r\nPING\r\n"), "+OK\r\n");
  EXPECT_TRUE(talk.is_over());
  RespTalk broken(desk, 2);
  EXPECT_EQ(Say(broken, "*x\r\n").substr(0, 19), "-ERR Protocol error");
  EXPECT_TRUE(broken.is_over());
  RespTalk page(desk, 3);
  EXPECT_EQ(Say(page, "POST / HTTP/1.1\r\nHOLDFAST.ALLOW api\r\n"), "");
  EXPECT_TRUE(page.is_over());
}

TEST_F(RespTalkTest, ANewKeyWaitsForItsLeaseAndKeepsTheOrder) {
  has_lease = false;
  EXPECT_EQ(Say(""), "");
  talk.Read(std::string("PING\r\n") + kNew + "ECHO a\r\n" + kNew + "ECHO b\r\n", now);
  EXPECT_TRUE(talk.waits());
  Serve();
  for (int i = 0; i < 5; ++i) {
    talk.Retry(now += Millis(10));
  }
  EXPECT_TRUE(talk.waits());
  MilliTokens told = 0;
  for (const auto& [pool, cost] : asked) {
    told += cost;
  }
  EXPECT_EQ(told, 2000U) << "each of the two is counted once";
  has_lease = true;
  talk.Retry(now += Millis(10));
  ASSERT_FALSE(talk.waits());
  EXPECT_EQ(talk.TakeAnswers(),
            std::string("+PONG\r\n") + kAdmitted + "$1\r\na\r\n" + kAdmitted + "$1\r\nb\r\n");
  EXPECT_EQ(Say(kNew), kAdmitted);
}

TEST_F(RespTalkTest, WithoutALeaseItIsRefusedAfterASecond) {
  has_lease = false;
  talk.Read(kNew, now);
  Serve();
  talk.Retry(now += ThrottlePools::kPatience);
  ASSERT_FALSE(talk.waits());
  EXPECT_EQ(talk.TakeAnswers().substr(0, 8), "*5\r\n:1\r\n");
  EXPECT_EQ(Say(kNew), "*5\r\n:1\r\n:16\r\n:0\r\n:2\r\n:32\r\n") << "later ones do not wait";
  EXPECT_EQ(Say("CL.THROTTLE k 15 30 60 17\r\n"), "*5\r\n:1\r\n:16\r\n:0\r\n:-1\r\n:32\r\n");
}

TEST_F(RespTalkTest, AnyPiecesGiveTheSameAnswers) {
  talk.Read(kNew, now);
  Serve();
  talk.Retry(now);
  talk.TakeAnswers();
  const std::string input = std::string("*2\r\n$14\r\nHOLDFAST.ALLOW\r\n$3\r\napi\r\n") + kNew +
                            "\r\n*1\r\n$4\r\nPING\r\nCL.THROTTLE k 15 30\r\nHELLO 3\r\n" +
                            "HOLDFAST.ALLOW api 3\r\nQUIT\r\n";
  RespTalk whole(desk, 1);
  const std::string answers = Say(whole, input);
  std::mt19937 random(1);
  for (int run = 0; run < 500; ++run) {
    RespTalk pieces(desk, 1);
    std::string left;
    std::string got;
    for (std::size_t at = 0; at < input.size();) {
      const std::size_t size = std::min<std::size_t>(random() % 40 + 1, input.size() - at);
      left += input.substr(at, size);
      at += size;
      left.erase(0, pieces.Read(left, now));
      got += pieces.TakeAnswers();
    }
    ASSERT_EQ(got, answers) << run;
  }
}

}  // namespace
}  // namespace holdfast::agent
