// The command line: verbs with their options, checked while they are read. A thin layer over CLI11,
// so that verbs neither include it nor repeat what all of them have: `-o`, the options that say
// where the service is, help with examples and exit codes, errors that name the option and what it
// takes.
//
// Built and run on the main thread. Variables that options write to must live until Run returns;
// verbs keep them in a shared_ptr that their action holds.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "common/cmdline/exit_code.h"
#include "common/cmdline/output.h"
#include "holdfast/result.h"

namespace CLI {  // NOLINT(readability-identifier-naming)
class App;
class Option;
}  // namespace CLI

namespace holdfast::cli {

// Names a client's folder from `holdfast cluster init`, as the option --profile does.
inline constexpr const char* kProfileVariable = "HOLDFAST_PROFILE";

// Where the service is, and who asks.
struct Connection {
  std::vector<std::string> endpoints = {"127.0.0.1:7420"};
  std::string name_space;
  std::string profile;
  std::string token_file;
  bool tls = false;
  std::string ca;
  std::string cert;
  std::string key;
  std::optional<Duration> timeout;
  // A region's profile names its region, and the global cluster with the nearest machine first.
  std::string region;
  std::vector<std::string> global_endpoints;
  // An endpoint began with http://, or the endpoints are those of a profile whose TLS is off.
  bool allow_cleartext_token = false;
};

// How the program was called.
struct Invocation {
  std::vector<std::string> words;  // behind the program's name
  Format format = Format::kText;
  Connection connection;
};

using Action = std::function<int(const Invocation&)>;

class CommandLine;

// One verb. Every method adds something to it and returns it.
class Verb {
 public:
  // Names: "NAME" is a positional, "--ttl" an option; "ID,--session" is both.
  Verb& Text(const char* names, std::string& out, const char* help);
  // Tells an empty text from none.
  Verb& Text(const char* names, std::optional<std::string>& out, const char* help);
  Verb& Texts(const char* names, std::vector<std::string>& out, const char* help);
  // As Text and Texts, which must be UTF-8, but for a path, which may have any bytes.
  Verb& Path(const char* names, std::string& out, const char* help);
  Verb& Path(const char* names, std::optional<std::string>& out, const char* help);
  Verb& Paths(const char* names, std::vector<std::string>& out, const char* help);
  // The option that was added last takes any bytes, because a part of its value may be a path.
  Verb& AnyBytes();
  // Parted by commas.
  Verb& Names(const char* names, std::vector<std::string>& out, const char* help);
  // A number with a unit, such as 30s, 500ms, 1m30s or 2h.
  Verb& Time(const char* names, std::optional<Duration>& out, const char* help);
  Verb& Number(const char* names, std::optional<std::uint64_t>& out, const char* help);
  // Any number of times.
  Verb& Numbers(const char* names, std::vector<std::uint64_t>& out, const char* help);
  Verb& Decimal(const char* names, std::optional<double>& out, const char* help);
  Verb& Flag(const char* names, bool& out, const char* help);
  // Accepts a flag that a released manual shows, but that has no effect any more.
  Verb& RetiredFlag(const char* name);
  // Tells "no" from nothing: "--shadow,!--no-shadow" takes both.
  Verb& Flag(const char* names, std::optional<bool>& out, const char* help);
  // A value that `parse` converts. It receives the option's name as a field, and the text. Help
  // shows the value as `type`.
  template <typename T>
  Verb& Parsed(const char* names, const char* type, std::optional<T>& out,
               Result<T> (*parse)(const std::string&, std::string_view), const char* help) {
    const auto store = [&out, parse](const std::string& field, const std::string& text) -> Status {
      const Result<T> value = parse(field, text);
      if (!value.ok()) {
        return value.error();
      }
      out = *value;
      return {};
    };
    return AddParsed(names, type, store, help);
  }
  // An amount of quota such as 6,000, which must be at least `least`.
  Verb& Tokens(const char* names, std::optional<MilliTokens>& out, MilliTokens least,
               const char* help);
  // One of the given words.
  Verb& Choice(const char* names, std::optional<std::string>& out,
               const std::vector<std::string>& words, const char* help);
  // Adds --log-level, which every program that serves has. It takes effect while it is parsed.
  Verb& LogLevel();
  // KEY=VALUE, any number of times.
  Verb& Pairs(const char* names, std::map<std::string, std::string>& out, const char* help);
  // A command and its arguments, taken as they are: behind a `--`, or from the first word on that
  // is neither an option's nor the NAME. `usage` is what help shows.
  Verb& Command(std::vector<std::string>& out, const char* usage = " -- COMMAND [ARGUMENT]...");
  // The option that was added last must be given.
  Verb& Required();
  // If this holds after parsing, the verb needs no service, so a profile need not be readable.
  Verb& LocalIf(std::function<bool()> condition);

  Verb& Example(const std::string& text);
  // Beside 0, 64, 69, 70 and 77, which any verb may give.
  Verb& Exits(const std::vector<ExitCode>& codes);
  // More words at the end of the help.
  Verb& Note(const std::string& text);
  void Run(Action action);

 private:
  friend class CommandLine;
  Verb(CommandLine& line, CLI::App& app) : line_(&line), app_(&app) {}
  Verb& MarkAsPath();
  Verb& AddParsed(const char* names, const char* type,
                  std::function<Status(const std::string&, const std::string&)> store,
                  const char* help);

  CommandLine* line_;
  CLI::App* app_;
  CLI::Option* last_ = nullptr;
  // One of each verb's own: CLI11 fills the options of *all* verbs from the environment.
  std::shared_ptr<Connection> connection_;
  std::function<bool()> is_local_ = [] { return false; };
};

class CommandLine {
 public:
  CommandLine();  // of `holdfast`
  // `tasks` is a heading with indented example commands. The help shows it before the options.
  CommandLine(const char* program, const char* purpose, const char* footer,
              std::string_view tasks = {});
  ~CommandLine();
  CommandLine(const CommandLine&) = delete;
  CommandLine& operator=(const CommandLine&) = delete;

  // `path` is the verb's name, with its group in front where it has one: "session open".
  // `chapter` is its heading in the list of verbs.
  Verb Local(const char* path, const char* chapter, const char* purpose);
  // With the options of a Connection.
  Verb OnService(const char* path, const char* chapter, const char* purpose);
  // For a program without subcommands: its options are those of the program itself.
  Verb Root();
  // What is shown about a group of verbs: "session". `tasks` is as in the constructor.
  void DescribeGroup(const char* name, const char* chapter, const char* purpose,
                     std::string_view tasks = {});

  // Reads the words, prints help or an error about them, or runs the chosen verb.
  int Run(int argc, const char* const* argv);

 private:
  friend class Verb;
  CLI::App& Make(const std::string& path, const char* chapter, const char* purpose);
  int Refuse(const Error& error) const;
  std::vector<std::string> WithoutCommand(std::vector<std::string> words);

  std::unique_ptr<CLI::App> root_;
  Invocation invocation_;
  std::optional<std::string> format_;
  std::map<const CLI::App*, std::vector<std::string>*> commands_;  // by verb
  std::set<const CLI::Option*> paths_;  // Their values need not be UTF-8.
  Action chosen_;
};

}  // namespace holdfast::cli
