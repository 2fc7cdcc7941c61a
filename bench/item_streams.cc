// Benchmarks the streams of holdfast-dynamodb: what a stream costs a put, and what GetRecords costs
// as the stream grows.
#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/process/free_port.h"
#include "common/process/local_server.h"
#include "exchange_load.h"
#include "item_store.h"
#include "tools/bench/median.h"

namespace holdfast::bench {
namespace {

constexpr std::uint64_t kPartitions = 1000;  // filled before puts are measured

struct Options {
  std::string holdfast;
  std::string work_dir = ".";
  std::vector<std::uint64_t> records = {10'000, 10'000'000};
  int rounds = 5;
  double seconds = 1.5;
};

// Returns the first string member with this name at any depth. Its value must have no escapes.
std::string FindString(std::string_view json, std::string_view name) {
  const std::string start = fmt::format(R"("{}":")", name);
  const std::size_t found = json.find(start);
  if (found == std::string_view::npos) {
    return {};
  }
  json.remove_prefix(found + start.size());
  return std::string(json.substr(0, json.find('"')));
}

// A running server with the benchmark's table.
struct Store {
  LocalServer server;
  int port;
};

// Returns an iterator of this type for the first shard of the table's stream.
Result<std::string> NewIterator(const FileDescriptor& connection, std::string_view type) {
  const Result<std::string> table =
      SendRequest(connection, "DescribeTable", R"({"TableName":"items"})");
  if (!table.ok()) {
    return table.error();
  }
  const std::string arn = fmt::format(R"("StreamArn":"{}")", FindString(*table, "LatestStreamArn"));
  const Result<std::string> stream = SendRequest(connection, "DescribeStream", "{" + arn + "}");
  if (!stream.ok()) {
    return stream.error();
  }
  const Result<std::string> iterator =
      SendRequest(connection, "GetShardIterator",
                  fmt::format(R"({{{},"ShardId":"{}","ShardIteratorType":"{}"}})", arn,
                              FindString(*stream, "ShardId"), type));
  return iterator.ok() ? Result<std::string>(FindString(*iterator, "ShardIterator"))
                       : iterator.error();
}

// Reads the whole stream, which must have `expected` records, and returns the records per second.
Result<double> ReadWholeStream(const FileDescriptor& connection, std::uint64_t expected) {
  const LoadTime begin = LoadClock::now();
  Result<std::string> iterator = NewIterator(connection, "TRIM_HORIZON");
  std::uint64_t records = 0;
  for (bool more = true; more && iterator.ok();) {
    const Result<std::string> page = SendRequest(
        connection, "GetRecords", fmt::format(R"({{"ShardIterator":"{}"}})", *iterator));
    if (!page.ok()) {
      return page.error();
    }
    more = false;
    for (std::size_t at = 0; (at = page->find("eventID", at + 1)) != std::string::npos; ++records) {
      more = true;
    }
    iterator = FindString(*page, "NextShardIterator");
  }
  if (!iterator.ok()) {
    return iterator.error();
  }
  if (records != expected) {
    return UnavailableError(fmt::format("the stream has {} records, not {}", records, expected));
  }
  return static_cast<double>(records) /
         std::chrono::duration<double>(LoadClock::now() - begin).count();
}

class Bench {
 public:
  Bench(const Options& options, std::string folder)
      : options_(options),
        folder_(std::move(folder)),
        times_{.warm_up = Millis(300),
               .measured = Duration(static_cast<std::int64_t>(options.seconds * 1e9))} {}

  Status MeasurePuts() const {
    const std::array<Result<Store>, 2> stores = {Start("plain", false), Start("stream", true)};
    for (const Result<Store>& store : stores) {
      if (Status filled = store.ok() ? Fill(store->port, 0, kPartitions) : store.error();
          !filled.ok()) {
        return filled;
      }
    }
    fmt::print("| put | clients | per second | with a stream | ratio |\n|---|---|---|---|---|\n");
    for (auto [name, keys] :
         {std::pair("new item", Keys::New()), std::pair("changed item", Keys::Any(kPartitions))}) {
      for (const int clients : {1, 16, 64}) {
        const Result<std::string> row = ComparePuts(stores, clients, keys);
        if (!row.ok()) {
          return row.error();
        }
        fmt::print("| {} | {} | {} |\n", name, clients, *row);
        std::fflush(stdout);
      }
    }
    return {};
  }

  Status MeasureReads() const {
    const Result<Store> store = Start("records", true);
    if (!store.ok()) {
      return store.error();
    }
    fmt::print(
        "\n| records | no record, p50 ms | 1 record | 1000 records | whole stream, per second |\n"
        "|---|---|---|---|---|\n");
    std::uint64_t partitions = 0;
    for (const std::uint64_t records : options_.records) {
      const std::uint64_t before = std::exchange(partitions, records / kItemsInPartition);
      const Status filled = Fill(store->port, before, partitions);
      const Result<std::string> row =
          filled.ok() ? MeasureGetRecords(*store, partitions * kItemsInPartition) : filled.error();
      if (!row.ok()) {
        return row.error();
      }
      fmt::print("| {} |{}\n", partitions * kItemsInPartition, *row);
      std::fflush(stdout);
    }
    return {};
  }

