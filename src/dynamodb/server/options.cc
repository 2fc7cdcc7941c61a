#include "dynamodb/server/options.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include "common/base/text_file.h"
#include "common/base/value_text.h"
#include "common/net/listen.h"

namespace holdfast::dynamodb_server {
namespace {

constexpr const char* kPurpose =
    "A store that speaks DynamoDB's protocol: for tests and for programs that run where there is "
    "no DynamoDB. SIGTERM and SIGINT end it when open requests are answered.";

constexpr const char* kFooter =
    "\nExamples:\n"
    "  holdfast-dynamodb --memory                        for a test suite, on a free port\n"
    "  holdfast-dynamodb --data-dir data                 on 127.0.0.1:8000\n"
    "  holdfast-dynamodb --memory --fault 'conflict op=PutItem nth=3'\n"
    "Exit codes: 0 after a signal, 64 wrong options, 65 damaged data, 69 cannot serve now.\n"
    "docs/DYNAMODB.md explains faults and the admin API.";

constexpr const char* kDefaultListen = "127.0.0.1:8000";
constexpr const char* kAnyPort = "127.0.0.1:0";

// As they are typed.
struct Typed {
  std::string data_directory;
  std::string listen;
  std::string cache;
  std::string log;
  std::vector<std::string> faults;
  std::vector<std::string> keys;
  std::string key_file;
  bool memory = false;
  bool allow_anyone = false;
  bool allow_reset = false;
  bool check = false;
  bool ignore_streams = false;
};

void AddOptions(CLI::App& app, Typed& typed) {
  app.set_help_flag("-h,--help", "Explain and exit");
  app.set_version_flag("--version", "holdfast-dynamodb " HOLDFAST_VERSION);
  app.footer(kFooter);
  app.add_option("--data-dir", typed.data_directory, "Where the items are; made if there is none")
      ->type_name("DIR");
  app.add_flag("--memory", typed.memory,
               "Nothing on disk; any free port, unless --listen says one");
  app.add_option("--listen", typed.listen, "Address (127.0.0.1:8000)")->type_name("HOST:PORT");
  app.add_option("--cache", typed.cache, "Memory for items of the data directory (256MiB)")
      ->type_name("SIZE");
  app.add_option("--log", typed.log, "`requests`: a line for each, to standard error")
      ->type_name("WHAT");
  app.add_option("--fault", typed.faults, "What goes wrong on purpose, such as 'throttle every=10'")
      ->type_name("RULE")
      ->allow_extra_args(false);
  app.add_flag("--ignore-streams", typed.ignore_streams,
               "Accept tables with streams, which nobody can read");
  app.add_option("--access-key", typed.keys, "Check signatures, made with one of these keys")
      ->type_name("ID:SECRET")
      ->allow_extra_args(false);
  app.add_option("--access-keys", typed.key_file, "The same, one key a line")->type_name("FILE");
  app.add_flag("--allow-anyone", typed.allow_anyone,
               "Listen to other machines without access keys, as in a container");
  app.add_flag("--check", typed.check,
               "Look whether all that is in the data directory fits together, and end");
  app.add_flag("--allow-reset", typed.allow_reset,
               "Let POST /admin/reset empty the data directory");
}

Error WrongOption(const std::string& option, const std::string& limit, const std::string& message) {
  return InvalidArgument(option, limit, message);
}

// What could have been meant by an option that there is not.
std::string Explain(const CLI::App& app, const std::vector<std::string>& words,
                    const std::string& message) {
  for (const std::string& word : words) {
    const std::string name = word.substr(0, word.find('='));
    if (!name.starts_with("--") || app.get_option_no_throw(name) != nullptr) {
      continue;
    }
    std::vector<std::string> known;
    for (const CLI::Option* option : app.get_options()) {
      known.push_back("--" + option->get_lnames().front());
    }
    const auto nearest = std::min_element(known.begin(), known.end(), [&](auto& a, auto& b) {
      const auto distance = [&name](const std::string& option) {
        return option.starts_with(name) ? 0 : EditDistance(name, option);
      };
      return distance(a) < distance(b);
    });
    return fmt::format("there is no option {}: did you mean {}? --help shows all", name, *nearest);
  }
  return message;
}

Status ReadKeys(const Typed& typed, std::vector<AccessKey>& keys) {
  std::vector<std::string> texts = typed.keys;
  if (!typed.key_file.empty()) {
    const Result<std::string> file = ReadTextFile(typed.key_file);
    if (!file.ok()) {
      return WrongOption("access-keys", "a file", file.error().message);
    }
    const std::vector<std::string> lines = TokensOf(*file);
    if (lines.empty()) {
      return WrongOption("access-keys", "one key a line", "there is no key in " + typed.key_file);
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

Status CheckTogether(const Typed& typed, bool has_keys) {
  if (typed.memory != typed.data_directory.empty()) {
    return WrongOption("data-dir", "--data-dir DIR or --memory",
                       typed.memory
                           ? "--memory keeps nothing in a --data-dir: give one of them"
                           : "say where the items are: --data-dir DIR, or --memory for a test");
  }
  if (typed.memory && typed.check) {
    return WrongOption("check", "--data-dir DIR",
                       "--check is for a --data-dir: with --memory there is nothing yet");
  }
  if (!typed.log.empty() && typed.log != "requests") {
    return WrongOption("log", "requests",
                       fmt::format("--log {}: there is only --log requests", typed.log));
  }
  if (!typed.listen.empty() &&
      (typed.listen.find("//") != std::string::npos || !net::HasPort(typed.listen))) {
    return WrongOption(
        "listen", "HOST:PORT",
        fmt::format("--listen {}: it takes HOST:PORT, such as 127.0.0.1:8000", typed.listen));
  }
  if (!typed.listen.empty() && !net::IsLoopback(typed.listen) && !has_keys && !typed.allow_anyone) {
    return WrongOption("listen", "127.0.0.1:PORT",
                       fmt::format("everybody who reaches {} could read and write all items: give "
                                   "--access-key ID:SECRET, or --allow-anyone if that is meant",
                                   typed.listen));
  }
  return {};
}

Result<ProgramOptions> Understand(const Typed& typed) {
  ProgramOptions options;
  if (const Status read = ReadKeys(typed, options.keys); !read.ok()) {
    return read.error();
  }
  if (const Status sensible = CheckTogether(typed, !options.keys.empty()); !sensible.ok()) {
    return sensible.error();
  }
  if (!typed.cache.empty()) {
    const auto bytes = ParseBytes(typed.cache);
    if (!bytes.has_value() || *bytes == 0) {
      return WrongOption("cache", "a size", "--cache takes a size such as 256MiB or 1GiB");
    }
    options.cache_bytes = *bytes;
  }
  for (const std::string& rule : typed.faults) {
    if (const auto added = options.faults.Add(rule); !added.ok()) {
      return WrongOption("fault", added.error().limit,
                         fmt::format("--fault '{}': {}", rule, added.error().message));
    }
  }
  options.data_directory = typed.data_directory;
  options.listen = !typed.listen.empty() ? typed.listen : typed.memory ? kAnyPort : kDefaultListen;
  options.check = typed.check;
  options.log_requests = !typed.log.empty();
  options.may_reset = typed.memory || typed.allow_reset;
  options.ignore_streams = typed.ignore_streams;
  return options;
}

}  // namespace

Result<ProgramOptions> ReadOptions(const std::vector<std::string>& words) {
  CLI::App app(kPurpose, "holdfast-dynamodb");
  Typed typed;
  AddOptions(app, typed);
  ProgramOptions only_help;
  try {
    app.parse(std::vector<std::string>(words.rbegin(), words.rend()));  // as CLI11 wants them
  } catch (const CLI::CallForHelp&) {
    only_help.help = app.help();
    return only_help;
  } catch (const CLI::CallForVersion& version) {
    only_help.help = std::string(version.what()) + "\n";
    return only_help;
  } catch (const CLI::ParseError& error) {
    return WrongOption("options", "", Explain(app, words, error.what()));
  }
  return Understand(typed);
}

}  // namespace holdfast::dynamodb_server
