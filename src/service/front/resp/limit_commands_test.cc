// Tests the arguments and replies of the rate limit commands. CL.THROTTLE is compared with a model
// of the generic cell rate algorithm (GCRA), which redis-cell implements.
#include "service/front/resp/limit_commands.h"

#include <map>
#include <random>
#include <set>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "service/core/central/limit_meter.h"

namespace holdfast::resp {
namespace {

using Words = std::vector<std::string_view>;
using limits::Reason;

std::string FiveIntegers(int limited, std::int64_t limit, std::int64_t remaining,
                         std::int64_t retry, std::int64_t reset) {
  return fmt::format("*5\r\n:{}\r\n:{}\r\n:{}\r\n:{}\r\n:{}\r\n", limited, limit, remaining, retry,
                     reset);
}

std::string ThrottleText(std::uint64_t limit, const limits::Decision& decision) {
  std::string text;
  RespWriter writer(text, 2);
  WriteThrottleDecision(limit, decision, writer);
  return text;
}

// One key of GCRA. Times are multiplied by `count`, so that the emission interval is an integer.
class GcraModel {
 public:
  GcraModel(std::int64_t max_burst, std::int64_t count, std::int64_t period)
      : limit_(max_burst + 1), count_(count), interval_(period * 1000) {}

  std::string Throttle(std::int64_t now_millis, std::int64_t quantity) {
    const std::int64_t now = now_millis * count_;
    const std::int64_t tolerance = interval_ * limit_;
    arrival_ = std::max(arrival_, now);
    const std::int64_t early = arrival_ + quantity * interval_ - tolerance - now;
    const bool limited = early > 0;
    arrival_ += limited ? 0 : quantity * interval_;
    const std::int64_t ttl = arrival_ - now;
    return FiveIntegers(limited ? 1 : 0, limit_, (tolerance - ttl) / interval_,
                        limited && quantity <= limit_ ? SecondsOf(early) : -1, SecondsOf(ttl));
  }

 private:
  std::int64_t SecondsOf(std::int64_t time) const { return (time / count_ + 999) / 1000; }

  std::int64_t limit_;
  std::int64_t count_;
  std::int64_t interval_;
  std::int64_t arrival_ = 0;  // The theoretical arrival time.
};

// One key, decided with the arithmetic of central pools and local limits.
class MeteredKey {
 public:
  explicit MeteredKey(std::vector<std::string> limit) : limit_(std::move(limit)) {}

  std::string Throttle(std::int64_t now_millis, std::int64_t quantity) {
    const std::string amount = std::to_string(quantity);
    const auto command =
        ParseThrottle({"CL.THROTTLE", "k", limit_[0], limit_[1], limit_[2], amount});
    const Timestamp now = Timestamp{} + Millis(now_millis);
    if (!meter_.has_value()) {
      meter_.emplace(ThrottleSpec(*command), now);
    }
    EXPECT_FALSE(meter_->Advance(now, {}));
    core::BucketChange change;
    change.Add(core::TakeAction::kTake, ThrottlePrice(*command).cost);
    const core::LimitMeter::Decision decision = meter_->Decide(full_at_, true, change);
    full_at_ = decision.full_at;
    return ThrottleText(command->max_burst + 1,
                        limits::ToDecision(meter_->Describe(full_at_, decision.verdict, change),
                                           limits::Mode::kCentral));
  }