 private:
  Result<Store> Start(const std::string& name, bool with_stream) const {
    const Result<int> port = FreePort();
    Result<LocalServer> server =
        port.ok() ? StartHoldfast(options_.holdfast, *port, folder_ + "/" + name) : port.error();
    if (const Status created = server.ok() ? CreateTable(*port, with_stream) : server.error();
        !created.ok()) {
      return created.error();
    }
    return Store{std::move(*server), *port};
  }

  Result<LoadResult> RunLoad(const Store& store, int clients, Exchange exchange, Keys& keys) const {
    Result<LoadResult> result =
        RunItemLoad(store.port, clients, std::move(exchange), keys, times_, store.server.pid());
    if (result.ok() && !result->refusals.empty()) {
      return UnavailableError(result->refusals.begin()->first);
    }
    return result;
  }

  // The two stores run one after the other, in a different order in each round.
  Result<std::string> ComparePuts(const std::array<Result<Store>, 2>& stores, int clients,
                                  Keys& keys) const {
    std::array<std::vector<double>, 2> rates;
    std::vector<double> ratios;
    for (std::size_t round = 0; round < static_cast<std::size_t>(options_.rounds); ++round) {
      for (const std::size_t i : {round % 2, (round + 1) % 2}) {
        const Result<LoadResult> result = RunLoad(*stores.at(i), clients, PutChangedItem(), keys);
        if (!result.ok()) {
          return result.error();
        }
        rates.at(i).push_back(result->ops_per_s);
      }
      ratios.push_back(rates[1].back() / rates[0].back());
    }
    const auto [least, most] = std::minmax_element(ratios.begin(), ratios.end());
    return fmt::format("{:.0f} | {:.0f} | {:.2f} ({:.2f}..{:.2f})", Median(rates[0]),
                       Median(rates[1]), Median(ratios), *least, *most);
  }

  Result<std::string> MeasureGetRecords(const Store& store, std::uint64_t records) const {
    const Result<FileDescriptor> connection = ConnectTo(store.port);
    const Result<double> rate =
        connection.ok() ? ReadWholeStream(*connection, records) : connection.error();
    if (!rate.ok()) {
      return rate.error();
    }
    std::string row;
    for (const auto& [type, limit] : {std::pair("LATEST", 1000), std::pair("TRIM_HORIZON", 1),
                                      std::pair("TRIM_HORIZON", 1000)}) {
      const Result<std::string> iterator = NewIterator(*connection, type);
      Keys unused = Keys::New();
      const Result<LoadResult> result =
          iterator.ok() ? RunLoad(store, 1, GetRecords(*iterator, limit), unused)
                        : iterator.error();
      if (!result.ok()) {
        return result.error();
      }
      row += fmt::format(" {:.3f} |", result->acquire.p50_ms);
    }
    return row + fmt::format(" {:.0f} |", *rate);
  }

  const Options& options_;
  const std::string folder_;
  const LoadTimes times_;
};

Status Run(Options options) {
  std::sort(options.records.begin(), options.records.end());
  if (Status on_disk = CheckOnDisk(options.work_dir); !on_disk.ok()) {
    return on_disk;
  }
  const Result<ScratchDirectory> folder = ScratchDirectory::Create(options.work_dir);
  if (!folder.ok()) {
    return folder.error();
  }
  const Bench bench(options, folder->path());
  const Status puts = bench.MeasurePuts();
  return puts.ok() ? bench.MeasureReads() : puts;
}

}  // namespace
}  // namespace holdfast::bench

int main(int argc, char** argv) {
  namespace bench = holdfast::bench;
  bench::Options options;
  CLI::App app("The streams of holdfast-dynamodb: puts with and without one, and GetRecords.",
               "item_streams");
  bench::AddStoreOptions(app, argv[0], options.holdfast, options.work_dir);
  app.add_option("--records", options.records, "Stream sizes to measure (10000,10000000)")
      ->delimiter(',')
      ->check(CLI::Range(1000, 1'000'000'000));
  app.add_option("--rounds", options.rounds, "Rounds of puts; medians are reported (5)")
      ->check(CLI::Range(1, 1000));
  app.add_option("--seconds", options.seconds, "Duration of each measurement (1.5)")
      ->check(CLI::Range(0.1, 600.0));
  CLI11_PARSE(app, argc, argv);
  const holdfast::Status done = bench::Run(std::move(options));
  if (!done.ok()) {
    fmt::print(stderr, "item_streams: {}\n", done.error().message);
  }
  return done.ok() ? 0 : 1;
}
