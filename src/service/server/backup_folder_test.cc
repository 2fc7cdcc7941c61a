// Tests which scheduled backups are recognized and which are deleted.
#include "service/server/backup_folder.h"

#include <fstream>
#include <random>

#include <gtest/gtest.h>

#include "common/process/local_server.h"

namespace holdfast::server {
namespace {

constexpr Duration kOneDay = Seconds(86'400);
constexpr WallTime kFirstDay(20'000 * kOneDay);

void AddBackup(std::vector<StoredBackup>& backups, WallTime time, bool follows_change = false) {
  backups.push_back({backups.empty() ? 1 : backups.back().number + 1, time, follows_change});
  for (const StoredBackup& surplus : FindSurplus(backups, 7, kOneDay)) {
    std::erase(backups, surplus);
  }
}

TEST(BackupFolder, BackupsAfterChangesDisplaceNoDailyOneAndDoNotOutliveThem) {
  std::vector<StoredBackup> backups;
  for (int day = 0; day < 30; ++day) {
    AddBackup(backups, kFirstDay + day * kOneDay);
    for (int change = 0; change < (day < 20 ? 100 : 0); ++change) {
      AddBackup(backups, kFirstDay + day * kOneDay, true);
    }
    EXPECT_EQ(std::ranges::count(backups, false, &StoredBackup::follows_change),
              std::min(day + 1, 7));
    EXPECT_EQ(std::ranges::count(backups, true, &StoredBackup::follows_change), day < 26 ? 3 : 0);
  }
}

TEST(ChangeBackupLimit, AllowsABurstAndThenOnePerMinuteOrATenthOfTheTime) {
  const auto count_in_an_hour = [](Duration each) {
    ChangeBackupLimit limit;
    int count = 0;
    const BootTime start(Seconds(1000));
    for (BootTime now = start; now < start + Seconds(3600); now += Seconds(1)) {
      if (limit.Allows(now)) {
        limit.Record(now, now + each);
        now += each;
        ++count;
      }
    }
    return count;
  };
  EXPECT_EQ(count_in_an_hour({}), 65);
  EXPECT_EQ(count_in_an_hour(Seconds(60)), 7);
}

TEST(BackupFolder, SevenAreKeptAndRestoresDisplaceNoneOfThem) {
  std::vector<StoredBackup> backups;
  for (int day = 0; day < 30; ++day) {
    AddBackup(backups, kFirstDay + day * kOneDay);
  }
  EXPECT_EQ(backups.size(), 7U);
  for (int restore = 1; restore <= 7; ++restore) {
    AddBackup(backups, kFirstDay + 29 * kOneDay + Seconds(restore));
  }
  EXPECT_EQ(backups.front().number, 24U);
}

TEST(BackupFolder, NoClockDeletesTheNewestOrKeepsTooMany) {
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable
  std::vector<StoredBackup> backups;
  for (std::uint64_t number = 1; number < 2000; ++number) {
    const auto days = static_cast<int>(random() % (number % 100 < 50 ? 3 : 10'000));
    AddBackup(backups, kFirstDay - days * kOneDay);
    ASSERT_EQ(backups.back().number, number);
    ASSERT_GE(backups.size(), std::min<std::uint64_t>(number, 7));
    ASSERT_LE(backups.size(), 14U);
  }
}

TEST(BackupFolder, NodesCanShareAFolderWithOtherFiles) {
  const auto scratch = bench::ScratchDirectory::Create(testing::TempDir());
  Config config;
  config.backup_dir = scratch.value().path();
  config.node_name = "node-1";
  const BackupFolder other(config, Id128{1});
  config.node_name = "node";
  const BackupFolder own(config, Id128{1});
  const BackupFolder other_role(config, Id128{2});
  const std::vector<StoredBackup> backups = {
      {.number = 999'999, .time = kFirstDay, .has_tag = false},
      {1'000'000, kFirstDay - kOneDay},
      {1'000'001, kFirstDay, true}};
  for (const std::string& path :
       {own.PathOf(backups[0]), own.PathOf(backups[1]), own.PathOf(backups[2]),
        other_role.PathOf({3, kFirstDay}), other.PathOf({1, kFirstDay}),
        own.PathOf({2, kFirstDay}) + ".gpg", own.temporary_path(), config.backup_dir + "/n",
        config.backup_dir + "/node-.-"}) {
    std::ofstream(path) << "text";
  }
  EXPECT_EQ(own.List(), backups);
}

}  // namespace
}  // namespace holdfast::server
