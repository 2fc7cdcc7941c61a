// The load of `holdfast verify` on a server in this process.
#include <chrono>
#include <cstdint>
#include <stop_token>
#include <string>
#include <thread>

#include "holdfast/v1/locks.pb.h"
#include "tests/integration/server_fixture.h"
#include "tests/support/wait_until.h"
#include "tools/verify/report.h"
#include "tools/verify/workload.h"

namespace holdfast::verify {
namespace {

class VerifyTest : public server::ServerFixture {
 protected:
  WorkloadOptions Options() {
    WorkloadOptions options;
    options.connection.endpoints = {server().address()};
    options.clients = 6;
    options.resources = 2;
    options.duration = Seconds(3);
    options.ttl = Seconds(1);
    return options;
  }
  std::uint64_t NextToken() {
    const v1::AcquireResponse granted = Acquire("other");
    Release("other", granted.granted().lease_id());
    return granted.granted().fencing_token();
  }
};

TEST_F(VerifyTest, ASoundRunLeavesNothingBehind) {
  Start();
  const WorkloadOptions options = Options();
  auto result = RunWorkload(options);
  ASSERT_TRUE(result.ok()) << result.error().message;
  EXPECT_EQ(result->unresolved, 0U);
  EXPECT_FALSE(result->history.limit_reached);
  const Report report = Judge(options, std::move(*result));
  EXPECT_STREQ(VerdictOf(report), "SOUND") << ToText(report);
  EXPECT_GT(report.verdict.of(check::ClientRule::kLinearizable).checked, 100U);
  EXPECT_GT(report.verdict.without_answer, 0U);
  ExpectNothingOpen();
}

TEST_F(VerifyTest, EndsAtOnceWhenToldSo) {
  Start();
  WorkloadOptions options = Options();
  options.duration = Seconds(600);
  std::stop_source stop;
  options.stop = stop.get_token();
  std::thread user([&] {
    testing_support::WaitUntil([this] { return NextToken() > 50; });
    stop.request_stop();
  });
  const auto result = RunWorkload(options);
  user.join();
  ASSERT_TRUE(result.ok()) << result.error().message;
  EXPECT_TRUE(result->stopped);
  EXPECT_LT(result->lasted, Seconds(120));
}

TEST_F(VerifyTest, WhatIsWrongIsNamedBeforeAnythingIsAsked) {
  Start();
  const auto field = [&](auto change) {
    WorkloadOptions options = Options();
    change(options);
    const auto result = RunWorkload(options);
    return result.ok() ? "none" : result.error().field;
  };
  EXPECT_EQ(field([](auto& o) { o.clients = kClientsMax + 1; }), "clients");
  EXPECT_EQ(field([](auto& o) { o.resources = 0; }), "resources");
  EXPECT_EQ(field([](auto& o) { o.duration = Millis(999); }), "duration");
  EXPECT_EQ(field([](auto& o) { o.ttl = Seconds(601); }), "ttl");
  EXPECT_EQ(field([](auto& o) { o.operations_max = 99; }), "max-operations");
  EXPECT_EQ(field([](auto& o) { o.prefix = ""; }), "prefix");
}

}  // namespace
}  // namespace holdfast::verify
