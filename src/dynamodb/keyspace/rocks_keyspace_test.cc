// Tests the failures of a keyspace on disk: crashes, torn files, a full disk and a second process.
#include "dynamodb/keyspace/rocks_keyspace.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <random>
#include <thread>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/status_macros.h"
#include "dynamodb/keyspace/test_keyspace.h"

namespace holdfast::keyspace {
namespace {

namespace fs = std::filesystem;

std::unique_ptr<Keyspace> Open(const std::string& folder) {
  auto opened = OpenRocksKeyspace(folder, {kSmallCache});
  EXPECT_TRUE(opened.ok()) << opened.error().message;
  return opened ? std::move(*opened) : nullptr;
}

void WriteNumbers(Keyspace& keyspace, int first, int last) {
  for (int number = first; number <= last; ++number) {
    ASSERT_TRUE(keyspace.Write(NumberedWrite(number)).ok());
  }
}

// Returns incompressible bytes.
std::string Noise(std::size_t size) {
  static std::minstd_rand random;
  std::string noise(size, '\0');
  std::generate(noise.begin(), noise.end(), [] { return static_cast<char>(random() >> 8U); });
  return noise;
}

// Returns the newest file whose name has the given extension and prefix.
fs::path NewestFile(const std::string& folder, const std::string& extension,
                    const std::string& beginning = "") {
  fs::path newest;
  for (const auto& entry : fs::directory_iterator(folder)) {
    if (entry.path().extension() == extension &&
        entry.path().filename().string().starts_with(beginning)) {
      newest = std::max(newest, entry.path());
    }
  }
  EXPECT_FALSE(newest.empty());
  return newest;
}

void EditFile(const fs::path& path, const std::function<void(std::string&)>& edit) {
  std::ifstream in(path, std::ios::binary);
  std::string bytes{std::istreambuf_iterator<char>(in), {}};
  edit(bytes);
  std::ofstream(path, std::ios::binary) << bytes;
}

TEST(RocksKeyspaceTest, DataSurvivesReopening) {
  const TestFolder folder;
  const std::string data = folder / "new/folders/data";
  for (int last : {50, 120, 121}) {
    const auto keyspace = Open(data);
    const int before = LastWriteNumber(*keyspace);
    WriteNumbers(*keyspace, before + 1, last);
    EXPECT_EQ(LastWriteNumber(*keyspace), last);
    EXPECT_GT(keyspace->DiskBytes(), 0U);
  }
  EXPECT_EQ(LastWriteNumber(*Open(data)), 121);
}

TEST(RocksKeyspaceTest, RemoveRangeFreesSpaceUnlessAViewNeedsIt) {
  constexpr std::size_t kSize = 500'000;
  constexpr int kCount = 24;
  const TestFolder folder;
  const auto keyspace = Open(folder / "data");
  for (int i = 0; i < kCount; ++i) {
    ASSERT_TRUE(keyspace->Write({{"item" + std::to_string(i), Noise(kSize)}}).ok());
  }
  auto view = keyspace->NewView();
  ASSERT_TRUE(keyspace->RemoveRange("item", "item~").ok());
  EXPECT_TRUE(ReadAll(*keyspace->NewView()).empty());
  EXPECT_EQ(ReadAll(*view).size(), kCount);
  EXPECT_GT(keyspace->DiskBytes(), kCount * kSize / 2);

  view.reset();
  ASSERT_TRUE(keyspace->RemoveRange("item", "item~").ok());
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (keyspace->DiskBytes() > kCount * kSize / 2) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    std::this_thread::yield();
  }
}

// ---- A process that is killed while it writes.

constexpr const char* kChildFolder = "HOLDFAST_KEYSPACE_TEST_FOLDER";
constexpr int kAcknowledgements = 3;  // the descriptor to which the child reports its writes

[[noreturn]] void WriteUntilKilled(const std::string& folder) {
  const auto keyspace = Open(folder);
  for (int number = LastWriteNumber(*keyspace) + 1; keyspace->Write(NumberedWrite(number)).ok();
       ++number) {
    if (write(kAcknowledgements, &number, sizeof(number)) != sizeof(number)) {
      break;
    }
  }
  _exit(1);
}

// Runs this test again in a new process, which acts as the writer. RocksDB does not survive a fork
// without exec.
pid_t SpawnWriter(const std::string& folder, int acknowledgements) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, acknowledgements, kAcknowledgements);
  posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
  std::string program = "/proc/self/exe";
  std::string filter = "--gtest_filter=RocksKeyspaceTest.AcknowledgedWritesSurviveAKill";
  std::string variable = std::string(kChildFolder) + "=" + folder;
  char* const arguments[] = {program.data(), filter.data(), nullptr};
  std::vector<char*> environment = {variable.data()};
  for (char** inherited = environ; *inherited != nullptr; ++inherited) {
    environment.push_back(*inherited);  // An emulator may need one of these.
  }
  environment.push_back(nullptr);
  pid_t child = -1;
  EXPECT_EQ(posix_spawn(&child, program.c_str(), &actions, nullptr, arguments, environment.data()),
            0);
  posix_spawn_file_actions_destroy(&actions);
  return child;
}

