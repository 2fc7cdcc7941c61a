// The program `holdfast-dynamodb`. It opens the store and connects it to the HTTP server.
#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <sys/stat.h>

#include "common/base/escape.h"
#include "common/cmdline/exit_code.h"
#include "common/http/http_server.h"
#include "common/net/descriptors.h"
#include "dynamodb/items/consistency_check.h"
#include "dynamodb/items/store.h"
#include "dynamodb/keyspace/memory_keyspace.h"
#include "dynamodb/keyspace/rocks_keyspace.h"
#include "dynamodb/protocol/service.h"
#include "dynamodb/protocol/stream_faults.h"
#include "dynamodb/server/backend.h"
#include "dynamodb/server/front.h"
#include "dynamodb/server/options.h"

namespace holdfast::dynamodb_server {
namespace {

using cli::kDamaged;
using cli::kDone;

// Half of these are for the tables that RocksDB keeps open.
constexpr std::size_t kDescriptorReserve = 512;

int Fail(const Error& error) {
  fmt::print(stderr, "holdfast-dynamodb: {}\n", EscapeLine(error.message));
  const bool wrong =
      error.code == ErrorCode::kInvalidArgument || error.code == ErrorCode::kUnsupported;
  return wrong ? cli::kUsage : error.code == ErrorCode::kCorrupt ? kDamaged : cli::kUnavailable;
}

Result<std::unique_ptr<keyspace::Keyspace>> OpenKeyspace(const ProgramOptions& options) {
  return options.data_directory.empty()
             ? keyspace::MakeMemoryKeyspace()
             : keyspace::OpenRocksKeyspace(options.data_directory,
                                           {.cache_bytes = options.cache_bytes,
                                            .open_files_max = net::ReservedDescriptors() / 2});
}

int Check(const keyspace::Keyspace& keyspace) {
  const Result<items::ConsistencyReport> checked = items::CheckConsistency(keyspace);
  if (!checked.ok()) {
    return Fail(checked.error());
  }
  for (const std::string& finding : checked->findings) {
    fmt::print("{}\n", EscapeLine(finding));
  }
  fmt::print(
      "{} tables, {} items, {} index entries: {}\n", checked->tables, checked->items,
      checked->entries,
      checked->findings.empty() ? "the data is consistent" : "the data is damaged, see above");
  return checked->findings.empty() ? kDone : kDamaged;
}

Backend BackendOf(keyspace::Keyspace& keyspace, items::Store& store, dynamodb::Service& service) {
  return {
      .handle = [&](const dynamodb::ApiRequest& call, WallTime now,
                    bool hold) { return service.Handle(call, now, hold); },
      .finish_held = [&](std::uint64_t held,
                         WallTime now) { return service.FinishHeld(held, now); },
      .is_bulk_read = dynamodb::Service::IsBulkRead,
      .find_targets =
          [&](const dynamodb::ApiRequest& call) { return dynamodb::FindTargets(call, &store); },
      .inject_stream_fault =
          [&](items::StreamFault::Kind kind, const json::JsonObject& request, WallTime now) {
            return dynamodb::InjectStreamFault(store, kind, request, now);
          },
      .has_changes = [&] { return store.has_changes(); },
      .commit = [&] { return store.Commit(); },
      .run_maintenance = [&](WallTime now, int limit) { return store.RunMaintenance(now, limit); },
      .advance_clock = [&](WallTime now, Duration by) { store.AdvanceClock(now, by); },
      .clear = [&] { return store.Clear(); },
      .copy_to = [&](const std::string& folder) { return keyspace.CopyTo(folder); },
      .disk_bytes = [&] { return keyspace.DiskBytes(); },
  };
}

int Serve(ProgramOptions options) {
  if (const Status reserved = net::ReserveDescriptors(kDescriptorReserve); !reserved.ok()) {
    return Fail(reserved.error());
  }
  if (options.check && !std::filesystem::exists(options.data_directory)) {
    return Fail(InvalidArgument("data-dir", "a data directory",
                                "there is no data directory " + options.data_directory));
  }
  const auto keyspace = OpenKeyspace(options);
  if (!keyspace.ok()) {
    return Fail(keyspace.error());
  }
  if (options.check) {
    return Check(**keyspace);
  }
  const auto store = items::Store::Open(**keyspace);
  if (!store.ok()) {
    return Fail(store.error());
  }
  dynamodb::Service service(**store, {.ignore_streams = options.ignore_streams});
  http::HttpServer server({}, {dynamodb_server::Front::kListener});
  if (const Status listening = server.Listen(options.listen); !listening.ok()) {
    return Fail(listening.error());
  }
  server.StopOnSignals();
  Front front(server, BackendOf(**keyspace, **store, service),
              SignatureVerifier(std::move(options.keys)), std::move(options.faults),
              {.log_requests = options.log_requests, .may_reset = options.may_reset});
  fmt::print("holdfast-dynamodb listening on http://{}\n", server.address());
  std::fflush(stdout);
  server.Run(front);
  return kDone;
}

}  // namespace
}  // namespace holdfast::dynamodb_server

int main(int argc, char** argv) {
  umask(S_IRWXG | S_IRWXO);  // RocksDB has no working option for the modes of its files.
  return holdfast::dynamodb_server::RunWithOptions(argc, argv, holdfast::dynamodb_server::Serve);
}
