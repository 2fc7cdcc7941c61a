// `holdfast guard` and `holdfast fence check`: the guards that are programs.
#include <cstdlib>

#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "common/base/text.h"
#include "guard/guard.h"
#include "holdfast/fenced_file.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr const char* kGuardsChapter = "Guards";

struct GuardWords {
  fence::GuardOptions guard;
  std::optional<Duration> limit;
  std::optional<std::uint64_t> connections, locks;
};

int ServeAsGuard(const Invocation& invocation, const GuardWords& words) {
  fence::GuardOptions options = words.guard;
  options.upstream_limit = words.limit.value_or(options.upstream_limit);
  options.connections_max = words.connections.value_or(options.connections_max);
  options.locks_max = words.locks.value_or(options.locks_max);
  SignalWatch signals;
  std::stop_source stop;
  const SignalWatch::Scope scope(signals, [&](int /*signal*/) { stop.request_stop(); });
  const Status ran = fence::RunGuard(options, stop.get_token());
  return ran.ok() ? kDone : Fail(invocation, ran.error());
}

struct FenceWords {
  std::string file;
  std::optional<std::string> fence;
  std::vector<std::string> command;
};

// The command takes the place of this process and has its flock, so no kill can part the two.
std::error_code BecomeCommand(std::vector<std::string> command, int lock) {
  std::vector<char*> words;
  for (std::string& word : command) {
    words.push_back(word.data());
  }
  words.push_back(nullptr);
  if (fcntl(lock, F_DUPFD, 10) >= 0) {  // above those that shell scripts redirect
    execvp(words.front(), words.data());
  }
  return {errno, std::generic_category()};
}

// With a command, standard output is the command's, as it is with `holdfast lock`.
int FailFenceCheck(const Invocation& invocation, const FenceWords& words, const Error& error) {
  if (words.command.empty()) {
    return Fail(invocation, error);
  }
  PrintErrorNotice(invocation.format, error);
  return ExitCodeOf(error);
}

int CheckFence(const Invocation& invocation, const FenceWords& words) {
  const char* inherited =
      std::getenv("HOLDFAST_FENCE");  // NOLINT(concurrency-mt-unsafe): one thread
  const std::string fence = words.fence.value_or(inherited == nullptr ? "" : inherited);
  const std::string file = words.file.substr(0, words.file.find_last_not_of('/') + 1);
  if (file.empty()) {
    return FailFenceCheck(invocation, words,
                          InvalidArgument("file", "a file or folder", "there is nothing to guard"));
  }
  std::error_code cannot_run;
  const FencedWrite write = FencedFile(file).Guard(Trim(fence), [&](int lock) {
    cannot_run = words.command.empty() ? cannot_run : BecomeCommand(words.command, lock);
    return cannot_run;
  });
  if (cannot_run) {
    PrintErrorNotice(invocation.format,
                     {ErrorCode::kIo,
                      "cannot run " + words.command.front() + ": " + cannot_run.message(),
                      {},
                      {}});
    return cannot_run == std::errc::no_such_file_or_directory ? 127 : 126;
  }
  if (write.error) {
    const bool damaged = write.error == std::errc::bad_message;
    return FailFenceCheck(
        invocation, words,
        {damaged ? ErrorCode::kCorrupt : ErrorCode::kIo,
         file + ".token: " +
             (damaged ? "it is not one line TOKEN@LOCK in UTF-8" : write.error.message()),
         {},
         {}});
  }
  const FenceCheck& check = write.check;
  const Object verdict = {
      {"verdict", FenceVerdictName(check.verdict)},
      {"detail", check.Explanation()},
      {"fencing_token", Token(check.offered.token)},
      {"highest_token", Token(write.written() ? check.offered.token : check.highest.token)}};
  if (words.command.empty() && (write.written() || invocation.format == Format::kJson)) {
    Print(invocation.format, verdict);
  } else {
    PrintNotice(invocation.format, FenceVerdictName(check.verdict) + (": " + check.Explanation()),
                verdict);
  }
  return write.written() ? kDone : check.verdict == FenceVerdict::kStale ? kOwnershipLost : kUsage;
}

}  // namespace

void AddFenceVerbs(CommandLine& line) {
  const auto guard = std::make_shared<GuardWords>();
  line.Local(
          "guard", kGuardsChapter,
          "A reverse proxy for an HTTP service that cannot check tokens. A write needs the header "
          "Holdfast-Fence: TOKEN@LOCK. It is refused if a higher token has been here, and waits "
          "until the writes of lower ones are over. It needs no Holdfast server.")
      .Text("--upstream", guard->guard.upstream, "The service: http://HOST[:PORT]")
      .Time("--upstream-limit", guard->limit,
            "The longest that it can work on a request, its queue included (30s)")
      .Texts("--route", guard->guard.routes,
             "/PATH=LOCK, any number of times (a path is the name of its lock)")
      .Text("--listen", guard->guard.listen, "HOST:PORT (127.0.0.1:7460)")
      .Text("--control", guard->guard.control,
            "HOST:PORT for /metrics, /healthz, /readyz, and /check for nginx (none)")
      .Path("--data-dir", guard->guard.data_directory, "Keeps the highest tokens (holdfast-guard)")
      .Text("--header", guard->guard.header, "Has the fence (Holdfast-Fence)")
      .Number("--max-connections", guard->connections, "Of each listener; more get 503 (1024)")
      .Number("--max-locks", guard->locks, "Writes under further locks are refused (10000000)")
      .Example(
          "holdfast guard --upstream http://127.0.0.1:8080 --route '/v1/orders/{id}=orders/{id}'")
      .Exits({kDamaged})
      .Run([guard](const Invocation& invocation) { return ServeAsGuard(invocation, *guard); });

  const auto check = std::make_shared<FenceWords>();
  line.DescribeGroup("fence", kGuardsChapter, "Guard a file or folder in a script.");
  line.Local("fence check", kGuardsChapter,
             "Refuse a fence below the highest that FILE has seen, which FILE.token keeps. With a "
             "command, check and command are one step: other writers wait until it has ended. "
             "Without, a newer holder may write before the script goes on.")
      .Path("FILE", check->file, "What is guarded; it need not exist")
      .Required()
      .Command(check->command, " [-- COMMAND [ARGUMENT]...]")
      .Text("--fence", check->fence, "TOKEN@LOCK (HOLDFAST_FENCE, which `holdfast lock` sets)")
      .Example("holdfast lock reports -- holdfast fence check report.csv -- mv new.csv report.csv")
      .Exits({kDamaged, kOwnershipLost})
      .Run([check](const Invocation& invocation) { return CheckFence(invocation, *check); });
}

}  // namespace holdfast::cli
