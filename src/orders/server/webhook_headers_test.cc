// Tests the secret file, the fields of a request, and Retry-After. The signatures themselves are
// verified with the specification's library in tests/e2e/orders/orders_events_test.py.
#include "orders/server/webhook_headers.h"

#include <gtest/gtest.h>

namespace holdfast::orders {
namespace {

// Sun, 06 Nov 1994 08:49:37 GMT
constexpr WallTime kNow{Seconds(784'111'777)};

// Returns a secret whose key is "aaa" repeated `groups` times.
std::string MakeSecret(int groups) {
  std::string secret = "whsec_";
  for (int i = 0; i < groups; ++i) {
    secret += "YWFh";
  }
  return secret;
}

TEST(WebhookSecrets, AreReadAsEditorsSaveThem) {
  const auto keys = ParseWebhookSecrets("\xef\xbb\xbf#new\r\n " + MakeSecret(8) +
                                        "\t# new\r\n\r\n####\n# old\n" + MakeSecret(21) + "YQ==");
  ASSERT_TRUE(keys.ok());
  EXPECT_EQ(*keys, (std::vector{std::string(24, 'a'), std::string(64, 'a')}));
}

TEST(WebhookSecrets, ErrorsNameTheCauseAndNeverTheSecret) {
  std::string many;
  for (int i = 0; i < 17; ++i) {
    many += MakeSecret(8) + "\n";
  }
  const std::map<std::string, std::string> causes = {
      {"# none\n", "has 0 secrets"},
      {many, "has 17 secrets"},
      {MakeSecret(8) + "\n" + MakeSecret(8).substr(6), "secret 2 does not start with whsec_"},
      {MakeSecret(7), "has 21 bytes"},
      {MakeSecret(22), "has 66 bytes"},
      {MakeSecret(8) + "YQ", "padded Base64"},
      {MakeSecret(8) + " " + MakeSecret(8), "padded Base64"},
      {std::string("\xff\xfew\0h\0", 6), "UTF-16"}};
  for (const auto& [text, cause] : causes) {
    const auto keys = ParseWebhookSecrets(text);
    ASSERT_FALSE(keys.ok()) << cause;
    EXPECT_NE(keys.error().message.find(cause), std::string::npos) << keys.error().message;
    EXPECT_EQ(keys.error().message.find("YWFh"), std::string::npos);
  }
}

TEST(WebhookFields, CarryOnlyAValidTraceparent) {
  const std::string trace = "00-" + std::string(32, 'a') + "-" + std::string(16, 'b') + "-01";
  std::vector<std::string> expected = {"Idempotency-Key: \"a/1\"", "webhook-id: a/1",
                                       "webhook-timestamp: 784111777"};
  EXPECT_EQ(MakeWebhookFields({"a/1", "{}", "x\r\ny: " + trace}, kNow, {}), expected);
  expected.push_back("traceparent: " + trace);
  EXPECT_EQ(MakeWebhookFields({"a/1", "{}", trace + "\r\nx: y"}, kNow + Millis(999), {}), expected);
}

TEST(RetryAfter, IsSecondsOrADateWithinBounds) {
  const std::map<std::string, int> seconds = {{"120", 120},
                                              {"007", 7},
                                              {"901", 900},
                                              {"99999999999999999999999", 900},
                                              {"Sun, 06 Nov 1994 08:50:07 GMT", 30},
                                              {"Sunday, 06-Nov-94 08:50:07 GMT", 30},
                                              {"Sun Nov  6 08:50:07 1994", 30},
                                              {"Fri, 31 Dec 9999 23:59:59 GMT", 900},
                                              {"Sun, 06 Nov 1994 08:00:00 GMT", 0},
                                              {"", 0},
                                              {"-5", 0},
                                              {"infinite-future", 0},
                                              {"soon", 0}};
  for (const auto& [text, expected] : seconds) {
    EXPECT_EQ(ParseRetryAfter({{"retry-after", text}}, kNow), Seconds(expected)) << text;
  }
  EXPECT_EQ(ParseRetryAfter({}, kNow), Seconds(0));
}

TEST(RetryAfter, ADateCountsFromTheClockOfTheReceiver) {
  EXPECT_EQ(ParseRetryAfter({{"retry-after", "Sun, 06 Nov 1994 07:00:10 GMT"},
                             {"date", "Sun, 06 Nov 1994 07:00:00 GMT"}},
                            kNow),
            Seconds(10));
}

}  // namespace
}  // namespace holdfast::orders
