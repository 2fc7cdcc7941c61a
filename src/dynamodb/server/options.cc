#include "dynamodb/server/options.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/log.h"
#include "common/base/text_file.h"
#include "common/base/token_file.h"
#include "common/base/value_text.h"
#include "common/cmdline/command_line.h"
#include "common/net/listen.h"

namespace holdfast::dynamodb_server {
namespace {

constexpr const char* kPurpose =
    "Run a DynamoDB-compatible store for tests, development and offline use. On SIGTERM or SIGINT "
    "it finishes the open requests and exits.";

constexpr const char* kMainTasks =
    "Main tasks:\n"
    "  Keep tables on disk   holdfast-dynamodb --data-dir data\n"
    "  Run for one test      holdfast-dynamodb --memory\n"
    "  Inject a fault        holdfast-dynamodb --memory --fault 'conflict op=PutItem nth=3'";

constexpr const char* kFooter =
    "Exit codes:\n"
    "  0   stopped by a signal, or --check found no problem\n"
    "  64  invalid options\n"
    "  65  the data directory is damaged\n"
    "  69  cannot start, for example because the port or the data directory is in use\n"
    "\n"
    "See docs/reference/dynamodb.md for fault rules and the admin API.";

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
  bool allow_reset = false;
  bool check = false;
  bool ignore_streams = false;
};

void AddFlags(cli::Verb& program, Flags& flags) {
  program
      .Path("--data-dir", flags.data_directory,
            "Directory that stores the tables. It is created if it does not exist, and only one "
            "process can use it at a time")
      .Flag("--memory", flags.memory, "Keep the tables in memory and write nothing to disk")
      .Text(
          "--listen", flags.listen,
          "HOST:PORT of the HTTP listener. Port 0 selects a free port (a free port with --memory, "
          "otherwise 127.0.0.1:8000)")
      .Text("--cache", flags.cache, "Memory for caching items of the data directory (256MiB)")
      .LogLevel()
      .Text("--log", flags.log,
            "With the value `requests`, log every request at any log level. --log-level debug also "
            "logs them")
      .Texts("--fault", flags.faults,
             "Inject a fault, such as 'throttle every=10'. Can be repeated")
      .AnyBytes()
      .Flag("--ignore-streams", flags.ignore_streams,
            "Leave the stream of a table disabled when a request enables it")
      .Texts("--access-key", flags.keys,
             "Verify request signatures, and accept this key, given as ID:SECRET. Can be repeated")
      .AnyBytes()
      .Path("--access-keys", flags.key_file,
            "Like --access-key, but read the keys from a file with one ID:SECRET per line")
      .Flag("--insecure", flags.insecure,
            "Accept requests from other machines without access keys, for example in a container")
      .Flag("--check", flags.check,
            "Check that the items, indexes, expiry times, sizes and streams in the data directory "
            "are consistent, and exit. The exit code is 65 if they are not")
      .Flag("--allow-reset", flags.allow_reset,
            "Allow POST /admin/reset to delete all tables in the data directory");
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
                             "there is no access key in " + flags.key_file + kCommentRule);
    }
    if (std::ranges::any_of(lines, LooksLikeComment)) {
      return InvalidArgument(
          "access-keys", "one key a line",
          flags.key_file +
              " has a line with a space, or without a letter or digit; begin a comment with #");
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
    return InvalidArgument(
        "data-dir", "--data-dir DIR or --memory",
        flags.memory ? "--memory and --data-dir cannot be combined: use one of them"
                     : "no storage is selected: use --data-dir DIR, or --memory for a test");
  }
  if (flags.memory && flags.check) {
    return InvalidArgument("check", "--data-dir DIR",
                           "--check requires --data-dir and cannot be used with --memory");
  }
  if (!flags.log.empty() && flags.log != "requests") {
    return InvalidArgument(
        "log", "requests",
        fmt::format("--log {} is not valid: only --log requests is supported", flags.log));
  }
  if (!flags.listen.empty() &&
      (flags.listen.find("//") != std::string::npos || !net::HasPort(flags.listen))) {
    return InvalidArgument(
        "listen", "HOST:PORT",
        fmt::format("--listen {} is not valid: it takes HOST:PORT, such as 127.0.0.1:8000",
                    flags.listen));
  }
  if (!flags.listen.empty() && !net::IsLoopback(flags.listen) && !has_keys && !flags.insecure) {
    return InvalidArgument(
        "listen", "127.0.0.1:PORT",
        fmt::format("anyone who can reach {} could read and write all items: use --access-key "
                    "ID:SECRET, or --insecure if that is intended",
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
  cli::CommandLine line("holdfast-dynamodb", kPurpose, kFooter, kMainTasks);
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
