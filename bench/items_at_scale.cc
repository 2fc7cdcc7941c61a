// Benchmarks holdfast-dynamodb with many items. For each size, it grows the table, restarts the
// server, and measures start time, memory, gets and queries.
#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/process/free_port.h"
#include "common/process/local_server.h"
#include "exchange_load.h"
#include "item_store.h"
#include "tools/load/cpu_usage.h"

namespace holdfast::bench {
namespace {

constexpr std::uint64_t kPartitionsInStep = 10'000;  // between two progress lines

struct Options {
  std::string holdfast;
  std::string work_dir = ".";
  std::vector<std::uint64_t> items = {1'000'000, 10'000'000};
  double seconds = 5;
};

double SecondsSince(LoadTime begin) {
  return static_cast<double>((LoadClock::now() - begin).count()) / 1e9;
}

double Megabytes(std::uintmax_t bytes) {
  return static_cast<double>(bytes) / 1e6;
}

std::uintmax_t BytesIn(const std::string& folder) {
  std::uintmax_t bytes = 0;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder, ignored)) {
    const std::uintmax_t size = entry.is_regular_file(ignored) ? entry.file_size(ignored) : 0;
    bytes += ignored ? 0 : size;
  }
  return bytes;
}

double ResidentMegabytes(const LocalServer& server) {
  const std::optional<ProcessUsage> usage = SampleProcess(server.pid());
  return usage.has_value() ? Megabytes(static_cast<std::uintmax_t>(usage->resident_bytes)) : 0;
}

// Waits up to a minute for the compactions that a load leaves behind.
void WaitUntilQuiet(const LocalServer& server) {
  constexpr Duration kPollInterval = Millis(500);
  Duration before{0};
  for (int polls = 0; polls < 120; ++polls) {
    const std::optional<ProcessUsage> usage = SampleProcess(server.pid());
    if (!usage.has_value() || usage->cpu - before < kPollInterval / 20) {
      return;
    }
    before = usage->cpu;
    std::this_thread::sleep_for(kPollInterval);
  }
}

class Bench {
 public:
  Bench(const Options& options, std::string folder, int port)
      : options_(options), folder_(std::move(folder)), port_(port) {}

  Status Run() {
    fmt::print(
        "| items | put per second | MB on disk | s to start | MB resident then | after the load | "
        "get p50 ms | p99 ms | server CPU us | query of {} items p50 ms | p99 ms | server CPU us "
        "|\n|---|---|---|---|---|---|---|---|---|---|---|---|\n",
        kItemsInPartition);
    for (const std::uint64_t items : options_.items) {
      if (Status done = Grow(items / kItemsInPartition); !done.ok()) {
        return done;
      }
      if (Status done = Measure(); !done.ok()) {
        return done;
      }
    }
    return {};
  }

 private:
  Status Grow(std::uint64_t partitions) {
    const Result<LocalServer> server = StartHoldfast(options_.holdfast, port_, folder_);
    if (!server.ok()) {
      return server.error();
    }
    if (partitions_ == 0) {
      if (Status made = CreateTable(port_); !made.ok()) {
        return made;
      }
    }
    const std::uint64_t before = partitions_;
    const LoadTime begin = LoadClock::now();
    while (partitions_ < partitions) {
      const std::uint64_t end = std::min(partitions, partitions_ + kPartitionsInStep);
      if (Status filled = Fill(port_, partitions_, end); !filled.ok()) {
        return filled;
      }
      partitions_ = end;
      fmt::print(stderr, "{} items after {:.0f} s\n", partitions_ * kItemsInPartition,
                 SecondsSince(begin));
    }
    put_per_second_ =
        static_cast<double>((partitions_ - before) * kItemsInPartition) / SecondsSince(begin);
    return {};
  }

  Status Measure() {
    const LoadTime begin = LoadClock::now();
    const Result<LocalServer> server = StartHoldfast(options_.holdfast, port_, folder_);
    if (!server.ok()) {
      return server.error();
    }
    const double start_seconds = SecondsSince(begin);
    const double resident = ResidentMegabytes(*server);
    WaitUntilQuiet(*server);
    std::string loads;
    for (const Exchange& exchange : {GetItem(), Query()}) {
      Keys keys = Keys::Any(partitions_);
      const LoadTimes times{
          .warm_up = Millis(300),
          .measured = Duration(static_cast<std::int64_t>(options_.seconds * 1e9))};
      const Result<LoadResult> result = RunItemLoad(port_, 1, exchange, keys, times, server->pid());
      if (!result.ok()) {
        return result.error();
      }
      if (!result->refusals.empty()) {
        return UnavailableError(result->refusals.begin()->first);
      }
      loads +=
          fmt::format(" {:.3f} | {:.3f} | {:.0f} |", result->acquire.p50_ms, result->acquire.p99_ms,
                      result->server_cpu_percent * 10'000 / result->ops_per_s);
    }
    fmt::print("| {} | {:.0f} | {:.0f} | {:.3f} | {:.0f} | {:.0f} |{}\n",
               partitions_ * kItemsInPartition, put_per_second_, Megabytes(BytesIn(folder_)),
               start_seconds, resident, ResidentMegabytes(*server), loads);
    std::fflush(stdout);
    return {};
  }

  const Options& options_;
  const std::string folder_;
  const int port_;
  std::uint64_t partitions_ = 0;
  double put_per_second_ = 0;
};

Status Run(Options options) {
  std::sort(options.items.begin(), options.items.end());
  if (Status on_disk = CheckOnDisk(options.work_dir); !on_disk.ok()) {
    return on_disk;
  }
  const Result<ScratchDirectory> folder = ScratchDirectory::Create(options.work_dir);
  const Result<int> port = FreePort();
  if (!folder.ok() || !port.ok()) {
    return folder.ok() ? port.error() : folder.error();
  }
  return Bench(options, folder->path() + "/data", *port).Run();
}

}  // namespace
}  // namespace holdfast::bench

int main(int argc, char** argv) {
  namespace bench = holdfast::bench;
  bench::Options options;
  CLI::App app("holdfast-dynamodb with many items: start, memory, gets and queries.",
               "items_at_scale");
  bench::AddStoreOptions(app, argv[0], options.holdfast, options.work_dir);
  app.add_option("--items", options.items, "Table sizes to measure (1000000,10000000)")
      ->delimiter(',')
      ->check(CLI::Range(100, 1'000'000'000));
  app.add_option("--seconds", options.seconds, "Duration of each measurement (5)")
      ->check(CLI::Range(0.1, 600.0));
  CLI11_PARSE(app, argc, argv);
  const holdfast::Status done = bench::Run(std::move(options));
  if (!done.ok()) {
    fmt::print(stderr, "items_at_scale: {}\n", done.error().message);
  }
  return done.ok() ? 0 : 1;
}
