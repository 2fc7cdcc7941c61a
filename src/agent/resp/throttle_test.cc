// Tests the pool names, the prices and the replies of CL.THROTTLE.
#include "agent/resp/throttle.h"

#include <map>
#include <random>

#include <gtest/gtest.h>

#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

// Parses `key max_burst count period [quantity]`.
Result<Throttle> ParseThrottle(std::vector<std::string_view> words) {
  words.insert(words.begin(), "CL.THROTTLE");
  const auto command = resp::ParseThrottle(words, kLeasedThrottleCountMax);
  return command.ok() ? ToLeasedThrottle(*command) : command.error();
}

TEST(PoolOfKey, IsTheKeyItselfWhereThatIsAName) {
  const std::pair<const char*, std::string> cases[] = {
      {"user:17", "throttle/user:17"},
      {"api/v1/orders", "throttle/api/v1/orders"},
      {"user:Ann@example.com", "throttle/_user:_41nn_40example.com"},
      {"user_17", "throttle/user_17"},
      {"_x", "throttle/__5fx"},
      {"a//b", "throttle/_a_2f_2fb"},
      {"..", "throttle/_.."},
      {"", "throttle/_"},
      {"caf\xc3\xa9", "throttle/_caf_c3_a9"},
  };
  for (const auto& [key, pool] : cases) {
    EXPECT_EQ(PoolOfKey(key), pool);
  }
  EXPECT_EQ(PoolOfKey(std::string(300, 'a')).substr(0, 12), "throttle/__h");
}

TEST(PoolOfKey, APoolHasOnePrice) {
  EXPECT_EQ(ParseThrottle({"k", "4", "30", "60"})->pool, "throttle/k");
  EXPECT_EQ(ParseThrottle({"k", "4", "5", "3600"})->pool, "throttle-1k/k");
  EXPECT_EQ(ParseThrottle({"K", "4", "1", "86400"})->pool, "throttle-1m/__4b");
}

TEST(PoolOfKey, NoTwoKeysShareAPool) {
  constexpr std::string_view kCharacters = "a5_.-/:hA@\xff";
  std::mt19937 random(1);
  std::map<std::string, std::string> keys;
  for (int i = 0; i < 50'000; ++i) {
    std::string key(random() % 6 + (i % 100 == 0 ? 250 : 0), ' ');
    for (char& c : key) {
      c = kCharacters[random() % kCharacters.size()];
    }
    const std::string pool = PoolOfKey(key);
    ASSERT_TRUE(core::ValidateResource(pool).ok()) << pool;
    ASSERT_EQ(keys.try_emplace(pool, key).first->second, key) << pool;
  }
}

TEST(ParseThrottle, ARateIsExactToAThousandth) {
  struct Case {
    const char* words[3];
    QuotaSize limit;
    MilliTokens price;
  };
  const Case cases[] = {
      {{"15", "30", "60"}, {500, 16'000}, 1000},
      {{"0", "1000000", "1"}, {1'000'000'000, 1000}, 1000},
      {{"4", "5", "3600"}, {1388, 5'000'000}, 1'000'000},
      {{"0", "1", "86400"}, {11'574, 1'000'000'000}, 1'000'000'000},
      {{"0", "1", "1000"}, {1, 1000}, 1000},
  };
  for (const Case& c : cases) {
    const auto throttle = ParseThrottle({"key", c.words[0], c.words[1], c.words[2], "2"});
    ASSERT_TRUE(throttle.ok()) << c.words[1];
    EXPECT_EQ(throttle->limit, c.limit) << c.words[1];
    EXPECT_EQ(throttle->price, c.price) << c.words[1];
    EXPECT_EQ(throttle->cost, 2 * c.price) << c.words[1];
  }
}

TEST(ParseThrottle, NamesWhatIsWrong) {
  const std::pair<std::vector<std::string_view>, const char*> cases[] = {
      {{"key", "1000000001", "30", "60"}, "max_burst"},
      {{"key", "1000000000", "1", "1000000000"}, "count"},
  };
  for (const auto& [words, field] : cases) {
    const auto throttle = ParseThrottle(words);
    ASSERT_FALSE(throttle.ok()) << field;
    EXPECT_EQ(throttle.error().field, field);
    EXPECT_FALSE(throttle.error().limit.empty());
  }
}

std::string Written(const char* quantity, const limits::Decision& decision) {
  std::string out;
  resp::RespWriter writer(out, 2);
  WriteThrottleReply(
      LeasedThrottleReply(*ParseThrottle({"key", "15", "30", "60", quantity}), decision), writer);
  return out;
}

TEST(LeasedThrottleReply, FiveIntegersAsRedisCell) {
  EXPECT_EQ(Written("1", {.admitted = true, .remaining = 15'000}),
            "*5\r\n:0\r\n:16\r\n:15\r\n:-1\r\n:2\r\n");
  EXPECT_EQ(Written("1", {.remaining = 250, .retry_after = Millis(1500)}),
            "*5\r\n:1\r\n:16\r\n:0\r\n:2\r\n:32\r\n");
  // A retry never helps, since the quantity exceeds the burst.
  EXPECT_EQ(Written("17", {.remaining = 16'000, .retry_after = Millis(1500)}),
            "*5\r\n:1\r\n:16\r\n:16\r\n:-1\r\n:0\r\n");
}

}  // namespace
}  // namespace holdfast::agent
