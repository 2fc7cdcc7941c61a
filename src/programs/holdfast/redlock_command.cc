// The `holdfast redlock` command, which runs a program while it holds a Redlock lock with a fencing
// token.
#include <cstdlib>

#include "common/base/text.h"
#include "programs/holdfast/holding_command.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

struct RedlockFlags {
  HoldingCommand holding;
  std::vector<std::string> masters;
  std::optional<Duration> longest_ttl, master_timeout;
};

int RunWithRedlock(const Invocation& invocation, RedlockFlags flags) {
  client::RedlockOptions& options = flags.holding.redlock.emplace();
  options.masters = flags.masters;
  const char* inherited =
      std::getenv("HOLDFAST_REDIS");  // NOLINT(concurrency-mt-unsafe): one thread
  for (std::string_view rest = inherited != nullptr && flags.masters.empty() ? inherited : "";
       !Trim(rest).empty();) {
    options.masters.emplace_back(CutAt(rest, ','));
  }
  options.longest_ttl = flags.longest_ttl.value_or(options.longest_ttl);
  options.master_timeout = flags.master_timeout.value_or(options.master_timeout);
  std::optional<Duration>& ttl = flags.holding.goal.acquire.ttl;
  ttl = ttl.value_or(std::min(Seconds(30), options.longest_ttl));
  flags.holding.wait = flags.holding.wait.value_or(Duration::zero());
  return RunHolding(invocation, flags.holding);
}

}  // namespace

void AddRedlockCommand(CommandLine& line) {
  const auto flags = std::make_shared<RedlockFlags>();
  HoldingCommand& holding = flags->holding;
  line.OnService(
          "redlock", "Locks",
          "Run a command under a Redlock lock with a fencing token. It works like `holdfast lock`, "
          "but holds the lock on a majority of Redis masters, where other Redlock clients see it. "
          "Holdfast issues the fencing token, and the command is not run without one.")
      .Text("NAME", holding.goal.acquire.resource, "Name of the key in Redis")
      .Required()
      .Command(holding.command)
      .Names("--redis", flags->masters,
             "Redis masters, each as redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE] "
             "(HOLDFAST_REDIS, which hides passwords from ps)")
      .Time("--ttl", holding.goal.acquire.ttl, "TTL of the keys (30s)")
      .Time("--longest-ttl", flags->longest_ttl,
            "Longest TTL that any client uses; a restarted master cannot vote for this long (1m)")
      .Time("--redis-timeout", flags->master_timeout, "How long to wait for the masters (1s)")
      .Time("--wait", holding.wait, "Retry for this long (0s: try once)")
      .Time("--stop-time", holding.stop_time,
            "Time from SIGTERM to SIGKILL (a quarter of the TTL, at most 5s)")
      .Number("--conflict-exit-code", holding.conflict_exit_code,
              "Exit code to use instead of 75 if the lock is not acquired (0 to 255)")
      .Flag(
          "--leave-daemons", holding.leave_daemons,
          "When the command exits, let the processes that it started keep running without the lock")
      .Example("holdfast redlock billing --redis redis://a,redis://b,redis://c -- ./bill")
      .Exits({kNotAcquired, kOwnershipLost})
      .Note(kCommandExits)
      .Run([flags](const Invocation& invocation) { return RunWithRedlock(invocation, *flags); });
}

}  // namespace holdfast::cli
