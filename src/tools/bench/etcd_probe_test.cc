#include "tools/bench/etcd_probe.h"

#include <gtest/gtest.h>

namespace holdfast::bench {
namespace {

LoadTime AtMs(int ms) {
  return LoadTime(Millis(ms));
}

TEST(EtcdProbe, ALostWriteLastsUntilALaterOneHasCommitted) {
  const LatencySummary summary =
      SummarizeProbe({{AtMs(0), AtMs(3)}, {AtMs(50), {}}, {AtMs(100), {}}, {AtMs(150), AtMs(160)}});
  EXPECT_EQ(summary.count, 4U);
  EXPECT_EQ(summary.max_ms, 110);
}

TEST(EtcdProbe, ASlowMemberDoesNotCountIfAnotherIsFaster) {
  EXPECT_EQ(SummarizeProbe({{AtMs(0), AtMs(900)}, {AtMs(50), AtMs(55)}}).max_ms, 55);
}

TEST(EtcdProbe, FailuresAtTheEndHaveNoLatency) {
  EXPECT_EQ(SummarizeProbe({{AtMs(0), AtMs(3)}, {AtMs(50), {}}}).count, 1U);
  EXPECT_EQ(SummarizeProbe({}).count, 0U);
}

}  // namespace
}  // namespace holdfast::bench
