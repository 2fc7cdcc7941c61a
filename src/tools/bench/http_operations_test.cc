#include "tools/bench/http_operations.h"

#include <string>

#include <gtest/gtest.h>

#include "holdfast/v1/stream.pb.h"
#include "tools/bench/requests.h"

namespace holdfast::bench {
namespace {

// Also checks that no shorter part of the response counts as complete.
v1::OperationResult ResultOf(HttpRoute route, const std::string& body,
                             const std::string& status = "200 OK") {
  const std::string response = "HTTP/1.1 " + status +
                               "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" +
                               body;
  v1::OperationResult result;
  for (std::size_t size = 0; size <= response.size(); ++size) {
    std::string_view in = std::string_view(response).substr(0, size);
    EXPECT_EQ(TakeHttpResult(route, in, result), size == response.size());
    EXPECT_EQ(in.size(), size % response.size());
  }
  return result;
}

TEST(HttpOperations, WritesAnAcquire) {
  v1::Operation operation;
  v1::AcquireRequest& acquire = *operation.mutable_acquire();
  acquire.set_resource("a\"b");
  acquire.set_request_id("7");
  SetDuration(Seconds(2), *acquire.mutable_ttl());
  SetDuration(Millis(50), *acquire.mutable_wait());
  std::string out;
  EXPECT_EQ(AppendHttpOperation(operation, "host:1", out), HttpRoute::kAcquire);
  EXPECT_TRUE(out.starts_with("POST /v1/locks/acquire HTTP/1.1\r\nHost: host:1\r\n")) << out;
  EXPECT_TRUE(
      out.ends_with(R"({"resource":"a\"b","request_id":"7","ttl":"2s","wait":"0.050000000s"})"))
      << out;
}

TEST(HttpOperations, ReadsGrantsAndRefusals) {
  const v1::OperationResult granted =
      ResultOf(HttpRoute::kAcquire, R"({"granted":{"lease_id":"ab","provisional":true}})");
  EXPECT_EQ(granted.acquire().granted().lease_id(), "ab");
  EXPECT_TRUE(granted.acquire().granted().provisional());
  const v1::OperationResult refused =
      ResultOf(HttpRoute::kAcquire, R"({"refused":{"code":"HELD","holder":{"provisional":true}}})");
  EXPECT_EQ(refused.acquire().refused().code(), v1::HELD);
}

TEST(HttpOperations, ReadsRenewalsAndReleases) {
  EXPECT_TRUE(ResultOf(HttpRoute::kRenew, R"({"renewed":{}})").renew().has_renewed());
  const v1::OperationResult lost =
      ResultOf(HttpRoute::kRenew, R"({"not_renewed":{"cause":"EXPIRED"}})");
  EXPECT_EQ(lost.renew().not_renewed().cause(), v1::EXPIRED);
  EXPECT_TRUE(ResultOf(HttpRoute::kRelease, R"({"released":true})").release().released());
  const v1::OperationResult late =
      ResultOf(HttpRoute::kRelease, R"({"released":false,"cause":"EXPIRED"})");
  EXPECT_EQ(late.release().cause(), v1::EXPIRED);
}

TEST(HttpOperations, ReadsProblems) {
  const v1::OperationResult result = ResultOf(
      HttpRoute::kRenew, R"({"reason":"UNAVAILABLE","retry_after":"0.250s"})", "503 Unavailable");
  EXPECT_EQ(result.problem().code(), v1::Problem::UNAVAILABLE);
  EXPECT_EQ(FromProto(result.problem().retry_after()), Millis(250));
  for (const HttpRoute route :
       {HttpRoute::kAcquire, HttpRoute::kRenew, HttpRoute::kRelease, HttpRoute::kCancel}) {
    EXPECT_EQ(ResultOf(route, "<html>").problem().code(), v1::Problem::INTERNAL);
  }
}

}  // namespace
}  // namespace holdfast::bench
