#include "service/replication/compaction_monitor.h"

#include <gtest/gtest.h>

namespace holdfast::engine {
namespace {

// An etcd that is checked every 5 s, and grows by about 90 MB a day.
struct MonitoredEtcd {
  // A period of zero means that it does not compact.
  void Run(Duration duration, Duration period) {
    for (const BootTime end = now + duration; now < end;) {
      now += Seconds(5);
      revision += 30;
      bytes += 5200;
      if (period > Duration::zero() && now - compacted_at >= period) {
        compacted_at = now;
        oldest = revision - 100;
      }
      monitor.OnSize(bytes, bytes_max, now);
      monitor.OnRead(monitor.NextRevision() < oldest, revision, now);
      was_overdue = was_overdue || monitor.Status().overdue;
    }
  }

  BootTime now{};
  BootTime compacted_at{};
  journal::etcd::Revision revision = 1'000'000;
  journal::etcd::Revision oldest = 0;
  std::uint64_t bytes = 1'000'000;
  std::uint64_t bytes_max = 1'900'000'000;
  bool was_overdue = false;
  CompactionMonitor monitor{now};
};

TEST(CompactionMonitor, ReportsAnEtcdThatNeverCompactsAfterTenMinutes) {
  MonitoredEtcd etcd;
  etcd.Run(Seconds(590), {});
  EXPECT_TRUE(etcd.monitor.Status().never);
  EXPECT_FALSE(etcd.was_overdue);
  etcd.Run(Seconds(10), {});
  EXPECT_TRUE(etcd.monitor.Status().overdue);
  EXPECT_EQ(etcd.monitor.Status().time_left.value_or(Duration{}) / Seconds(86'400), 21);
  etcd.Run(Seconds(10), Seconds(300));
  EXPECT_FALSE(etcd.monitor.Status().overdue);
}

TEST(CompactionMonitor, AcceptsHourlyCompactionAndNoticesThatItStops) {
  MonitoredEtcd etcd;
  etcd.oldest = 1234;
  etcd.Run(Seconds(86'400), Seconds(3600));
  EXPECT_FALSE(etcd.was_overdue);
  etcd.Run(CompactionMonitor::kOverdueAfter + Seconds(10), {});
  EXPECT_TRUE(etcd.monitor.Status().overdue);
  EXPECT_FALSE(etcd.monitor.Status().never);
}

TEST(CompactionMonitor, WaitsLessForAnEtcdThatWillSoonBeFull) {
  MonitoredEtcd etcd;
  etcd.oldest = 1234;
  etcd.bytes_max = 50'000'000;
  etcd.Run(Seconds(3600), Seconds(300));
  EXPECT_FALSE(etcd.was_overdue);
  etcd.Run(CompactionMonitor::kUrgentAfter + Seconds(10), {});
  EXPECT_TRUE(etcd.monitor.Status().overdue);
}

}  // namespace
}  // namespace holdfast::engine
