#include "service/kubernetes/operation.h"

#include <gtest/gtest.h>

#include "service/kubernetes/testing/sample_requests.h"

namespace holdfast::kubernetes {
namespace {

// Replies to every step with the same error, and returns the status of the response.
int StatusAfterErrors(const http::HttpRequest& request, const Error& error) {
  Operation operation(std::get<ApiRequest>(ReadRequest(request)), "tester");
  for (int step = 0; step < 3; ++step) {
    const Operation::Step next = operation.OnReply({1, error}, WallTime{});
    if (const auto* response = std::get_if<http::HttpResponse>(&next)) {
      return response->status;
    }
  }
  return 0;
}

TEST(OperationTest, EndsIfEveryStepIsUnsupported) {
  const Error too_old{ErrorCode::kUnsupported, "region eu is older", {}, {}};
  for (const http::HttpRequest& request :
       {SampleRequests()[0], SampleRequests()[2], SampleRequests()[3]}) {
    EXPECT_EQ(StatusAfterErrors(request, too_old), 503) << request.method;
  }
}

TEST(OperationTest, AWriteWhoseOutcomeIsUnknownIsNotReportedAsAConflict) {
  EXPECT_EQ(StatusAfterErrors(SampleRequests()[1], {ErrorCode::kUnknownOutcome, "lost", {}, {}}),
            504);
}

TEST(OperationTest, AListThatIsTooLargeNeedsPages) {
  core::LeasesView page{.more = true};
  page.objects.assign(kObjectsPerQuery,
                      {.name = "a", .content = {.holder = std::string(50'000, 'x')}});
  for (const auto& [query, status] : {std::pair{"", 400}, {"?limit=100000", 200}}) {
    Operation operation(std::get<ApiRequest>(ReadRequest(SampleRequest("GET", query))), "tester");
    Operation::Step step = operation.Begin();
    for (int pages = 0; pages < 4; ++pages) {
      step = operation.OnReply({1, core::View(page)}, WallTime{});
    }
    EXPECT_EQ(std::get<http::HttpResponse>(step).status, status);
  }
}

}  // namespace
}  // namespace holdfast::kubernetes
