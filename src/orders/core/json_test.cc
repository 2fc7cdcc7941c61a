// Tests the mapping between structs and JSON. The bytes are fixed, because order fingerprints hash
// them.
#include "orders/core/json.h"

#include <gtest/gtest.h>

namespace holdfast::orders {
namespace {

struct JsonSample {
  std::string text;
  std::vector<std::int64_t> counts;
  double ratio = 0;
  WallTime time{};
  std::string note;

  static void Fields(auto& self, auto& io) {
    io("text", self.text)("counts", self.counts)("ratio", self.ratio)("time", self.time);
    io.Maybe("note", self.note);
  }
};

TEST(OrdersJsonTest, WritesFixedBytesAndReadsThemBack) {
  const JsonSample sample{
      "\b\t\n\f\r\x1f\"\\/\x7f\u2028", {1, -2}, 0.5, WallTime(Millis(1'800'000'000'250)), ""};
  const std::string text = ToJson(sample);
  EXPECT_EQ(text, R"({"text":"\u0008\t\n\u000c\r\u001f\"\\/)"
                  "\x7f\u2028"
                  R"(","counts":[1,-2],"ratio":0.500,"time":"2027-01-15T08:00:00.250Z"})");
  const Result<JsonSample> parsed = FromJson<JsonSample>(text);
  ASSERT_TRUE(parsed.ok());
  EXPECT_EQ(ToJson(*parsed), text);
}

TEST(OrdersJsonTest, NamesTheFirstInvalidMember) {
  const Result<JsonSample> parsed = FromJson<JsonSample>(R"({"text":"a","counts":[1.5]})");
  ASSERT_FALSE(parsed.ok());
  EXPECT_EQ(parsed.error().field, "counts");
}

TEST(OrdersJsonTest, OnlyQuotedReplacesInvalidUtf8) {
  EXPECT_EQ(Quoted("\xe2\x82z\n"), "\"\ufffd\ufffdz\\n\"");
  EXPECT_EQ(JsonOut()("a", "\xff").Take(), "{\"a\":\"\xff\"}");
}

}  // namespace
}  // namespace holdfast::orders