 private:
  std::vector<std::string> limit_;
  std::optional<core::LimitMeter> meter_;
  core::FineTokens full_at_ = 0;
};

TEST(ThrottleReplies, MatchGcra) {
  std::mt19937 random(30);
  const auto below = [&](std::int64_t end) { return static_cast<std::int64_t>(random()) % end; };
  const std::vector<std::int64_t> periods{1, 7, 60, 3600, 86'400};
  std::map<char, int> outcomes;
  for (int run = 0; run < 300; ++run) {
    const std::int64_t max_burst = below(20);
    const std::int64_t count = 1 + below(100);
    const std::int64_t period = periods[static_cast<std::size_t>(below(5))];
    GcraModel model(max_burst, count, period);
    MeteredKey key({std::to_string(max_burst), std::to_string(count), std::to_string(period)});
    std::int64_t now = 0;
    for (int step = 0; step < 100; ++step) {
      now += below(3) == 0 ? 0 : below(period * 4000 / count + 2);
      const std::int64_t quantity = below(4) == 0 ? below(max_burst + 5) : 1;
      const std::string expected = model.Throttle(now, quantity);
      ASSERT_EQ(key.Throttle(now, quantity), expected) << "run " << run << ", step " << step;
      ++outcomes[expected[5]];
    }
  }
  EXPECT_GT(outcomes['0'], 3000);
  EXPECT_GT(outcomes['1'], 3000);
}

TEST(ThrottleReplies, FollowTheExampleOfRedisCell) {
  MeteredKey key({"15", "30", "60"});
  EXPECT_EQ(key.Throttle(0, 17), FiveIntegers(1, 16, 16, -1, 0));
  EXPECT_EQ(key.Throttle(0, 1), FiveIntegers(0, 16, 15, -1, 2));
  EXPECT_EQ(key.Throttle(0, 0), FiveIntegers(0, 16, 15, -1, 2));
  EXPECT_EQ(key.Throttle(500, 16), FiveIntegers(1, 16, 15, 2, 2));
  EXPECT_EQ(key.Throttle(500, std::numeric_limits<std::int64_t>::max()),
            FiveIntegers(1, 16, 15, -1, 2));
}

TEST(ThrottleReplies, WithoutABucketTheRequestIsRefused) {
  for (const Reason reason : {Reason::kKeyLimit, Reason::kUnavailable, Reason::kOverloaded}) {
    EXPECT_EQ(ThrottleText(16, {.reason = reason, .remaining = 16'000}),
              FiveIntegers(1, 16, 0, 1, 1));
  }
  EXPECT_EQ(ThrottleText(16, {.admitted = true, .reason = Reason::kUnavailable}),
            FiveIntegers(0, 16, 0, -1, 0));
  EXPECT_TRUE(ThrottleText(16, {.reason = Reason::kNoPool}).starts_with("-OVERLOADED"));
  EXPECT_TRUE(ThrottleText(16, {.reason = Reason::kKeyUnexpected}).starts_with("-INVALIDARG"));
}

TEST(ThrottleArguments, EveryKeyAndTheLargestNumbersMakeAValidTake) {
  const std::string most = std::to_string(kThrottleCountMax);
  std::set<std::string> keys;
  for (const std::string& key : {std::string(), std::string(1, '\0'), std::string("\xff"),
                                 std::string("Ann"), std::string(9000, 'a')}) {
    const auto command =
        ParseThrottle({"cl.throttle", key, most, most, "1000000000", "9223372036854775807"});
    ASSERT_TRUE(command.ok());
    core::TakeLine line = limits::ToTakeLine(ThrottlePrice(*command));
    line.definition = ThrottleSpec(*command);
    EXPECT_TRUE(core::Check(line).ok());
    EXPECT_FALSE(line.key.empty());
    EXPECT_TRUE(keys.insert(line.key).second);
  }
  EXPECT_EQ(ThrottlePrice(*ParseThrottle({"cl.throttle", "k", "015", "30", "60"})).pool,
            "auto/throttle/15-30-60");
}

TEST(ThrottleArguments, AnErrorNamesTheField) {
  const std::vector<std::pair<Words, const char*>> cases{
      {{"c", "k", "-1", "30", "60"}, "max_burst"},
      {{"c", "k", "999999999999", "30", "60"}, "max_burst"},
      {{"c", "k", "15", "0", "60"}, "count"},
      {{"c", "k", "15", "30", "0"}, "period"},
      {{"c", "k", "15", "30", "1.5"}, "period"},
      {{"c", "k", "15", "30", "60", "-1"}, "quantity"},
      {{"c", "k", "15", "30", "60", ""}, "quantity"},
      {{"c", "k", "15", "30"}, "arguments"},
      {{"c", "k", "15", "30", "60", "1", "1"}, "arguments"}};
  for (const auto& [words, field] : cases) {
    const auto command = ParseThrottle(words);
    ASSERT_FALSE(command.ok()) << field;
    EXPECT_EQ(command.error().field, field);
  }
}

TEST(AllowArguments, OptionsFollowTheOptionalCost) {
  const auto plain = ParseAllow({"a", "api"});
  EXPECT_EQ(plain->price.cost, kOneToken);
  EXPECT_FALSE(plain->name_space.has_value());
  EXPECT_EQ(ParseAllow({"a", "api", "key", "KEY"})->price.key, "KEY");
  const auto full =
      ParseAllow({"a", "api", "2.5", "namespace", "n", "action", "Charge", "KEY", "u"});
  EXPECT_EQ(full->price.cost, 2500U);
  EXPECT_EQ(full->price.key, "u");
  EXPECT_EQ(full->price.action, core::TakeAction::kCharge);
  EXPECT_EQ(full->name_space, "n");
  EXPECT_EQ(ParseAllow({"a", "api", "wait", "250"})->price.wait, Millis(250));
  EXPECT_EQ(ParseAllow({"a", "api", "WINDOW", "60", "ACTION", "refund"})->price.window, 60);
}

TEST(AllowArguments, AnErrorNamesTheField) {
  const std::vector<std::pair<Words, const char*>> cases{
      {{"a"}, "arguments"},
      {{"a", "api", "1", "2"}, "arguments"},
      {{"a", "api", "KEY"}, "arguments"},
      {{"a", "API"}, "pool"},
      {{"a", "api", "-1"}, "cost"},
      {{"a", "api", "ACTION", "steal", "ACTION", "take"}, "action"},
      {{"a", "api", "WAIT", "-1"}, "wait"},
      {{"a", "api", "WAIT", "86400001"}, "wait"},
      {{"a", "api", "WINDOW", "x", "ACTION", "refund"}, "window"},
      {{"a", "api", "WINDOW", "60"}, "window"},
      {{"a", "api", "1", "TTL", "5"}, "option"}};
  for (const auto& [words, field] : cases) {
    const auto command = ParseAllow(words);
    ASSERT_FALSE(command.ok()) << field;
    EXPECT_EQ(command.error().field, field);
  }
}

// Returns the reply without its lengths and type marks.
std::string AllowText(const limits::Decision& decision) {
  std::string reply;
  RespWriter writer(reply, 3);
  WriteAllowReply("api", decision, writer);
  std::string text;
  for (std::size_t at = 0, end = 0; (end = reply.find("\r\n", at)) != std::string::npos;
       at = end + 2) {
    const std::size_t begin = at + (reply[at] == ':' ? 1 : 0);
    text += reply[at] == '$' ? "" : reply.substr(begin, end - begin) + " ";
  }
  return text;
}

TEST(AllowReplies, OmitWhatDoesNotApply) {
  EXPECT_EQ(AllowText({.admitted = true}), "%2 allowed 1 left 0 ");
  limits::Decision decision{.reason = Reason::kEmpty,
                            .mode = limits::Mode::kCentral,
                            .debt = 1,
                            .retry_after = Millis(7) + Duration(1),
                            .reset_after = Seconds(9),
                            .limit = {.tokens = 1000, .period = 1, .burst = 5000}};
  EXPECT_EQ(AllowText(decision),
            "%8 allowed 0 left 0 reason EMPTY retry_after_ms 8 mode central limit 5 "
            "reset_after_ms 9000 debt 1 ");
  decision.admitted = true;
  decision.debt = 0;
  EXPECT_EQ(AllowText(decision),
            "%6 allowed 1 left 0 mode central limit 5 reset_after_ms 9000 cause EMPTY ");
  decision.limit = {.period = 60, .window = core::WindowKind::kFixed};
  decision.window = {120, 180};
  decision.turn_after = Millis(3);
  EXPECT_EQ(AllowText(decision),
            "%8 allowed 1 left 0 mode central limit 0 reset_after_ms 9000 cause EMPTY window 120 "
            "wait_ms 3 ");
  EXPECT_TRUE(AllowText({.reason = Reason::kKeyMissing}).starts_with("-INVALIDARG the pool api"));
}

}  // namespace
}  // namespace holdfast::resp
