// The commands `holdfast guard` and `holdfast fence check`, which check fencing tokens in front of
// an HTTP service and a file.
#include <cstdlib>

#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "client/library/sharing.h"
#include "common/base/environment.h"
#include "common/base/errors.h"
#include "common/base/text.h"
#include "common/base/value_text.h"
#include "guard/guard.h"
#include "holdfast/fenced_file.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr const char* kGuardsChapter = "Guards";

struct GuardFlags {
  guard::GuardOptions options;
  std::optional<Duration> limit;
  std::optional<std::uint64_t> connections, locks;
};

int RunGuardCommand(const Invocation& invocation, const GuardFlags& flags) {
  guard::GuardOptions options = flags.options;
  options.upstream_limit = flags.limit.value_or(options.upstream_limit);
  options.connections_max = flags.connections.value_or(options.connections_max);
  options.locks_max = flags.locks.value_or(options.locks_max);
  SignalWatch signals;
  std::stop_source stop;
  const SignalWatch::Scope scope(signals, [&](int /*signal*/) { stop.request_stop(); });
  const Status status = guard::RunGuard(options, stop.get_token());
  return status.ok() ? kDone : Fail(invocation, status.error());
}

struct FenceFlags {
  std::string file;
  std::optional<std::string> fence;
  std::vector<std::string> command;
};

// Replaces this process with the command, which inherits the flock. So no signal can release the
// lock while the command keeps running.
std::error_code ExecCommand(std::vector<std::string> command, int lock) {
  std::vector<std::string> environment = InheritedEnvironment();
  const std::vector<char*> argv = ToExecArray(command);
  // Shell scripts redirect descriptors 0 to 9, so the copy gets a higher number.
  if (fcntl(lock, F_DUPFD, 10) >= 0) {
    execvpe(argv.front(), argv.data(), ToExecArray(environment).data());
  }
  return {errno, std::generic_category()};
}

// Reports an error. If there is a command, standard output belongs to it, as with `holdfast lock`.
int FailFenceCheck(const Invocation& invocation, const FenceFlags& flags, const Error& error) {
  if (flags.command.empty()) {
    return Fail(invocation, error);
  }
  PrintErrorNotice(invocation.format, error);
  return ExitCodeOf(error);
}

std::string VariableOrEmpty(const char* name) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): one thread
  return value == nullptr ? "" : value;
}

int CheckFence(const Invocation& invocation, const FenceFlags& flags) {
  const std::string fence = flags.fence.value_or(VariableOrEmpty("HOLDFAST_FENCE"));
  const std::string file = flags.file.substr(0, flags.file.find_last_not_of('/') + 1);
  if (file.empty()) {
    return FailFenceCheck(
        invocation, flags,
        InvalidArgument("file", "a file or folder", "FILE must name a file or folder to guard"));
  }
  std::error_code exec_error;
  const FencedWrite write = FencedFile(file).Guard(Trim(fence), [&](int lock) {
    exec_error = flags.command.empty() ? exec_error : ExecCommand(flags.command, lock);
    return exec_error;
  });
  if (exec_error) {
    PrintErrorNotice(invocation.format,
                     IoError("cannot run " + flags.command.front() + ": " + exec_error.message()));
    return exec_error == std::errc::no_such_file_or_directory ? 127 : 126;
  }
  if (write.error) {
    const bool damaged = write.error == std::errc::bad_message;
    return FailFenceCheck(
        invocation, flags,
        MakeError(damaged ? ErrorCode::kCorrupt : ErrorCode::kIo,
                  file + ".token: " +
                      (damaged ? "the content must be one line of the form TOKEN@LOCK in UTF-8"
                               : write.error.message())));
  }
  const FenceCheck& check = write.check;
  const Object verdict = {
      {"verdict", FenceVerdictName(check.verdict)},
      {"detail", check.Explanation()},
      {"fencing_token", Token(check.offered.token)},
      {"highest_token", Token(write.written() ? check.offered.token : check.highest.token)}};
  if (flags.command.empty() && (write.written() || invocation.format == Format::kJson)) {
    Print(invocation.format, verdict);
  } else {
    PrintNotice(invocation.format, FenceVerdictName(check.verdict) + (": " + check.Explanation()),
                verdict);
  }
  return write.written() ? kDone : check.verdict == FenceVerdict::kStale ? kOwnershipLost : kUsage;
}

