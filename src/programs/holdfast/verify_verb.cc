#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "programs/holdfast/verbs.h"
#include "tools/verify/report.h"
#include "tools/verify/workload.h"

namespace holdfast::cli {
namespace {

struct VerifyOptions {
  std::optional<Duration> duration;
  std::optional<Duration> ttl;
  std::optional<std::uint64_t> clients;
  std::optional<std::uint64_t> resources;
  std::optional<std::uint64_t> seed;
  std::optional<std::uint64_t> operations_max;
  std::optional<bool> shared;
  std::string prefix;
  std::string json;
  std::string history;
  std::string plot;
  std::string check;
  bool quiet = false;
};

Result<verify::Report> RunAndJudge(const Invocation& invocation, const VerifyOptions& options,
                                   const std::stop_token& stop) {
  auto connection = OptionsOf(invocation.connection);
  if (!connection.ok()) {
    return connection.error();
  }
  verify::WorkloadOptions workload;
  workload.connection = *connection;
  workload.prefix = options.prefix.empty() ? workload.prefix : options.prefix;
  // What is too large stays so.
  workload.clients = static_cast<int>(
      std::min<std::uint64_t>(options.clients.value_or(workload.clients), INT32_MAX));
  workload.resources = options.resources.value_or(workload.resources);
  workload.duration = options.duration.value_or(workload.duration);
  workload.ttl = options.ttl.value_or(workload.ttl);
  workload.seed = options.seed.value_or(workload.seed);
  workload.operations_max = options.operations_max.value_or(workload.operations_max);
  workload.shared = options.shared;
  workload.stop = stop;
  workload.progress = options.quiet ? nullptr : stderr;
  auto result = verify::RunWorkload(workload);
  if (!result.ok()) {
    return result.error();
  }
  return verify::Judge(workload, std::move(*result));
}

Result<verify::Report> ReadAndJudge(const std::string& path) {
  auto history = verify::ReadHistory(path);
  if (!history.ok()) {
    return history.error();
  }
  return verify::Judge(std::move(*history));
}

Status WriteFiles(const verify::Report& report, const VerifyOptions& options) {
  if (!options.history.empty()) {
    if (Status written = verify::WriteHistory(options.history, report.history); !written.ok()) {
      return written;
    }
  }
  if (!options.json.empty()) {
    if (Status written = WriteFile(options.json, ToJson(report)); !written.ok()) {
      return written;
    }
  }
  return options.plot.empty() ? Status() : WriteFile(options.plot, ToPlot(report));
}

int RunVerify(const Invocation& invocation, const VerifyOptions& options) {
  SignalWatch signals;
  std::stop_source stop;
  const SignalWatch::Scope scope(signals, [&stop](int) { stop.request_stop(); });
  const auto report = options.check.empty() ? RunAndJudge(invocation, options, stop.get_token())
                                            : ReadAndJudge(options.check);
  if (!report.ok()) {
    return Fail(invocation, report.error());
  }
  PrintRaw(invocation.format == Format::kJson ? ToJson(*report) : ToText(*report));
  if (const Status written = WriteFiles(*report, options); !written.ok()) {
    return Fail(invocation, written.error());
  }
  return report->verdict.sound() ? kDone : kFailed;
}

}  // namespace

void AddVerifyVerb(CommandLine& line) {
  auto options = std::make_shared<VerifyOptions>();
  line.OnService("verify", "Tools",
                 "Check that a running service keeps its guarantees. Test clients acquire, renew, "
                 "release, lose and wait for locks on their own resources, retry after lost "
                 "responses, and pause until their leases expire. Their history is then checked "
                 "against each rule. You can kill servers or cut the network during the run. All "
                 "locks are released at the end.")
      .Time("--duration", options->duration, "Duration of the load, 1s to 168h (30s)")
      .Number("--clients", options->clients,
              "Number of clients, each with its own connection, 1 to 256 (8)")
      .Number("--resources", options->resources, "Number of resources, 1 to 10000 (8)")
      .Text("--prefix", options->prefix, "Resources are named PREFIX/RUN/NUMBER (verify)")
      .Time("--ttl", options->ttl, "TTL of each lease and session (3s)")
      .Number("--seed", options->seed, "Random seed for the clients' actions (1)")
      .Number("--max-operations", options->operations_max,
              "End the run after this many operations, which are recorded in memory, 100 to "
              "5000000 (500000)")
      .Flag("--shared,!--no-shared", options->shared,
            "Whether to check shared locks and semaphores too (yes)")
      .Path("--history", options->history, "Write the clients' history to this file as JSON lines")
      .Path("--check", options->check, "Check the history in this file instead of running a load")
      .Path("--json", options->json, "Write the report to this file as JSON")
      .Path("--plot", options->plot,
            "Plot which client held each lock over time to this file as SVG")
      .Flag("--quiet", options->quiet, "Do not print progress to standard error")
      .Example("holdfast verify --duration 2m --history history.jsonl --plot history.svg")
      .Exits({kFailed})
      .Run([options](const Invocation& invocation) { return RunVerify(invocation, *options); });
}

}  // namespace holdfast::cli
