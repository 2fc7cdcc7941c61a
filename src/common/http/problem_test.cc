// Tests the error body that all programs share.
#include "common/http/problem.h"

#include <gtest/gtest.h>

#include "common/base/errors.h"

namespace holdfast::http {
namespace {

TEST(ProblemTest, NamesTheFieldAndItsLimit) {
  const HttpResponse response = ProblemResponse(InvalidArgument("ttl", "1s .. 600s", "too long"));
  EXPECT_EQ(response.status, 400);
  EXPECT_EQ(response.content_type, "application/problem+json");
  EXPECT_EQ(response.body,
            R"({"type":"urn:problem-type:holdfast:invalid-argument","title":"Invalid argument",)"
            R"("status":400,"detail":"too long","reason":"INVALID_ARGUMENT","field":"ttl",)"
            R"("limit":"1s .. 600s"})");
}

TEST(ProblemTest, TakesItsOwnTypeTitleAndExtensions) {
  Problem problem{409, "STALE", "late", "about:blank", "Conflict"};
  problem.Add("lock", "a").Add("omitted", "");
  problem.extensions.emplace_back("policies", std::vector<std::string>{"rate"});
  EXPECT_EQ(ProblemJson(problem),
            R"({"type":"about:blank","title":"Conflict","status":409,"detail":"late",)"
            R"("reason":"STALE","lock":"a","policies":["rate"]})");
}

TEST(ProblemTest, EachErrorCodeHasAStatus) {
  const auto status = [](ErrorCode code) { return ProblemResponse(MakeError(code, "m")).status; };
  EXPECT_EQ(status(ErrorCode::kUnauthenticated), 401);
  EXPECT_EQ(status(ErrorCode::kPermissionDenied), 403);
  EXPECT_EQ(status(ErrorCode::kNotFound), 404);
  EXPECT_EQ(status(ErrorCode::kAlreadyExists), 409);
  EXPECT_EQ(status(ErrorCode::kUnsupported), 409);
  EXPECT_EQ(status(ErrorCode::kOverloaded), 429);
  EXPECT_EQ(status(ErrorCode::kUnavailable), 503);
  EXPECT_EQ(status(ErrorCode::kDiskFull), 503);
  EXPECT_EQ(status(ErrorCode::kUnknownOutcome), 500);
  EXPECT_EQ(status(ErrorCode::kInternal), 500);
}

TEST(ProblemTest, TheHeaderFieldsSayWhenToRetryAndHowToAuthenticate) {
  const HttpResponse overloaded = ProblemResponse(OverloadedError("m"));
  EXPECT_TRUE(overloaded.body.ends_with(R"("retry_after":"0.100s"})")) << overloaded.body;
  EXPECT_EQ(overloaded.fields, "Retry-After: 1\r\n");
  EXPECT_EQ(ProblemResponse(UnauthenticatedError("m")).fields, "WWW-Authenticate: Bearer\r\n");
}

TEST(ProblemTest, IsValidJsonWhateverTheDetailContains) {
  const std::string json = ProblemJson({400, "BAD", "\xff\"\n"});
  EXPECT_NE(json.find("\"detail\":\"\ufffd\\\"\\n\""), std::string::npos) << json;
}

}  // namespace
}  // namespace holdfast::http
