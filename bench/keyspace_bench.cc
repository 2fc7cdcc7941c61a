// Benchmarks the keyspaces alone: a commit of four puts compared with a bare sync, and gets among
// few and many items. The files are created in the current folder, which selects the disk.
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include <benchmark/benchmark.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/base/check.h"
#include "dynamodb/keyspace/memory_keyspace.h"
#include "dynamodb/keyspace/rocks_keyspace.h"

namespace holdfast::bench {
namespace {

using keyspace::Change;
using keyspace::Keyspace;

class Folder {
 public:
  Folder() { HF_CHECK(mkdtemp(path_.data()) != nullptr, "no folder for the benchmark"); }
  ~Folder() { std::filesystem::remove_all(path_); }
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_ = "keyspace-bench-XXXXXX";
};

enum Engine : std::int64_t { kMemory, kRocks };

std::unique_ptr<Keyspace> Make(std::int64_t engine, const Folder& folder) {
  return engine == kMemory ? keyspace::MakeMemoryKeyspace()
                           : keyspace::OpenRocksKeyspace(folder.path() + "/data", {}).value();
}

// Returns a change of `bytes` bytes with a pseudo-random key.
Change Item(std::uint64_t number, std::size_t bytes) {
  std::mt19937_64 random(number);
  std::string key = std::to_string(random());
  key.resize(20, '.');
  std::string value;
  while (value.size() + key.size() < bytes) {
    value += std::to_string(random() % 1'000'000'000);
  }
  value.resize(bytes - key.size());
  return {std::move(key), std::move(value)};
}

std::vector<Change> Items(std::uint64_t first, std::uint64_t count, std::size_t bytes) {
  std::vector<Change> items;
  for (std::uint64_t number = first; number < first + count; ++number) {
    items.push_back(Item(number, bytes));
  }
  return items;
}

void AppendAndSync(benchmark::State& state) {
  const Folder folder;
  const int file = open((folder.path() + "/file").c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
  const std::string bytes(600, 'x');
  for (auto _ : state) {
    HF_CHECK(write(file, bytes.data(), bytes.size()) == 600 && fdatasync(file) == 0, "no sync");
  }
  close(file);
}

void WriteFour(benchmark::State& state) {
  const Folder folder;
  const auto keyspace = Make(state.range(0), folder);
  std::uint64_t next = 0;
  for (auto _ : state) {
    state.PauseTiming();
    const auto items = Items(next, 4, 150);
    next += 4;
    state.ResumeTiming();
    HF_CHECK(keyspace->Write(items).ok(), "a write failed");
  }
}

void Get(benchmark::State& state) {
  const Folder folder;
  const auto keyspace = Make(state.range(0), folder);
  const auto count = static_cast<std::uint64_t>(state.range(1));
  constexpr std::uint64_t kBatch = 10'000;
  for (std::uint64_t first = 0; first < count; first += kBatch) {
    HF_CHECK(keyspace->Write(Items(first, kBatch, 100)).ok(), "a write failed");
  }
  std::mt19937_64 random(1);
  std::vector<std::string> keys;
  for (benchmark::IterationCount i = 0; i < state.max_iterations; ++i) {
    keys.push_back(Item(random() % count, 20).key);
  }
  auto key = keys.begin();
  for (auto _ : state) {
    HF_CHECK(keyspace->Get(*key++).value().has_value(), "an item is missing");
  }
}

BENCHMARK(AppendAndSync)->UseRealTime()->Unit(benchmark::kMicrosecond);
BENCHMARK(WriteFour)->Arg(kMemory)->Arg(kRocks)->UseRealTime()->Unit(benchmark::kMicrosecond);
// The iteration count is fixed, because each calibration run would load all items again.
BENCHMARK(Get)
    ->Iterations(200'000)
    ->ArgsProduct({{kMemory, kRocks}, {100'000, 1'000'000}})
    ->Unit(benchmark::kMicrosecond);

}  // namespace
}  // namespace holdfast::bench