// Kills the writer `moment` after its first acknowledgement, and returns the number of the last
// write that it acknowledged.
int KillWriterAfter(const std::string& folder, std::chrono::microseconds moment) {
  int ends[2];
  EXPECT_EQ(pipe2(ends, O_CLOEXEC), 0);
  const pid_t child = SpawnWriter(folder, ends[1]);
  close(ends[1]);
  int last = 0;
  EXPECT_EQ(read(ends[0], &last, sizeof(last)), ssize_t{sizeof(last)});
  const auto deadline = std::chrono::steady_clock::now() + moment;
  while (std::chrono::steady_clock::now() < deadline) {
    pollfd readable{ends[0], POLLIN, 0};
    if (poll(&readable, 1, 0) == 1) {
      EXPECT_EQ(read(ends[0], &last, sizeof(last)), ssize_t{sizeof(last)});
    }
  }
  kill(child, SIGKILL);
  int status = 0;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFSIGNALED(status));
  while (read(ends[0], &last, sizeof(last)) == sizeof(last)) {
  }
  close(ends[0]);
  return last;
}

TEST(RocksKeyspaceTest, AcknowledgedWritesSurviveAKill) {
  const char* child = std::getenv(kChildFolder);  // NOLINT(concurrency-mt-unsafe): one thread yet
  if (child != nullptr) {
    WriteUntilKilled(child);
  }
  const TestFolder folder;
  std::minstd_rand random(std::random_device{}());
  for (int round = 0; round < 6; ++round) {
    const auto moment = std::chrono::microseconds(random() % 100'000);
    const int acknowledged = KillWriterAfter(folder / "data", moment);
    const int there = LastWriteNumber(*Open(folder / "data"));
    EXPECT_GE(there, acknowledged);
    EXPECT_LE(there, acknowledged + 1);
  }
}

// ---- A power cut that damages the end of the log.

struct Tear {
  const char* name;
  int lost;  // the number of lost writes
  std::function<void(std::string&)> edit;
};

void Overwrite(std::string& log, std::size_t from_end, std::size_t size, char byte) {
  log.replace(log.size() - from_end, size, size, byte);
}

TEST(RocksKeyspaceTest, ATornLogLosesOnlyTheWriteThatWasTorn) {
  const Tear tears[] = {
      {"nothing", 0, [](std::string&) {}},
      {"cut by a byte", 1, [](std::string& log) { log.pop_back(); }},
      {"cut in the middle", 1, [](std::string& log) { log.resize(log.size() - 100); }},
      {"zeros at the end", 1, [](std::string& log) { Overwrite(log, 100, 100, '\0'); }},
      {"a hole", 1, [](std::string& log) { Overwrite(log, 100, 50, '\0'); }},
      {"garbage", 1, [](std::string& log) { Overwrite(log, 100, 100, '\x5a'); }},
      {"zeros behind", 0, [](std::string& log) { log.append(5000, '\0'); }},
      {"garbage behind", 0, [](std::string& log) { log.append(5000, '\x5a'); }},
  };
  constexpr int kWrites = 120;
  const TestFolder folder;
  const auto keyspace = Open(folder / "data");
  WriteNumbers(*keyspace, 1, kWrites);
  for (const Tear& tear : tears) {
    SCOPED_TRACE(tear.name);
    const std::string torn = folder / tear.name;
    const std::string again = torn + " again";
    fs::copy(folder / "data", torn);
    EditFile(NewestFile(torn, ".log"), tear.edit);
    const auto opened = Open(torn);
    ASSERT_NE(opened, nullptr);
    const int last = LastWriteNumber(*opened);
    EXPECT_EQ(last, kWrites - tear.lost);
    // Later writes must not end up behind the damage.
    WriteNumbers(*opened, last + 1, last + 3);
    fs::copy(torn, again);
    EXPECT_EQ(LastWriteNumber(*Open(again)), last + 3);
  }
}

// The pages of a large write may reach the disk in any order.
TEST(RocksKeyspaceTest, ATornLargeWriteIsLostCompletely) {
  const TestFolder folder;
  const auto keyspace = Open(folder / "data");
  WriteNumbers(*keyspace, 1, 2);
  ASSERT_TRUE(keyspace->Write({{"a", "1"}, {"large", Noise(200'000)}, {"z", "1"}}).ok());
  for (const std::size_t hole : {196'608U, 100'000U, 4096U}) {
    const std::string torn = folder / std::to_string(hole);
    fs::copy(folder / "data", torn);
    EditFile(NewestFile(torn, ".log"), [&](std::string& log) { Overwrite(log, hole, 4096, '\0'); });
    EXPECT_EQ(LastWriteNumber(*Open(torn)), 2);
  }
}

// ---- Errors when opening.

TEST(RocksKeyspaceTest, OnlyOneProcessCanOpenAFolder) {
  const TestFolder folder;
  const std::string data = folder / "data";
  auto keyspace = Open(data);
  EXPECT_EQ(OpenRocksKeyspace(data, {}).error().code, ErrorCode::kBusy);
  keyspace.reset();

  int ready[2];
  ASSERT_EQ(pipe2(ready, O_CLOEXEC), 0);
  const pid_t other = fork();
  if (other == 0) {
    const int file = open((data + "/LOCK").c_str(), O_RDWR);
    struct flock lock {};
    lock.l_type = F_WRLCK;
    const char locked = fcntl(file, F_SETLK, &lock) == 0 ? 1 : 0;
    _exit(write(ready[1], &locked, 1) == 1 ? pause() : 1);
  }
  char locked = 0;
  EXPECT_EQ(read(ready[0], &locked, 1), 1);
  EXPECT_EQ(locked, 1);
  const auto opened = OpenRocksKeyspace(data, {});
  kill(other, SIGKILL);
  waitpid(other, nullptr, 0);
  close(ready[0]);
  close(ready[1]);
  ASSERT_FALSE(opened.ok());
  EXPECT_EQ(opened.error().code, ErrorCode::kBusy) << opened.error().message;
  EXPECT_NE(Open(data), nullptr);
}

TEST(RocksKeyspaceTest, CorruptionErrorsNameTheFile) {
  const TestFolder folder;
  const std::string data = folder / "data";  // All data is in the log.
  const std::string copy = folder / "copy";  // All data is in a table file.
  const auto keyspace = Open(data);
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(keyspace->Write({{"key0", Noise(20'000)}}).ok());
    ASSERT_TRUE(i != 4 || keyspace->CopyTo(copy).ok());
  }
  for (const fs::path& file :
       {NewestFile(copy, "", "MANIFEST"), NewestFile(copy, ".sst"), NewestFile(data, ".log")}) {
    SCOPED_TRACE(file);
    const std::string damaged = folder / file.filename().string();
    fs::copy(file.parent_path(), damaged);
    EditFile(damaged / file.filename(), [](std::string& bytes) {
      for (std::size_t i = 0; i < std::min<std::size_t>(bytes.size(), 5000); i += 10) {
        bytes[i] = static_cast<char>(bytes[i] ^ 1);
      }
    });
    const auto opened = OpenRocksKeyspace(damaged, {kSmallCache});
    ASSERT_TRUE(!opened || !(*opened)->Get("key0"));
    const Error error = opened ? (*opened)->Get("key0").error() : opened.error();
    EXPECT_EQ(error.code, ErrorCode::kCorrupt);
    EXPECT_NE(error.message.find(damaged), std::string::npos) << error.message;
  }
}

TEST(RocksKeyspaceTest, RecoversAfterNoFileCouldGrow) {
  const TestFolder folder;
  const auto keyspace = Open(folder / "data");
  ASSERT_TRUE(keyspace->Write(NumberedWrite(1)).ok());
  rlimit original{};
  getrlimit(RLIMIT_FSIZE, &original);
  const rlimit tiny{.rlim_cur = 1, .rlim_max = original.rlim_max};
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  setrlimit(RLIMIT_FSIZE, &tiny);
  const Status written = keyspace->Write(NumberedWrite(2));
  setrlimit(RLIMIT_FSIZE, &original);
  std::signal(SIGXFSZ, handler);
  EXPECT_FALSE(written.ok());
  ASSERT_TRUE(keyspace->Recover().ok());
  EXPECT_TRUE(keyspace->Write(NumberedWrite(2)).ok());
}

// ---- A small private disk that the test can fill.

class SmallDisk {
 public:
  explicit SmallDisk(std::string folder) : folder_(std::move(folder)) {
    fs::create_directory(folder_);
    mounted_ = mount("tmpfs", folder_.c_str(), "tmpfs", 0, "size=16m") == 0;
  }
  ~SmallDisk() {
    if (mounted_) {
      umount2(folder_.c_str(), MNT_DETACH);
    }
  }
  SmallDisk(const SmallDisk&) = delete;
  SmallDisk& operator=(const SmallDisk&) = delete;

  bool mounted() const { return mounted_; }

 private:
  std::string folder_;
  bool mounted_ = false;
};

TEST(RocksKeyspaceTest, WritesFailUntilDiskSpaceIsFreed) {
  const TestFolder folder;
  const SmallDisk disk(folder / "disk");
  if (!disk.mounted()) {
    GTEST_SKIP() << "cannot mount: only root may mount a small disk";
  }
  const std::string data = folder / "disk/data";
  const std::string ballast = folder / "disk/ballast";
  std::ofstream(ballast) << std::string(std::size_t{8} << 20U, 'x');
  auto keyspace = Open(data);
  int last = 0;
  for (int round = 0; round < 2; ++round) {
    Status written;
    while (written.ok() && last < 10'000) {
      auto changes = NumberedWrite(last + 1);
      changes.push_back({"large" + std::to_string(last), Noise(20'000)});
      written = keyspace->Write(changes);
      last += written.ok() ? 1 : 0;
    }
    ASSERT_FALSE(written.ok());
    EXPECT_EQ(written.error().code, ErrorCode::kDiskFull) << written.error().message;
    EXPECT_EQ(keyspace->Write({{"a", "1"}}).error().code, ErrorCode::kDiskFull);
    EXPECT_EQ(keyspace->Get("key0").value(), std::to_string(last));

    const Status too_early = keyspace->Recover();
    EXPECT_TRUE(too_early.ok() || too_early.error().code == ErrorCode::kDiskFull);
    fs::resize_file(ballast, round == 0 ? std::size_t{4} << 20U : 0);
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    const auto resume = [&]() -> Status {
      HF_RETURN_IF_ERROR(keyspace->Recover());
      HF_RETURN_IF_ERROR(keyspace->Write(NumberedWrite(last + 1)));
      return keyspace->RemoveRange("large", "large~");
    };
    // Reopening can start a compaction that fills the disk again, which the next write reports.
    for (Status resumed = resume(); !resumed.ok(); resumed = resume()) {
      ASSERT_EQ(resumed.error().code, ErrorCode::kDiskFull) << resumed.error().message;
      ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    }
    ++last;
    EXPECT_EQ(LastWriteNumber(*keyspace), last);
    keyspace.reset();
    keyspace = Open(data);
    EXPECT_EQ(LastWriteNumber(*keyspace), last);
  }
}

}  // namespace
}  // namespace holdfast::keyspace
