// Tests the rotation of the audit log by age, and which files are deleted.
#include "service/observe/audit_files.h"

#include <filesystem>
#include <fstream>
#include <optional>
#include <set>

#include <gtest/gtest.h>

#include "common/process/local_server.h"
#include "service/observe/audit_retention.h"

namespace holdfast::observe {
namespace {

using Names = std::set<std::string>;

constexpr Duration kOneDay = Seconds(86'400);
constexpr WallTime kNewYear(Seconds(1'767'225'600));  // 2026-01-01

class TwoClocks : public Clock {
 public:
  BootTime Now() override { return boot; }
  WallTime Wall() override { return wall; }
  void Advance(Duration time) {
    boot += time;
    wall += time;
  }

  BootTime boot{Seconds(5)};
  WallTime wall = kNewYear;
};

class AuditFilesTest : public testing::Test {
 protected:
  Names List() const {
    Names names;
    for (const auto& entry : std::filesystem::directory_iterator(scratch_.value().path())) {
      names.insert(entry.path().filename());
    }
    names.erase(".log.ages");
    return names;
  }

  TwoClocks clock_;
  const Result<bench::ScratchDirectory> scratch_ =
      bench::ScratchDirectory::Create(testing::TempDir());
  const std::string path_ = scratch_.value().path() + "/log";
};

TEST_F(AuditFilesTest, AQuietLogIsRotatedEachDayAndDeletedByAge) {
  const AuditRotation rotation{.file_bytes = 1000, .keep_for = 2 * kOneDay};
  AuditFile file(path_, rotation);
  ASSERT_TRUE(file.Open().ok());
  AuditRetention retention(clock_, path_, rotation);
  for (int hour = 0; hour < 6 * 24; ++hour, clock_.Advance(std::chrono::hours(1))) {
    const WallTime now = clock_.wall;
    ASSERT_TRUE(file.RotateIfDue(now).ok());
    ASSERT_TRUE(hour >= 4 * 24 || file.Append("line\n", now).ok());
    ASSERT_TRUE(retention.Tidy().ok());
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
  ASSERT_TRUE(AuditRetention(clock_, path_, {1, 1, Seconds(1)}).Tidy().ok());
  EXPECT_EQ(List(), others);
}

TEST_F(AuditFilesTest, ACompressionThatACrashHasInterruptedIsFinished) {
  std::ofstream(scratch_.value().path() + "/.log.tmp") << "half";
  for (const char* suffix : {"", ".gz"}) {
    std::ofstream(path_ + ".20260101T000000.000Z" + suffix) << "line\n";
  }
  // The limit has room for the compressed file once, but not twice.
  ASSERT_TRUE(AuditRetention(clock_, path_, {.file_bytes = 1, .keep_bytes = 28}).Tidy().ok());
  EXPECT_EQ(List(), Names{"log.20260101T000000.000Z.gz"});
}

class AuditClockJumpTest : public AuditFilesTest {
 protected:
  static constexpr Duration kOneYear = 365 * kOneDay;

  // Starts a server on a machine that has just booted.
  void Start(const AuditRotation& rotation = {.file_bytes = 1, .keep_for = 10 * kOneDay}) {
    retention_.reset();
    clock_.boot = BootTime(Seconds(5));
    retention_.emplace(clock_, path_, rotation);
    ASSERT_TRUE(file_.emplace(path_, rotation).Open().ok());
  }
  void Rotate() {
    ASSERT_TRUE(file_.value().Append("line\n", clock_.wall).ok());
    ASSERT_TRUE(file_.value().RotateIfDue(clock_.wall).ok());
    Pass({});
  }
  void Pass(Duration time) {
    clock_.Advance(time);
    ASSERT_TRUE(retention_.value().Tidy().ok());
  }

  std::optional<AuditRetention> retention_;
  std::optional<AuditFile> file_;
};

TEST_F(AuditClockJumpTest, NoJumpDeletesAFileAndEachStillGoesAtItsAge) {
  Start();
  Rotate();
  for (const bool restarts : {false, true}) {
    for (const Duration jump : {2 * kOneYear, -4 * kOneYear, 2 * kOneYear}) {
      const std::size_t before = List().size();
      Pass(kOneDay);
      clock_.wall += jump;
      if (restarts) {
        Start();
      }
      Rotate();
      EXPECT_EQ(List().size(), before + 1);
    }
  }
  Pass(4 * kOneDay);
  for (std::size_t left = 7; left > 0; --left) {
    EXPECT_EQ(List().size(), left + 1);
    Pass(kOneDay);
  }
  EXPECT_EQ(List(), Names{"log"});
}

TEST_F(AuditClockJumpTest, TheSizeLimitTakesTheFileThatWasRotatedFirstWhateverItsName) {
  const AuditRotation room_for_two{.file_bytes = 1, .keep_bytes = 56};
  for (const Duration shift : {kOneYear, Duration{}, -kOneYear}) {
    clock_.wall = kNewYear + shift;
    Start(room_for_two);
    Rotate();
  }
  EXPECT_EQ(List(), (Names{"log", "log.20260101T000000.000Z.gz", "log.20250101T000000.000Z.gz"}));
}

TEST_F(AuditClockJumpTest, AClockThatRepeatsATimeOverwritesNoFile) {
  for (int i = 0; i < 2; ++i) {
    Start();
    Rotate();
  }
  EXPECT_EQ(List(), (Names{"log", "log.20260101T000000.000Z.gz", "log.20260101T000000.001Z.gz"}));
}

TEST_F(AuditClockJumpTest, FilesWithoutStoredAgesCountBackFromTheNewestOne) {
  for (const char* day : {"20251201", "20251225", "20251231"}) {
    std::ofstream(path_ + "." + day + "T000000.000Z.gz") << "x";
  }
  clock_.wall += 2 * kOneYear;
  Start();
  Rotate();
  EXPECT_EQ(List(), (Names{"log", "log.20251225T000000.000Z.gz", "log.20251231T000000.000Z.gz",
                           "log.20280101T000000.000Z.gz"}));
}

TEST_F(AuditClockJumpTest, DamagedAgesDeleteNothing) {
  std::ofstream(path_ + ".20200101T000000.000Z.gz") << "x";
  std::ofstream(HiddenFileBeside(path_, "ages")) << "20200101T000000.000Z 9223372036854775807\n";
  Start();
  Rotate();
  EXPECT_EQ(List().size(), 3U);
}

}  // namespace
}  // namespace holdfast::observe