int PrintSlotFences(const Invocation& invocation, std::uint64_t count) {
  const std::uint64_t token =
      VariableOrEmpty("HOLDFAST_MODE") == "EXCLUSIVE"
          ? ParseCount(VariableOrEmpty("HOLDFAST_FENCING_TOKEN")).value_or(0)
          : 0;
  const auto fences = client::MakeSlotFences(token, VariableOrEmpty("HOLDFAST_RESOURCE"), count);
  if (!fences.ok()) {
    return Fail(invocation, fences.error().WithContext("under `holdfast lock NAME --`"));
  }
  for (const std::string& fence : *fences) {
    if (invocation.format == Format::kJson) {
      PrintLine(invocation.format, {{"fence", fence}});
    } else {
      PrintRaw(fence + "\n");
    }
  }
  return kDone;
}

}  // namespace

void AddGuardCommands(CommandLine& line) {
  const auto flags = std::make_shared<GuardFlags>();
  line.Local("guard", kGuardsChapter,
             "Run a reverse proxy that checks fencing tokens for an HTTP service. Each write needs "
             "the header Holdfast-Fence: TOKEN@LOCK. The guard rejects a write if it has seen a "
             "higher token, and delays it until writes with lower tokens have finished. It needs "
             "no Holdfast server.")
      .Text("--upstream", flags->options.upstream,
            "URL of the protected service: http://HOST[:PORT]")
      .Time("--upstream-limit", flags->limit,
            "Longest time that the service can take for a request, including queueing (30s)")
      .Texts("--route", flags->options.routes,
             "/PATH=LOCK maps a path to a lock; repeatable (the path is the name of its lock)")
      .Text("--listen", flags->options.listen, "HOST:PORT to listen on (127.0.0.1:7460)")
      .Text("--control", flags->options.control,
            "HOST:PORT for /metrics, /healthz, /readyz, and /check for nginx (none)")
      .Flag("--insecure", flags->options.insecure,
            "Allow --listen and --control on addresses that other machines can reach. Anyone who "
            "reaches them can lock out every holder with a high token")
      .Path("--data-dir", flags->options.data_directory,
            "Directory that stores the highest tokens (holdfast-guard)")
      .Text("--header", flags->options.header,
            "Name of the header that carries the fence (Holdfast-Fence)")
      .Number("--max-connections", flags->connections,
              "Maximum number of connections per listener; further connections get 503 (1024)")
      .Number(
          "--max-locks", flags->locks,
          "Maximum number of locks to track; writes under further locks are rejected (10000000)")
      .LogLevel()
      .Example(
          "holdfast guard --upstream http://127.0.0.1:8080 --route '/v1/orders/{id}=orders/{id}'")
      .Exits({kDamaged})
      .Run([flags](const Invocation& invocation) { return RunGuardCommand(invocation, *flags); });

  const auto check = std::make_shared<FenceFlags>();
  line.DescribeGroup("fence", kGuardsChapter, "Protect a file or folder with fencing tokens.");
  line.Local("fence check", kGuardsChapter,
             "Check a fencing token before writing to a file or folder. A token below the highest "
             "one in FILE.token is rejected. With a command, the check and the command are atomic: "
             "other writers wait until the command exits. Without one, a newer holder may write "
             "before the script continues.")
      .Path("FILE", check->file, "File or folder to protect; it need not exist")
      .Required()
      .Command(check->command, " [-- COMMAND [ARGUMENT]...]")
      .Text("--fence", check->fence,
            "Fence to check, as TOKEN@LOCK (HOLDFAST_FENCE, which `holdfast lock` sets)")
      .Example("holdfast lock reports -- holdfast fence check report.csv -- mv new.csv report.csv")
      .Exits({kDamaged, kOwnershipLost})
      .Run([check](const Invocation& invocation) { return CheckFence(invocation, *check); });

  const auto count = std::make_shared<std::optional<std::uint64_t>>();
  line.Local("fence slots", kGuardsChapter,
             "Print a fence for each slot of a semaphore, one per line. Run it under an exclusive "
             "`holdfast lock`, and present each fence to its slot's guard, which then rejects the "
             "slot's former holders.")
      .Number("COUNT", *count, "Number of slots, which is the semaphore's limit")
      .Required()
      .Example("holdfast lock gpus --wait 1h -- holdfast fence slots 4")
      .Exits({})
      .Run([count](const Invocation& invocation) { return PrintSlotFences(invocation, **count); });
}

}  // namespace holdfast::cli
