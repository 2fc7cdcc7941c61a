#include "dynamodb/server/options.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/log.h"
#include "common/base/text_file.h"
#include "common/base/value_text.h"
#include "common/cmdline/command_line.h"
#include "common/net/listen.h"

namespace holdfast::dynamodb_server {
namespace {

constexpr const char* kPurpose =
    "A store that speaks DynamoDB's protocol: for tests and for programs that run where there is "
    "no DynamoDB. SIGTERM and SIGINT end it when open requests are answered.";

constexpr const char* kFooter =
    "Examples:\n"
    "  holdfast-dynamodb --memory                        for a test suite, on a free port\n"
    "  holdfast-dynamodb --data-dir data                 on 127.0.0.1:8000\n"
    "  holdfast-dynamodb --memory --fault 'conflict op=PutItem nth=3'\n"
    "Exit codes: 0 after a signal, 64 wrong options, 65 damaged data, 69 cannot serve now.\n"
    "docs/reference/dynamodb.md explains faults and the admin API.";

constexpr const char* kDefaultListen = "127.0.0.1:8000";
constexpr const char* kAnyPort = "127.0.0.1:0";

// The flags as they were given, before they are checked.
struct Flags {
  std::string data_directory;
  std::string listen;
  std::string cache;
  std::string log;
  std::vector<std::string> faults;
  std::vector<std::string> keys;
  std::string key_file;
  bool memory = false;
  bool insecure = false;
  bool allow_anyone = false;
  bool allow_reset = false;
  bool check = false;
  bool ignore_streams = false;
};

void AddFlags(cli::Verb& program, Flags& flags) {
  program
      .Path("--data-dir", flags.data_directory,
            "Where the items are; it is created if it is missing")
      .Flag("--memory", flags.memory,
            "Keep nothing on disk, and listen on any free port by default")
      .Text("--listen", flags.listen, "HOST:PORT of the HTTP listener (127.0.0.1:8000)")
      .Text("--cache", flags.cache, "Memory for items of the data directory (256MiB)")
      .LogLevel()
      .Text("--log", flags.log, "`requests` logs each request, which --log-level debug does too")
      .Texts("--fault", flags.faults, "A fault to inject, such as 'throttle every=10'; repeatable")
      .AnyBytes()
      .Flag("--ignore-streams", flags.ignore_streams,
            "Accept tables with streams, although the streams cannot be read")
      .Texts("--access-key", flags.keys, "ID:SECRET that requests may be signed with; repeatable")
      .AnyBytes()
      .Path("--access-keys", flags.key_file, "File with one such key in each line")
      .Flag("--insecure", flags.insecure,
            "Let other machines in without access keys, as in a container")
      .Flag("--allow-anyone", flags.allow_anyone, "Older name of --insecure")
      .Flag("--check", flags.check, "Check the consistency of the data directory, and exit")
      .Flag("--allow-reset", flags.allow_reset, "Let POST /admin/reset empty the data directory");
}

Status ReadKeys(const Flags& flags, std::vector<AccessKey>& keys) {
  std::vector<std::string> texts = flags.keys;
  if (!flags.key_file.empty()) {
    const Result<std::string> file = ReadTextFile(flags.key_file);
    if (!file.ok()) {
      return InvalidArgument("access-keys", "a file", file.error().message);
    }
    const std::vector<std::string> lines = TokensOf(*file);
    if (lines.empty()) {
      return InvalidArgument("access-keys", "one key a line",
                             "there is no key in " + flags.key_file);
    }
    texts.insert(texts.end(), lines.begin(), lines.end());
  }
  for (const std::string& text : texts) {
    Result<AccessKey> key = ParseAccessKey(text);
    if (!key.ok()) {
      return key.error();
    }
    keys.push_back(std::move(*key));
  }
  return {};
}

Status CheckCombination(const Flags& flags, bool has_keys) {
  if (flags.memory != flags.data_directory.empty()) {
    return InvalidArgument("data-dir", "--data-dir DIR or --memory",
                           flags.memory
                               ? "--memory keeps nothing in a --data-dir: give one of them"
                               : "say where the items are: --data-dir DIR, or --memory for a test");
  }
  if (flags.memory && flags.check) {
    return InvalidArgument("check", "--data-dir DIR",
                           "--check is for a --data-dir: with --memory there is nothing yet");
  }
  if (!flags.log.empty() && flags.log != "requests") {
    return InvalidArgument("log", "requests",
                           fmt::format("--log {}: there is only --log requests", flags.log));
  }
  if (!flags.listen.empty() &&
      (flags.listen.find("//") != std::string::npos || !net::HasPort(flags.listen))) {
    return InvalidArgument(
        "listen", "HOST:PORT",
        fmt::format("--listen {}: it takes HOST:PORT, such as 127.0.0.1:8000", flags.listen));
  }
  if (!flags.listen.empty() && !net::IsLoopback(flags.listen) && !has_keys && !flags.insecure &&
      !flags.allow_anyone) {
    return InvalidArgument(
        "listen", "127.0.0.1:PORT",
        fmt::format("everybody who reaches {} could read and write all items: give "
                    "--access-key ID:SECRET, or --insecure if that is intended",
                    flags.listen));
  }
  return {};
}

Result<ProgramOptions> ToOptions(const Flags& flags) {
  ProgramOptions options;
  if (const Status read = ReadKeys(flags, options.keys); !read.ok()) {
    return read.error();
  }
  if (const Status valid = CheckCombination(flags, !options.keys.empty()); !valid.ok()) {
    return valid.error();
  }
  if (!flags.cache.empty()) {
    const auto bytes = ParseBytes(flags.cache);
    if (!bytes.has_value() || *bytes == 0) {
      return InvalidArgument("cache", "a size", "--cache takes a size such as 256MiB or 1GiB");
    }
    options.cache_bytes = *bytes;
  }
  for (const std::string& rule : flags.faults) {
    if (const auto added = options.faults.Add(rule); !added.ok()) {
      return InvalidArgument("fault", added.error().limit,
                             fmt::format("--fault '{}': {}", rule, added.error().message));
    }
  }
  options.data_directory = flags.data_directory;
  options.listen = !flags.listen.empty() ? flags.listen : flags.memory ? kAnyPort : kDefaultListen;
  options.check = flags.check;
  options.log_requests = !flags.log.empty() || log::Enabled(log::Level::kDebug);
  options.may_reset = flags.memory || flags.allow_reset;
  options.ignore_streams = flags.ignore_streams;
  return options;
}

}  // namespace

int RunWithOptions(int argc, const char* const* argv,
                   const std::function<int(ProgramOptions)>& run) {
  Flags flags;
  cli::CommandLine line("holdfast-dynamodb", kPurpose, kFooter);
  cli::Verb program = line.Root();
  AddFlags(program, flags);
  program.Run([&](const cli::Invocation& invocation) {
    Result<ProgramOptions> options = ToOptions(flags);
    if (!options.ok()) {
      cli::PrintError(invocation.format, options.error());
      return static_cast<int>(cli::kUsage);
    }
    return run(std::move(*options));
  });
  return line.Run(argc, argv);
}

}  // namespace holdfast::dynamodb_server
