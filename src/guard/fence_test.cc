#include <atomic>
#include <csignal>
#include <filesystem>
#include <random>
#include <thread>

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "common/base/text_file.h"
#include "common/storage/testing/simulated_file_system.h"
#include "guard/fence_log.h"
#include "holdfast/fenced_file.h"

namespace holdfast::fence {
namespace {

// A gate and its log before a service that is slow and loses answers, on a machine that loses
// power.
class GuardLife {
 public:
  explicit GuardLife(unsigned seed) : dice_(seed) { Start(); }

  // I3: no write lands after one with a higher token.
  bool Holds() {
    for (int step = 0; step < 600 && holds_; ++step) {
      now_ += Millis(1);
      newest_ += OneIn(20) ? 1 : 0;
      if (const Fence fence{newest_ - dice_() % 3, "lock"};
          step < 500 && fence.token >= gate_->Highest(fence.lock)) {
        tokens_.push_back(fence.token);
        if (gate_->Enter(tokens_.size() - 1, fence, now_)) {
          Send(fence.token);
        }
      }
      Land();
      Decide();
      if (OneIn(100)) {
        disk_.PowerOffAtSyncPoint(disk_.SyncPoints());
        EXPECT_FALSE(log_->Add(to_store_).ok());
        Start();
      }
    }
    return holds_ && landed_ > 0 && gate_->running() == 0 &&
           gate_->WantedSince("lock") == BootTime::max();
  }

 private:
  static constexpr Duration kLimit = Millis(10);
  struct Write {
    std::uint64_t token = 0;
    bool answers = true;
  };

  bool OneIn(unsigned count) { return dice_() % count == 0; }
  void Start() {
    log_.reset();
    disk_.CrashPower(dice_(), storage::FateOdds());
    Result<Remembered> remembered = log_.emplace(disk_, "guard").Open(kLimit);
    gate_.emplace(std::move(remembered->tokens), now_ + remembered->unanswered);
    to_store_.clear();
    for (auto& [at, write] : at_work_) {
      write.answers = false;
    }
  }
  void Send(std::uint64_t token) {
    const Write write{token, !OneIn(10)};
    at_work_.emplace(now_ + Millis(static_cast<int>(dice_() % 10)), write);
    if (!write.answers) {
      gate_->Leave("lock", now_ + kLimit, now_);
    }
  }
  void Land() {
    while (!at_work_.empty() && at_work_.begin()->first <= now_) {
      const Write write = at_work_.extract(at_work_.begin()).mapped();
      holds_ = holds_ && std::exchange(landed_, write.token) <= write.token;
      if (write.answers) {
        gate_->Leave("lock", {}, now_);
      }
    }
  }
  void Decide() {
    if (!to_store_.empty() && OneIn(3) && log_->Add(to_store_).ok()) {
      for (const Fence& fence : std::exchange(to_store_, {})) {
        gate_->Stored(fence, now_);
      }
    }
    gate_->Advance(now_);
    const Gate::Decisions decisions = gate_->TakeDecisions();
    to_store_.insert(to_store_.end(), decisions.to_store.begin(), decisions.to_store.end());
    for (const Gate::Ticket ticket : decisions.passed) {
      Send(tokens_[ticket]);
    }
  }

