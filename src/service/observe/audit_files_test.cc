// Tests the rotation of the audit log by age, and which files are deleted.
#include "service/observe/audit_files.h"

#include <filesystem>
#include <fstream>
#include <set>

#include <gtest/gtest.h>

#include "common/process/local_server.h"

namespace holdfast::observe {
namespace {

using Names = std::set<std::string>;

constexpr Duration kOneDay = Seconds(86'400);
constexpr WallTime kNewYear(Seconds(1'767'225'600));  // 2026-01-01

class AuditFilesTest : public testing::Test {
 protected:
  Names List() const {
    Names names;
    for (const auto& entry : std::filesystem::directory_iterator(scratch_.value().path())) {
      names.insert(entry.path().filename());
    }
    return names;
  }

  const Result<bench::ScratchDirectory> scratch_ =
      bench::ScratchDirectory::Create(testing::TempDir());
  const std::string path_ = scratch_.value().path() + "/log";
};

TEST_F(AuditFilesTest, AQuietLogIsRotatedEachDayAndDeletedByAge) {
  const AuditRotation rotation{.file_bytes = 1000, .keep_for = 2 * kOneDay};
  AuditFile file(path_, rotation);
  ASSERT_TRUE(file.Open().ok());
  for (int hour = 0; hour < 6 * 24; ++hour) {
    const WallTime now = kNewYear + std::chrono::hours(hour);
    ASSERT_TRUE(file.RotateIfDue(now).ok());
    ASSERT_TRUE(hour >= 4 * 24 || file.Append("line\n", now).ok());
    ASSERT_TRUE(TidyAuditFiles(path_, rotation, now).ok());
  }
  EXPECT_EQ(List(), (Names{"log", "log.20260105T000000.000Z.gz"}));
}

TEST_F(AuditFilesTest, WithoutTheSettingNothingIsRotated) {
  AuditFile file(path_, {});
  ASSERT_TRUE(file.Open().ok() && file.Append("line\n", kNewYear).ok());
  ASSERT_TRUE(file.RotateIfDue(kNewYear + 400 * kOneDay).ok());
  EXPECT_EQ(List(), Names{"log"});
}

TEST_F(AuditFilesTest, ADeletedFileIsReplaced) {
  AuditFile file(path_, {});
  ASSERT_TRUE(file.Open().ok() && std::filesystem::remove(path_));
  ASSERT_TRUE(file.RotateIfDue(kNewYear).ok() && file.Append("line\n", kNewYear).ok());
  EXPECT_EQ(std::filesystem::file_size(path_), 5U);
}

TEST_F(AuditFilesTest, ALinkIsNotRotated) {
  std::filesystem::create_symlink("target", path_);
  AuditFile file(path_, {.file_bytes = 1});
  ASSERT_TRUE(file.Open().ok() && file.Append("line\n", kNewYear).ok());
  ASSERT_TRUE(file.RotateIfDue(kNewYear).ok());
  EXPECT_EQ(List(), (Names{"log", "target"}));
}

TEST_F(AuditFilesTest, OnlyItsOwnFilesAreDeleted) {
  const Names others = {"log",
                        "log.1",
                        "log.2.gz",
                        "log-20200101.gz",
                        "log.20200101T000000.000Z.kept",
                        "log2.20200101T000000.000Z"};
  for (const std::string& name : others) {
    std::ofstream(scratch_.value().path() + "/" + name) << "line\n";
  }
  std::ofstream(path_ + ".20200101T000000.000Z") << "line\n";
  ASSERT_TRUE(TidyAuditFiles(path_, {1, 1, Seconds(1)}, kNewYear).ok());
  EXPECT_EQ(List(), others);
}

TEST_F(AuditFilesTest, ACompressionThatACrashHasInterruptedIsFinished) {
  std::ofstream(scratch_.value().path() + "/.log.tmp") << "half";
  for (const char* suffix : {"", ".gz"}) {
    std::ofstream(path_ + ".20260101T000000.000Z" + suffix) << "line\n";
  }
  // The limit has room for the compressed file once, but not twice.
  ASSERT_TRUE(TidyAuditFiles(path_, {.file_bytes = 1, .keep_bytes = 28}, kNewYear).ok());
  EXPECT_EQ(List(), Names{"log.20260101T000000.000Z.gz"});
}

}  // namespace
}  // namespace holdfast::observe
