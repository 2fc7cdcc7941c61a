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

void AddBackup(std::vector<StoredBackup>& backups, WallTime time) {
  backups.push_back({backups.empty() ? 1 : backups.back().number + 1, time});
  backups.erase(backups.begin(),
                backups.begin() + static_cast<std::ptrdiff_t>(CountSurplus(backups, 7, kOneDay)));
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
  const BackupFolder other(config);
  config.node_name = "node";
  const BackupFolder own(config);
  const std::vector<StoredBackup> backups = {{999'999, kFirstDay},
                                             {1'000'000, kFirstDay - kOneDay}};
  for (const std::string& path :
       {own.PathOf(backups[0]), own.PathOf(backups[1]), other.PathOf({1, kFirstDay}),
        own.PathOf({2, kFirstDay}) + ".gpg", own.temporary_path(), config.backup_dir + "/n",
        config.backup_dir + "/node-.-"}) {
    std::ofstream(path) << "text";
  }
  EXPECT_EQ(own.List(), backups);
}

}  // namespace
}  // namespace holdfast::server
