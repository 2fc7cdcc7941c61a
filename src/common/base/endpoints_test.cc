#include "common/base/endpoints.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

std::vector<std::string> Of(std::string_view text) {
  const Result<Endpoints> parsed = ParseEndpoints(text, 7420, "endpoints");
  EXPECT_TRUE(parsed.ok()) << text;
  return parsed.ok() ? parsed->addresses : std::vector<std::string>{"refused"};
}

TEST(ParseEndpoints, TakesWhatPeopleWrite) {
  EXPECT_THAT(Of("a:1,b:2"), ElementsAre("a:1", "b:2"));
  EXPECT_THAT(Of(" a:1 , b:2\r\n"), ElementsAre("a:1", "b:2"));
  EXPECT_THAT(Of("a:1 b:2,"), ElementsAre("a:1", "b:2"));
  EXPECT_THAT(Of("http://a:1/"), ElementsAre("a:1"));
  EXPECT_THAT(Of("grpc://a:1, grpc://b"), ElementsAre("a:1", "b:7420"));
  EXPECT_THAT(Of("a"), ElementsAre("a:7420"));
  EXPECT_THAT(Of("[::1]:1,[::1]"), ElementsAre("[::1]:1", "[::1]:7420"));
  EXPECT_THAT(Of("unix:/run/holdfast"), ElementsAre("unix:/run/holdfast"));
  EXPECT_THAT(Of(" "), IsEmpty());
  EXPECT_TRUE(ParseEndpoints("https://a:1", 7420, "endpoints")->https);
}

TEST(ParseEndpoints, ReportsARequestForCleartext) {
  EXPECT_TRUE(ParseEndpoints("a,http://b", 7420, "endpoints")->http);
  EXPECT_FALSE(ParseEndpoints("a,grpc://b,https://c", 7420, "endpoints")->http);
}

TEST(CheckCleartextSecret, AcceptsOnlyThisMachine) {
  EXPECT_TRUE(
      CheckCleartextSecret(Of("localhost,127.0.0.2,[::1],unix:/a,dns:///localhost:1"), "").ok());
  for (const char* list : {"a", "unix:/a,10.0.0.1", "127.0.0.1.example", "[fd00::1]", "dns:a:1"}) {
    EXPECT_FALSE(CheckCleartextSecret(Of(list), "").ok()) << list;
  }
}

TEST(ParseEndpoints, NamesWhatIsNone) {
  for (const char* bad : {"a:", "a:x", "a:0", "a:70000", ":1", "a/b:1", "[::1:1"}) {
    const Result<Endpoints> parsed = ParseEndpoints(bad, 7420, "endpoints");
    ASSERT_FALSE(parsed.ok()) << bad;
    EXPECT_NE(parsed.error().message.find(bad), std::string::npos) << parsed.error().message;
  }
}

}  // namespace
}  // namespace holdfast
