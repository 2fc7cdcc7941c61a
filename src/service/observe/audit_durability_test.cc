// Tests when the audit log reaches the disk, and what it says after a crash.
#include <atomic>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <thread>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include <sys/stat.h>

#include "common/process/local_server.h"
#include "service/core/command.h"
#include "service/core/event.h"
#include "service/observe/audit.h"

namespace holdfast::observe {
namespace {

// Stands in for fsync, and remembers what a power cut would leave of the folder.
class SimulatedSyncs {
 public:
  int Sync(int descriptor) {
    const std::filesystem::path opened = "/proc/self/fd/" + std::to_string(descriptor);
    is_stalled.wait(true);
    if (fails) {
      errno = EIO;
      return -1;
    }
    const std::scoped_lock lock(mutex_);
    if (std::filesystem::is_directory(opened)) {
      names_.clear();
      for (const auto& entry : std::filesystem::directory_iterator(opened)) {
        names_[entry.path().filename()] = InodeOf(entry.path());
      }
    } else {
      std::ifstream file(opened);
      contents_[InodeOf(opened)].assign(std::istreambuf_iterator<char>(file), {});
    }
    return 0;
  }
  // Returns the content of each file whose name is durable.
  std::map<std::string, std::string> Durable() {
    const std::scoped_lock lock(mutex_);
    std::map<std::string, std::string> files;
    for (const auto& [name, inode] : names_) {
      files[name] = contents_[inode];
    }
    return files;
  }
  void Resume() {
    is_stalled = false;
    is_stalled.notify_all();
  }

  std::atomic<bool> is_stalled = false;
  std::atomic<bool> fails = false;

 private:
  static ino_t InodeOf(const std::filesystem::path& path) {
    struct stat info {};
    return stat(path.c_str(), &info) == 0 ? info.st_ino : 0;
  }

  std::mutex mutex_;
  std::map<std::string, ino_t> names_;
  std::map<ino_t, std::string> contents_;
};

class AuditDurabilityTest : public testing::Test {
 protected:
  static constexpr std::size_t kQueue = 10;

  ~AuditDurabilityTest() override { disk_.Resume(); }

  std::unique_ptr<AuditLog> Open(const std::string& path) {
    return AuditLog::Open(clock_, {.path = path,
                                   .queue_max = kQueue,
                                   .spare_folder = folder_ + "/spare",
                                   .sync = [this](int file) { return disk_.Sync(file); }})
        .value();
  }
  void Commit() {
    core::Applied applied;
    applied.outcomes.emplace_back(core::Done{});
    audit_->OnApplied({.index = ++index_, .commands = {{{}, {}, core::EpochStart{}}}}, applied);
  }
  [[nodiscard]] static bool Eventually(const std::function<bool()>& condition) {
    const auto deadline = std::chrono::steady_clock::now() + Seconds(20);
    while (!condition()) {
      if (std::chrono::steady_clock::now() > deadline) {
        return false;
      }
      std::this_thread::yield();
    }
    return true;
  }
  [[nodiscard]] bool BecomesDurable(const std::string& name, std::uint64_t index) {
    return Eventually(
        [&] { return disk_.Durable()[name].contains("\"index\":" + std::to_string(index) + ","); });
  }
  [[nodiscard]] bool WritesEverything() const {
    return Eventually([this] { return Read(path_).size() == index_; });
  }
  static std::vector<nlohmann::json> Read(const std::string& path) {
    std::vector<nlohmann::json> lines;
    std::ifstream file(path);
    for (std::string line; std::getline(file, line) && !file.eof();) {
      lines.push_back(nlohmann::json::parse(line, nullptr, /*allow_exceptions=*/false));
    }
    return lines;
  }
  // Returns the log's path in a new folder with what would be left after a power cut now.
  std::string CutPower() {
    std::filesystem::create_directory(folder_ + "/after");
    for (const auto& [name, content] : disk_.Durable()) {
      std::ofstream(folder_ + "/after/" + name) << content;
    }
    return folder_ + "/after/log";
  }

