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
      monitor.OnCommit(now - compacted_at == stall_after ? Seconds(1) : Millis(5), now);
      monitor.OnSize(bytes, bytes_max, now);
      do {
        monitor.OnRead(monitor.NextRevision() < oldest, revision, now);
      } while (monitor.IsSearching());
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
  Duration stall_after = Seconds(-1);  // A commit is slow this long after each compaction.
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

TEST(CompactionMonitor, ReportsStallsThatComeWithCompactionsUntilTheyEnd) {
  for (const Duration after : {Seconds(0), Seconds(10)}) {
    MonitoredEtcd etcd;
    etcd.Run(Seconds(330), Seconds(60));
    etcd.stall_after = after;
    etcd.Run(Seconds(60), Seconds(60));
    EXPECT_EQ(etcd.monitor.Status().stall, Duration::zero()) << "once may be chance";
    etcd.Run(Seconds(60), Seconds(60));
    EXPECT_EQ(etcd.monitor.Status().stall, Seconds(1));
    etcd.stall_after = Seconds(-1);
    etcd.Run(Seconds(60), Seconds(60));
    EXPECT_EQ(etcd.monitor.Status().stall, Duration::zero());
  }
}

TEST(CompactionMonitor, DoesNotBlameCompactionsForOtherStalls) {
  MonitoredEtcd etcd;
  etcd.stall_after = Seconds(40);
  etcd.Run(Seconds(630), Seconds(60));
  EXPECT_EQ(etcd.monitor.Status().stall, Duration::zero());
}

}  // namespace
}  // namespace holdfast::engine