  std::mt19937 dice_;
  storage::SimulatedFileSystem disk_;
  std::optional<FenceLog> log_;
  std::optional<Gate> gate_;
  BootTime now_{};
  std::uint64_t newest_ = 3;
  std::vector<std::uint64_t> tokens_;  // by ticket
  std::vector<Fence> to_store_;
  std::multimap<BootTime, Write> at_work_;
  std::uint64_t landed_ = 0;
  bool holds_ = true;
};

// 0: none.
unsigned FirstSeedThatFails() {
  for (unsigned seed = 1; seed <= 1000; ++seed) {
    if (!GuardLife(seed).Holds()) {
      return seed;
    }
  }
  return 0;
}

TEST(Gate, NoWriteLandsAfterOneWithAHigherToken) {
  EXPECT_EQ(FirstSeedThatFails(), 0U);
#ifdef HOLDFAST_PLANTED_BUGS
  for (const Bug bug :
       {Bug::kGateLetsNewerOvertake, Bug::kGateForgetsSilence, Bug::kGatePassesBeforeStored}) {
    const PlantBug planted(bug);
    EXPECT_NE(FirstSeedThatFails(), 0U) << static_cast<int>(bug);
  }
#endif
}

TEST(FenceLog, StaysSmallAndRefusesDamage) {
  storage::SimulatedFileSystem disk;
  const std::string lock(250, 'x');
  {
    FenceLog log(disk, "guard");
    ASSERT_TRUE(log.Open(Seconds(7)).ok() && log.Add({{1, "early"}}).ok());
    for (std::uint64_t token = 1; token <= 100; ++token) {
      ASSERT_TRUE(log.Add(std::vector<Fence>(100, {token, lock})).ok());
    }
  }
  EXPECT_LT(*(*disk.Open("guard/fences", true))->Size(), 1'100'000U);
  const Result<Remembered> remembered = FenceLog(disk, "guard").Open(Seconds(1));
  EXPECT_EQ(remembered->tokens, (Tokens{{"early", 1}, {lock, 100}}));
  EXPECT_EQ(remembered->unanswered, Seconds(7));
  disk.FlipBit("guard/fences", 40, 1);
  EXPECT_EQ(FenceLog(disk, "guard").Open(Seconds(1)).error().code, ErrorCode::kCorrupt);
}

TEST(FenceLog, SurvivesAFullDiskButNotAFailedSync) {
  storage::SimulatedFileSystem disk;
  FenceLog log(disk, "guard");
  ASSERT_TRUE(log.Open(Seconds(1)).ok());
  disk.SetBytesLeft(5);
  EXPECT_EQ(log.Add({{1, "a"}}).error().code, ErrorCode::kDiskFull);
  EXPECT_FALSE(log.is_broken());
  disk.SetBytesLeft(std::nullopt);
  ASSERT_TRUE(log.Add({{1, "a"}}).ok() && log.Add({{2, "b"}}).ok());
  storage::SimulatedFileSystem copy(disk);
  EXPECT_EQ(FenceLog(copy, "guard").Open(Seconds(1))->tokens, (Tokens{{"a", 1}, {"b", 2}}));
  disk.FailNextSync();
  EXPECT_FALSE(log.Add({{3, "a"}}).ok());
  EXPECT_TRUE(log.is_broken());
}

TEST(FenceLog, PostponesACompactionThatDoesNotFit) {
  storage::SimulatedFileSystem disk;
  FenceLog log(disk, "guard");
  ASSERT_TRUE(log.Open(Seconds(1)).ok());
  const Fence fence{1, std::string(250, 'x')};
  const std::vector<Fence> above_the_slack(5000, fence);
  disk.SetBytesLeft(above_the_slack.size() * (fence.Text().size() + 1) + 20);
  EXPECT_TRUE(log.Add(above_the_slack).ok());
  EXPECT_FALSE(disk.Exists("guard/fences.new"));
  EXPECT_GT(*(*disk.Open("guard/fences", true))->Size(), 1'000'000U);
  disk.SetBytesLeft(std::nullopt);
  EXPECT_TRUE(log.Add(above_the_slack).ok());
  EXPECT_LT(*(*disk.Open("guard/fences", true))->Size(), 1000U);
}

class FencedFiles : public ::testing::Test {
 public:
  ~FencedFiles() override { std::filesystem::remove_all(folder); }
  std::string folder = ::testing::TempDir() + "fenced-XXXXXX";
  const std::string path = mkdtemp(folder.data()) + std::string("/data");
  const FencedFile file{path};
};

TEST_F(FencedFiles, KeepTheContractAndTheMode) {
  EXPECT_TRUE(file.Append("41@a", "x").written());
  chmod(path.c_str(), 0600);
  EXPECT_TRUE(file.Replace("42@a", "b").written());
  EXPECT_TRUE(file.Append("42@a", "c").written());
  EXPECT_EQ(file.Replace("41@a", "late").check.Explanation(), "token 41 of a is below 42");
  EXPECT_EQ(file.Append("43@b", "other").check.verdict, FenceVerdict::kOtherLock);
  EXPECT_EQ(*ReadTextFile(path), "bc");
  EXPECT_EQ(std::filesystem::status(path).permissions(), std::filesystem::perms{0600});
}

TEST_F(FencedFiles, ReturnErrors) {
  EXPECT_EQ(FencedFile(path + "/below").Append("1@a", "x").error,
            std::errc::no_such_file_or_directory);
  std::filesystem::create_symlink("/dev/full", path);
  EXPECT_EQ(file.Append("1@a", "x").error, std::errc::no_space_on_device);
  std::filesystem::resize_file(path + ".token", 2);
  EXPECT_EQ(file.Append("1@a", "x").error, std::errc::bad_message);
}

TEST_F(FencedFiles, WaitThroughSignals) {
  static std::atomic<int> signals;
  struct sigaction interrupting {};
  interrupting.sa_handler = [](int /*signal*/) { ++signals; };
  sigaction(SIGURG, &interrupting, nullptr);
  std::atomic<bool> returned = false;
  std::jthread second;
  const FencedWrite first = file.Guard("41@a", [&](int /*lock*/) {
    second = std::jthread([&] {
      EXPECT_TRUE(file.Append("42@a", "b").written());
      returned = true;
    });
    for (signals = 0; signals < 50 && !returned; std::this_thread::yield()) {
      pthread_kill(second.native_handle(), SIGURG);
    }
    EXPECT_FALSE(returned);
    return std::error_code();
  });
  EXPECT_TRUE(first.written());
}

}  // namespace
}  // namespace holdfast::fence
