#include "common/grpc/wire.h"

#include <gtest/gtest.h>

#include "common/base/percent_decode.h"
#include "common/base/utf8.h"

namespace holdfast::rpc {
namespace {

TEST(GrpcWire, ACallNeedsTheMethodThePathAndTheType) {
  const auto is_call = [](const char* method, const char* path, const char* type) {
    return IsCall({method, path, {{"content-type", type}}, ""});
  };
  EXPECT_TRUE(is_call("POST", "/a.B/C", "application/grpc"));
  EXPECT_TRUE(is_call("POST", "/a.B/C", "application/grpc+proto"));
  EXPECT_FALSE(is_call("POST", "/a.B/C", "application/grpc-web"));
  EXPECT_FALSE(is_call("GET", "/a.B/C", "application/grpc"));
  for (const char* path : {"", "/", "/a.B", "/v1/allow", "/v1/check/a.B/C", "/readyz?a.B/C"}) {
    EXPECT_FALSE(is_call("POST", path, "application/grpc")) << path;
  }
}

TEST(GrpcWire, ParsesTimeouts) {
  EXPECT_EQ(ParseTimeout("2H"), Seconds(7200));
  for (const char* text : {"1M", "60S", "60000m", "60000000u"}) {
    EXPECT_EQ(ParseTimeout(text), Seconds(60)) << text;
  }
  EXPECT_EQ(ParseTimeout("7n"), Duration(7));
  EXPECT_EQ(ParseTimeout("99999999H"), std::chrono::hours(8765));
  for (const char* text : {"", "S", "1", "-1S", "1s", "1.5S", "99999999999999999999S"}) {
    EXPECT_EQ(ParseTimeout(text), std::nullopt) << text;
  }
}

TEST(GrpcWire, ALongStatusStillFitsIntoAClientsLimit) {
  CallStatus status{CallStatus::kNotFound, "", "details"};
  while (status.message.size() < 100'000) {
    status.message += "€";
  }
  http::Trailers trailers;
  AppendStatus(status, trailers);
  ASSERT_EQ(trailers.size(), 2U);
  EXPECT_EQ(trailers[0].second, "5");
  EXPECT_LT(trailers[1].second.size(), 4000U);
  EXPECT_TRUE(IsUtf8(PercentDecode(trailers[1].second).text));
}

}  // namespace
}  // namespace holdfast::rpc
