// The parts of the HTTP front that need no socket: paths, problems, JSON.
#include <set>
#include <string>

#include <google/protobuf/util/time_util.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "common/base/errors.h"
#include "common/http/problem.h"
#include "holdfast/v1/admin.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "service/api/convert.h"
#include "service/front/http/http_routes.h"

namespace holdfast::http {
namespace {

using nlohmann::json;

TEST(HttpRoutesTest, EveryVerbOfTheApiHasAPathOfItsOwn) {
  std::set<std::string> paths;
  std::set<std::string> verbs;
  for (const HttpRoute& route : HttpRoutes()) {
    EXPECT_TRUE(paths.insert(route.path).second) << route.path;
    verbs.insert(route.verb);
    EXPECT_TRUE(route.get || route.post) << route.path;
    EXPECT_EQ(FindHttpRoute(route.path), &route);
  }
  for (const auto* file :
       {v1::AcquireRequest::descriptor()->file(), v1::GetStatusRequest::descriptor()->file()}) {
    for (int i = 0; i < file->service(0)->method_count(); ++i) {
      EXPECT_EQ(verbs.count(std::string(file->service(0)->method(i)->name())), 1U)
          << file->service(0)->method(i)->full_name();
    }
  }
  EXPECT_EQ(FindHttpRoute("/v1/locks/acquire/"), nullptr);
  EXPECT_EQ(FindHttpRoute(""), nullptr);
}

TEST(HttpRoutesTest, WhatChangesSomethingIsNotAGet) {
  for (const HttpRoute& route : HttpRoutes()) {
    if (route.kind == HttpRoute::Kind::kVerb && route.access == api::Access::kAdmin) {
      EXPECT_EQ(route.get, std::string_view(route.verb).starts_with("List")) << route.path;
    }
  }
  for (const char* path : {"/v1/locks/acquire", "/v1/locks/renew", "/v1/locks/release",
                           "/v1/locks/cancel", "/v1/sessions/open", "/v1/sessions/keep-alive",
                           "/v1/sessions/close", "/v1/elections/campaign", "/v1/elections/resign",
                           "/v1/elections/proclaim", "/v1/sessions/describe"}) {
    ASSERT_NE(FindHttpRoute(path), nullptr) << path;
    EXPECT_FALSE(FindHttpRoute(path)->get) << path;
  }
}

TEST(HttpProblemTest, HasTheReasonAndRetryDelayOfTheProtobufProblem) {
  for (int code = 0; code <= static_cast<int>(ErrorCode::kInternal); ++code) {
    const Error error = MakeError(static_cast<ErrorCode>(code), "m");
    v1::Problem problem;
    api::WriteProblem(error, problem);
    const json actual = json::parse(ProblemResponse(error).body);
    EXPECT_EQ(actual["reason"], v1::Problem::Code_Name(problem.code())) << code;
    const std::string delay = google::protobuf::util::TimeUtil::ToString(problem.retry_after());
    EXPECT_EQ(actual.value("retry_after", ""), problem.has_retry_after() ? delay : "") << code;
  }
}

}  // namespace
}  // namespace holdfast::http
