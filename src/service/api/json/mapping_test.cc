// Tests the JSON mapping through its typed functions.
#include "service/api/json/mapping.h"

#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include "holdfast/v1/locks.pb.h"

namespace holdfast::api {
namespace {

TEST(JsonMapping, ErrorsNameTheField) {
  const auto field = [](const std::string& text) {
    v1::AcquireRequest request;
    const Status status = JsonToMessage(text, request);
    return status.ok() ? std::string("none") : status.error().field;
  };
  EXPECT_EQ(field(R"({"resource":"a","ttl":"1.5s","client":{"sequence":"7"}})"), "none");
  EXPECT_EQ(field(R"({"requestId":"camel case is the mapping's other spelling"})"), "none");
  EXPECT_EQ(field(R"({"resourc":"a"})"), "resourc");
  EXPECT_EQ(field(R"({"client":{"no":1}})"), "client.no");
  EXPECT_EQ(field(R"({"client":{"sequence":-5}})"), "client.sequence");
  EXPECT_EQ(field(R"({"ttl":"5x"})"), "ttl");
  EXPECT_EQ(field(R"({"ttl":5})"), "ttl");
  EXPECT_EQ(field(R"({"resource":5})"), "resource");
  for (const char* text : {"", "{", "[]", "null", "\"a\"", "{} {}", "{'resource':'a'}",
                           "{resource:\"a\"}", "{\"resource\":\"\xff\"}"}) {
    EXPECT_EQ(field(text), "body") << text;
  }
  EXPECT_EQ(field(std::string(100'000, '[')), "body");
  EXPECT_EQ(field(R"({"metadata":)" + std::string(50'000, '[') + std::string(50'000, ']') + "}"),
            "body");
}

TEST(JsonMapping, ResponsesShowDefaultValues) {
  v1::ReleaseResponse response;
  response.set_resource("a");
  EXPECT_EQ(MessageToJson(response),
            R"({"released":false,"cause":"CAUSE_UNSPECIFIED","resource":"a"})");
}

TEST(JsonMapping, LargeIntegersAreStrings) {
  v1::AllotTokenResponse response;
  response.set_fencing_token((std::uint64_t{1} << 53U) + 1);
  EXPECT_EQ(MessageToJson(response), R"({"fencing_token":"9007199254740993"})");
}

TEST(JsonMapping, OmitsBytesThatAreNotUtf8) {
  v1::ListResponse response;
  response.set_next_page_token("x\xc3y\xffz\xe2\x82");
  EXPECT_EQ(MessageToJson(response), R"({"items":[],"next_page_token":"xyz"})");
}

TEST(JsonMapping, ClampsATimestampToTheYearsThatItsFormatHas) {
  v1::WatchResponse response;
  response.mutable_event()->mutable_at()->set_seconds(std::int64_t{1} << 62U);
  EXPECT_TRUE(MessageToJson(response).ends_with(R"("at":"9999-12-31T23:59:59Z"}})"));
}

}  // namespace
}  // namespace holdfast::api