  const Result<bench::ScratchDirectory> scratch_ =
      bench::ScratchDirectory::Create(testing::TempDir());
  const std::string folder_ = scratch_.value().path();
  const std::string path_ = folder_ + "/log";
  SystemClock clock_;
  SimulatedSyncs disk_;
  std::uint64_t index_ = 0;
  std::unique_ptr<AuditLog> audit_ = Open(path_);
};

TEST_F(AuditDurabilityTest, TheLastLineAndTheNameOfTheFileAreSyncedWithoutFurtherWork) {
  for (int i = 0; i < 2; ++i) {
    Commit();
    ASSERT_TRUE(BecomesDurable("log", index_));
  }
}

TEST_F(AuditDurabilityTest, BothFilesOfARotationAreSynced) {
  Commit();
  std::filesystem::rename(path_, path_ + ".1");
  audit_->Reopen();
  ASSERT_TRUE(BecomesDurable("log.1", 1));
  Commit();
  EXPECT_TRUE(BecomesDurable("log", 2));
}

TEST_F(AuditDurabilityTest, NeitherCommitsNorTheWriterWaitForASync) {
  ASSERT_TRUE(Eventually([this] { return disk_.Durable().contains("log"); }));
  disk_.is_stalled = true;
  while (index_ < 2 * kQueue) {
    Commit();
    ASSERT_TRUE(WritesEverything());
  }
  EXPECT_EQ(disk_.Durable()["log"], "");
  for (int i = 0; i < 1000; ++i) {
    Commit();  // The writer has stopped by now, and these still return.
  }
  disk_.Resume();
  audit_.reset();
  std::uint64_t accounted = 0;
  for (const nlohmann::json& line : Read(CutPower())) {
    accounted += line.value("dropped", 1U);
  }
  EXPECT_EQ(accounted, index_);
}

TEST_F(AuditDurabilityTest, TheGapAfterAPowerCutCountsAtLeastWhatWasLost) {
  Commit();
  ASSERT_TRUE(BecomesDurable("log", 1));
  disk_.is_stalled = true;
  while (index_ < 1 + 2 * kQueue + 1) {
    Commit();
    ASSERT_TRUE(WritesEverything());
  }
  for (std::size_t i = 0; i < kQueue; ++i) {
    Commit();
  }
  const std::string after = CutPower();
  disk_.Resume();
  Open(after).reset();
  const std::vector<nlohmann::json> lines = Read(after);
  ASSERT_EQ(lines.size(), 2U);
  EXPECT_EQ(lines[1]["kind"], "gap");
  EXPECT_EQ(lines[1]["cause"], "UNCLEAN_STOP");
  EXPECT_GE(lines[1]["dropped"], index_ - 1);
  Open(after).reset();
  EXPECT_EQ(Read(after), lines) << "one crash gives one gap";
}

TEST_F(AuditDurabilityTest, TheGapBeginsOnANewLineAfterATornOne) {
  ASSERT_TRUE(Eventually([this] { return disk_.Durable().contains("log"); }));
  const std::string after = CutPower();
  std::ofstream(after) << R"({"time":"2026-)";
  Open(after).reset();
  const std::vector<nlohmann::json> lines = Read(after);
  ASSERT_EQ(lines.size(), 2U);
  EXPECT_EQ(lines[1]["cause"], "UNCLEAN_STOP");
}

TEST_F(AuditDurabilityTest, ACleanStopSyncsEverythingAndLeavesNoGap) {
  Commit();
  Commit();
  audit_.reset();
  EXPECT_EQ(std::ranges::count(disk_.Durable()["log"], '\n'), 2);
  Open(path_).reset();
  EXPECT_EQ(Read(path_).size(), 2U);
}

TEST_F(AuditDurabilityTest, ASecondServerNeitherReportsACrashNorHidesTheNextOne) {
  Open(path_).reset();
  EXPECT_TRUE(Read(path_).empty());
  EXPECT_TRUE(std::filesystem::exists(folder_ + "/.log.running"));
}

TEST_F(AuditDurabilityTest, AFailedSyncIsReportedAsAGap) {
  disk_.fails = true;
  Commit();
  ASSERT_TRUE(Eventually([this] { return audit_->dropped() == 1; }));
  disk_.fails = false;
  EXPECT_TRUE(Eventually([this] { return disk_.Durable()["log"].contains(R"("dropped":1})"); }));
}

TEST_F(AuditDurabilityTest, AStopWhoseSyncFailsIsNotClean) {
  disk_.fails = true;
  Commit();
  audit_.reset();
  disk_.fails = false;
  Open(path_).reset();
  EXPECT_EQ(Read(path_).back()["cause"], "UNCLEAN_STOP");
}

TEST_F(AuditDurabilityTest, TheMarkerOfALinkIsInTheSpareFolder) {
  std::filesystem::create_symlink("target", folder_ + "/link");
  std::unique_ptr<AuditLog> linked = Open(folder_ + "/link");
  EXPECT_TRUE(std::filesystem::exists(folder_ + "/spare/.link.running"));
  linked.reset();
  EXPECT_TRUE(std::filesystem::is_empty(folder_ + "/spare"));
}

}  // namespace
}  // namespace holdfast::observe
