// The locks benchmark over plain sockets, against a server that uses the gRPC library.
#include "tools/bench/socket_links.h"

#include <gtest/gtest.h>

#include "tools/bench/fake_service.h"
#include "tools/bench/locks_bench.h"

namespace holdfast::bench {
namespace {

LocksBenchOptions OverSockets(const FakeService& service) {
  LocksBenchOptions options;
  options.endpoints = {service.endpoint()};
  options.plain_sockets = true;
  options.concurrency = 4;
  options.warm_up = Duration(0);
  options.duration = Millis(500);
  return options;
}

TEST(SocketLinks, CarryPairsAndFramesBeyondTheFirstWindow) {
  FakeService service;
  LocksBenchOptions options = OverSockets(service);
  options.holds = 2000;
  const Result<BenchReport> report = RunLocksBench(options);
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_GT(report->load.pairs, 0U);
  EXPECT_EQ(Total(report->load.errors) + Total(report->load.refusals), 0U);
  const FakeService::Seen seen = service.seen();
  EXPECT_EQ(seen.streams, 5U);
  EXPECT_EQ(seen.largest_frame, 1024U);
  EXPECT_EQ(seen.held, 0U);
}

TEST(SocketLinks, ReopenALostStreamAndRepeatItsRequest) {
  FakeService service;
  service.LoseNextReply();
  const Result<BenchReport> report = RunLocksBench(OverSockets(service));
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_EQ(Total(report->load.refusals) + report->unanswered, 0U);
  EXPECT_EQ(service.seen().streams, 5U);
  EXPECT_EQ(service.seen().held, 0U);
}

TEST(SocketLinks, AnUnboundedLoadSendsDuringAStallWithoutSharingAResource) {
  FakeService service;
  service.StallOnce(Millis(700));
  LocksBenchOptions options = OverSockets(service);
  options.rate = 200;
  options.unbounded = true;
  const Result<BenchReport> report = RunLocksBench(options);
  ASSERT_TRUE(report.ok()) << report.error().message;
  const FakeService::Seen seen = service.seen();
  EXPECT_GT(seen.acquires, 4U) << "four clients alone would have waited for the whole run";
  EXPECT_EQ(seen.resources, seen.acquires);
  EXPECT_EQ(seen.streams, 4U);
  EXPECT_EQ(seen.held, 0U);
}

}  // namespace
}  // namespace holdfast::bench
