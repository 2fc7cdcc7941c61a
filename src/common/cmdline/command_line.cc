#include "common/cmdline/command_line.h"

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/build_commit.h"
#include "common/base/endpoints.h"
#include "common/base/log.h"
#include "common/base/openssl_check.h"
#include "common/base/profile.h"
#include "common/base/value_text.h"
#include "common/cmdline/help_format.h"
#include "common/cmdline/quota_text.h"
#include "common/cmdline/words.h"

namespace holdfast::cli {
namespace {

constexpr const char* kPurpose =
    "Holdfast is a coordination service for distributed locks, leader election and global rate "
    "limits. This program is both the server and its command-line client.";

constexpr const char* kMainTasks =
    "Main tasks:\n"
    "  Start a server        holdfast server --data-dir data &\n"
    "  Run under a lock      holdfast lock backup -- echo 'I hold the lock'\n"
    "  Take a lock for 30s   holdfast acquire orders/7 --ttl 30s\n"
    "  See who holds what    holdfast list\n"
    "  Elect a leader        holdfast elect scheduler --value host-a -- echo 'I lead'\n"
    "  Create a rate limit   holdfast quota create api --per-key --rate 5/h\n"
    "  Count a request       holdfast quota take api alice\n"
    "  Try a cluster         holdfast cluster up --port 7500\n"
    "  Watch a demo          holdfast demo";

constexpr const char* kRootFooter =
    "Two separate programs provide exactly-once orders (holdfast-orders) and a\n"
    "DynamoDB-compatible store (holdfast-dynamodb).\n\n"
    "`holdfast COMMAND --help` describes a command, with defaults in parentheses.\n"
    "The manual starts at docs/README.md, and docs/reference/cli.md describes `-o json`.\n"
    "Both are installed in share/doc/holdfast/, below /usr or the unpacked tarball.";

constexpr int kPort = 7420;

// Shows the main tasks of a program or a group directly below its usage line.
std::shared_ptr<CLI::FormatterBase> FormatWithTasks(std::string_view tasks) {
  return MakeHelpFormat(tasks.empty() ? "" : "\n\n" + std::string(tasks));
}

// An option's value cannot be used. Thrown through CLI11, which knows only its own errors.
struct BadValue {
  Error error;
};

std::string NameOf(const std::string& names) {
  const std::size_t dashes = names.find("--");
  std::string name = names.substr(dashes == std::string::npos ? 0 : dashes + 2);
  name = name.substr(0, name.find(','));
  std::transform(name.begin(), name.end(), name.begin(), [](char c) {
    return c == '-' ? '_' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  });
  return name;
}

[[noreturn]] void Reject(const std::string& names, const std::string& limit,
                         const std::string& message) {
  throw BadValue{InvalidArgument(NameOf(names), limit, NameOf(names) + " " + message)};
}

MilliTokens Accepted(const Result<MilliTokens>& amount) {
  if (!amount.ok()) {
    throw BadValue{amount.error()};
  }
  return *amount;
}

Duration ReadTime(const std::string& names, const std::string& text) {
  constexpr const char* kLimit = "a number with a unit: ms, s, m, h or d";
  const bool digits = !text.empty() && std::all_of(text.begin(), text.end(),
                                                   [](char c) { return c >= '0' && c <= '9'; });
  if (digits) {
    Reject(names, kLimit, fmt::format("\"{0}\" has no unit: write {0}s or {0}ms", text));
  }
  const auto duration = ParseDuration(text);
  if (!duration.has_value()) {
    Reject(names, kLimit,
           fmt::format("\"{}\" is not a duration such as 30s, 500ms, 1m30s or 2h", text));
  }
  return *duration;
}

template <typename T>
T ReadNumber(const std::string& names, const std::string& text, const char* limit) {
  T number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc::result_out_of_range) {
    Reject(names, limit, fmt::format("\"{}\" is out of range", text));
  }
  if (error != std::errc() || end != text.data() + text.size()) {
    Reject(names, limit, fmt::format("\"{}\" is not {}", text, limit));
  }
  return number;
}

// As scripts expect that put their own options behind those of a variable.
constexpr auto kLastCounts = CLI::MultiOptionPolicy::TakeLast;

void AddConnection(CLI::App& app, Connection& connection) {
  const auto add = [&](CLI::Option* option) { option->group("Connection"); };
  add(app.add_option("--endpoints", connection.endpoints,
                     "Servers to try, in this order (127.0.0.1:7420)")
          ->delimiter(',')
          ->envname("HOLDFAST_ENDPOINTS")
          ->type_name("HOST:PORT,...")
          ->allow_extra_args(false));
  add(app.add_option("-n,--namespace", connection.name_space, "Namespace (default: default)")
          ->envname("HOLDFAST_NAMESPACE")
          ->multi_option_policy(kLastCounts)
          ->type_name("NS"));
  add(app.add_option("--profile", connection.profile,
                     "Folder with the endpoints, CA and token to use")
          ->envname(kProfileVariable)
          ->multi_option_policy(kLastCounts)
          ->type_name("DIR"));
  add(app.add_option("--token-file", connection.token_file, "File that contains the bearer token")
          ->envname("HOLDFAST_TOKEN_FILE")
          ->multi_option_policy(kLastCounts)
          ->type_name("FILE"));
  add(app.add_flag("--tls", connection.tls, "Use TLS with the system's root certificates"));
  add(app.add_option("--ca", connection.ca, "Use TLS and trust these certificates (PEM)")
          ->envname("HOLDFAST_CA")
          ->type_name("FILE"));
  add(app.add_option("--cert", connection.cert, "Client certificate (PEM), with --key")
          ->envname("HOLDFAST_CERT")
          ->type_name("FILE"));
  add(app.add_option("--key", connection.key, "Private key of --cert (PEM)")
          ->envname("HOLDFAST_KEY")
          ->type_name("FILE"));
  add(app.add_option_function<std::string>(
             "--timeout",
             [&connection](const std::string& text) {
               connection.timeout = ReadTime("--timeout", text);
             },
             "Timeout for the whole command, including retries but not the time spent waiting for "
             "a lock (10s)")
          ->type_name("TIME")
          ->multi_option_policy(kLastCounts));
}

// A profile supplies what no flag gives. As a flag itself, it also overrides variables.
void ApplyProfile(const CLI::App& app, Connection& connection) {
  if (connection.profile.empty()) {
    return;
  }
  const auto is_from_variable = [&app](const char* name) {
    const CLI::Option& option = *app.get_option(name);
    const char* value = std::getenv(option.get_envname().c_str());  // NOLINT(concurrency-mt-unsafe)
    return value != nullptr && fmt::format("{}", fmt::join(option.results(), ",")) == value;
  };
  const auto applies_to = [&](const char* name) {
    return app.count(name) == 0 || (is_from_variable(name) && !is_from_variable("--profile"));
  };
  const Result<Profile> profile = ReadProfileFolder(connection.profile, !connection.cert.empty());
  if (!profile.ok()) {
    throw BadValue{profile.error()};
  }
  if (applies_to("--endpoints")) {
    connection.endpoints = profile->endpoints;
  }
  connection.allow_cleartext_token =
      !profile->tls && fmt::format("{}", fmt::join(connection.endpoints, ",")) ==
                           fmt::format("{}", fmt::join(profile->endpoints, ","));
  connection.region = profile->region;
  connection.global_endpoints = profile->global_endpoints;
  if (applies_to("--ca")) {
    connection.ca = profile->ca_file;
    connection.tls = connection.tls || (profile->tls && profile->ca_file.empty());
  }
  if (applies_to("--token-file")) {
    connection.token_file = profile->token_file;
  }
}

// What the environment or a file holds may have blanks, a line's end or http:// in it.
void CleanEndpoints(Connection& connection) {
  const auto parsed =
      ParseEndpoints(fmt::format("{}", fmt::join(connection.endpoints, ",")), kPort, "endpoints");
  if (!parsed.ok()) {
    throw BadValue{parsed.error()};
  }
  connection.endpoints = parsed->addresses.empty() ? Connection{}.endpoints : parsed->addresses;
  connection.tls = connection.tls || parsed->https;
  connection.allow_cleartext_token = connection.allow_cleartext_token || parsed->http;
}

}  // namespace

Verb& Verb::Text(const char* names, std::string& out, const char* help) {
  last_ = app_->add_option(names, out, help)->type_name("TEXT")->multi_option_policy(kLastCounts);
  return *this;
}

Verb& Verb::Text(const char* names, std::optional<std::string>& out, const char* help) {
  last_ = app_->add_option_function<std::string>(
      names, [&out](const std::string& text) { out = text; }, help);
  last_->type_name("TEXT")->multi_option_policy(kLastCounts);
  return *this;
}

Verb& Verb::Texts(const char* names, std::vector<std::string>& out, const char* help) {
  last_ = app_->add_option(names, out, help)->type_name("TEXT");
  last_->allow_extra_args(last_->get_positional());
  return *this;
}

Verb& Verb::Path(const char* names, std::string& out, const char* help) {
  return Text(names, out, help).MarkAsPath();
}

Verb& Verb::Path(const char* names, std::optional<std::string>& out, const char* help) {
  return Text(names, out, help).MarkAsPath();
}

Verb& Verb::Paths(const char* names, std::vector<std::string>& out, const char* help) {
  return Texts(names, out, help).MarkAsPath();
}

Verb& Verb::MarkAsPath() {
  last_->type_name("PATH");
  return AnyBytes();
}

Verb& Verb::AnyBytes() {
  line_->paths_.insert(last_);
  return *this;
}

Verb& Verb::Names(const char* names, std::vector<std::string>& out, const char* help) {
  last_ = app_->add_option(names, out, help)->type_name("NAME,...")->delimiter(',');
  last_->allow_extra_args(false);
  return *this;
}

Verb& Verb::Time(const char* names, std::optional<Duration>& out, const char* help) {
  last_ = app_->add_option_function<std::string>(
      names, [&out, names](const std::string& text) { out = ReadTime(names, text); }, help);
  last_->type_name("TIME")->multi_option_policy(kLastCounts);
  return *this;
}

Verb& Verb::Number(const char* names, std::optional<std::uint64_t>& out, const char* help) {
  last_ = app_->add_option_function<std::string>(
      names,
      [&out, names](const std::string& text) {
        out = ReadNumber<std::uint64_t>(names, text, "a non-negative integer");
      },
      help);
  last_->type_name("NUMBER")->multi_option_policy(kLastCounts);
  return *this;
}

Verb& Verb::Numbers(const char* names, std::vector<std::uint64_t>& out, const char* help) {
  last_ = app_->add_option_function<std::vector<std::string>>(
      names,
      [&out, names](const std::vector<std::string>& texts) {
        for (const std::string& text : texts) {
          out.push_back(ReadNumber<std::uint64_t>(names, text, "a non-negative integer"));
        }
      },
      help);
  last_->type_name("NUMBER,...")->delimiter(',')->allow_extra_args(false);
  return *this;
}

Verb& Verb::Decimal(const char* names, std::optional<double>& out, const char* help) {
  last_ = app_->add_option_function<std::string>(
      names,
      [&out, names](const std::string& text) { out = ReadNumber<double>(names, text, "a number"); },
      help);
  last_->type_name("NUMBER")->multi_option_policy(kLastCounts);
  return *this;
}

Verb& Verb::Flag(const char* names, bool& out, const char* help) {
  last_ = app_->add_flag(names, out, help);
  return *this;
}

Verb& Verb::RetiredFlag(const char* name) {
  last_ = app_->add_flag(name)->description("Has no effect");
  return *this;
}

Verb& Verb::Flag(const char* names, std::optional<bool>& out, const char* help) {
  last_ = app_->add_flag_function(
      names, [&out](std::int64_t sum) { out = sum > 0; }, help);
  return *this;
}

Verb& Verb::AddParsed(const char* names, const char* type,
                      std::function<Status(const std::string&, const std::string&)> store,
                      const char* help) {
  last_ = app_->add_option_function<std::string>(
      names,
      [names, store = std::move(store)](const std::string& text) {
        if (const Status stored = store(NameOf(names), text); !stored.ok()) {
          throw BadValue{stored.error()};
        }
      },
      help);
  last_->type_name(type)->multi_option_policy(kLastCounts);
  return *this;
}

Verb& Verb::Tokens(const char* names, std::optional<MilliTokens>& out, MilliTokens least,
                   const char* help) {
  last_ = app_->add_option_function<std::string>(
      names,
      [&out, names, least](const std::string& text) {
        out = Accepted(ParseTokens(NameOf(names), text, least));
      },
      help);
  last_->type_name("TOKENS")->multi_option_policy(kLastCounts);
  return *this;
}

Verb& Verb::Choice(const char* names, std::optional<std::string>& out,
                   const std::vector<std::string>& words, const char* help) {
  const std::string limit = fmt::format("{}", fmt::join(words, " or "));
  last_ = app_->add_option_function<std::string>(
      names,
      [&out, names, words, limit](const std::string& text) {
        if (std::find(words.begin(), words.end(), text) == words.end()) {
          Reject(names, limit, fmt::format("\"{}\" is not {}", text, limit));
        }
        out = text;
      },
      help);
  last_->type_name(fmt::format("{}", fmt::join(words, "|")));
  return *this;
}

Verb& Verb::LogLevel() {
  last_ = app_->add_option_function<std::string>(
      "--log-level",
      [](const std::string& text) {
        constexpr const char* kLevels = "debug, info, warning or error";
        const std::optional<log::Level> level = log::ParseLevel(text);
        if (!level.has_value()) {
          Reject("--log-level", kLevels, fmt::format("\"{}\" is not {}", text, kLevels));
        }
        log::SetLevel(*level);
      },
      "Lowest level to log: debug, info, warning or error (info)");
  last_->type_name("TEXT")->multi_option_policy(kLastCounts);
  return *this;
}

Verb& Verb::Pairs(const char* names, std::map<std::string, std::string>& out, const char* help) {
  last_ = app_->add_option_function<std::vector<std::string>>(
      names,
      [&out, names](const std::vector<std::string>& pairs) {
        for (const std::string& pair : pairs) {
          const std::size_t equals = pair.find('=');
          if (equals == std::string::npos) {
            Reject(names, "KEY=VALUE", fmt::format("\"{}\" is not KEY=VALUE", pair));
          }
          out[pair.substr(0, equals)] = pair.substr(equals + 1);
        }
      },
      help);
  last_->type_name("KEY=VALUE")->allow_extra_args(false);
  return *this;
}

Verb& Verb::Command(std::vector<std::string>& out, const char* usage) {
  line_->commands_[app_] = &out;
  app_->formatter(MakeHelpFormat(usage));
  return *this;
}

Verb& Verb::Required() {
  last_->required();
  return *this;
}

Verb& Verb::Example(const std::string& text) {
  app_->footer("Example:\n  " + text + "\n" + app_->get_footer());
  return *this;
}

Verb& Verb::Exits(const std::vector<ExitCode>& codes) {
  std::vector<ExitCode> all = {kDone, kUsage, kUnavailable, kNotPermitted};
  all.insert(all.end(), codes.begin(), codes.end());
  std::sort(all.begin(), all.end());
  std::string text = app_->get_footer() + "\nExit codes:\n";
  for (const ExitCode code : all) {
    text += fmt::format("  {:<3} {}\n", static_cast<int>(code), Meaning(code));
  }
  app_->footer(text);
  return *this;
}

Verb& Verb::Note(const std::string& text) {
  app_->footer(app_->get_footer() + text);
  return *this;
}

Verb& Verb::LocalIf(std::function<bool()> condition) {
  is_local_ = std::move(condition);
  return *this;
}

void Verb::Run(Action action) {
  CommandLine& line = *line_;
  app_->callback([&line, app = app_, connection = connection_, is_local = is_local_,
                  action = std::move(action)] {
    line.chosen_ = action;
    if (connection != nullptr && !is_local()) {
      ApplyProfile(*app, *connection);
      CleanEndpoints(*connection);
      line.invocation_.connection = *connection;
    }
  });
}

CommandLine::CommandLine() : CommandLine("holdfast", kPurpose, kRootFooter, kMainTasks) {}

CommandLine::CommandLine(const char* program, const char* purpose, const char* footer,
                         std::string_view tasks)
    : root_(std::make_unique<CLI::App>(purpose, program)) {
  NameProgram(program);
  root_->require_subcommand(1);
  root_->footer(footer);
  root_->set_help_flag("-h,--help", "Print this help and exit");
  root_->set_version_flag("--version", HOLDFAST_VERSION,
                          "Print the version and the commit, and exit");
  root_->formatter(FormatWithTasks(tasks));
}

CommandLine::~CommandLine() = default;

CLI::App& CommandLine::Make(const std::string& path, const char* chapter, const char* purpose) {
  CLI::App* app = root_.get();
  const std::size_t space = path.find(' ');
  if (space != std::string::npos) {
    app = root_->get_subcommand(path.substr(0, space));
  }
  CLI::App* made =
      app->add_subcommand(path.substr(space == std::string::npos ? 0 : space + 1), purpose);
  made->group(space == std::string::npos ? chapter : "Commands");
  // A subcommand would inherit its parent's footer and tasks.
  made->footer("");
  made->formatter(MakeHelpFormat(""));
  made->set_help_flag("-h,--help", "Print this help and exit");
  return *made;
}

void CommandLine::DescribeGroup(const char* name, const char* chapter, const char* purpose,
                                std::string_view tasks) {
  CLI::App& group = Make(name, chapter, purpose);
  group.require_subcommand(1);
  group.formatter(FormatWithTasks(tasks));
}

Verb CommandLine::Local(const char* path, const char* chapter, const char* purpose) {
  CLI::App& app = Make(path, chapter, purpose);
  Verb verb(*this, app);
  verb.Choice("-o,--output", format_, {"text", "json"}, "Output format (text)");
  return verb;
}

Verb CommandLine::Root() {
  root_->require_subcommand(0);
  return {*this, *root_};
}

Verb CommandLine::OnService(const char* path, const char* chapter, const char* purpose) {
  Verb verb = Local(path, chapter, purpose);
  verb.connection_ = std::make_shared<Connection>();
  AddConnection(*verb.app_, *verb.connection_);
  // An endpoint may be unix:PATH.
  for (const char* name : {"--endpoints", "--profile", "--token-file", "--ca", "--cert", "--key"}) {
    paths_.insert(verb.app_->get_option(name));
  }
  return verb;
}

int CommandLine::Refuse(const Error& error) const {
  PrintError(WantsJson(invocation_.words) ? Format::kJson : Format::kText, error);
  return ExitCodeOf(error);
}

// Takes the command away from the words of a verb that runs one.
std::vector<std::string> CommandLine::WithoutCommand(std::vector<std::string> words) {
  const CLI::App* verb = root_.get();
  auto at = words.begin();
  for (; at != words.end() && !commands_.contains(verb); ++at) {
    const auto named =
        verb->get_subcommands([&](const CLI::App* app) { return app->get_name() == *at; });
    if (named.empty()) {
      return words;
    }
    verb = named.front();
  }
  const auto command = commands_.find(verb);
  if (command == commands_.end()) {
    return words;
  }
  at += static_cast<std::ptrdiff_t>(BeginOfCommand(*verb, {at, words.end()}));
  const bool dashes = at != words.end() && *at == "--";
  command->second->assign(at + (dashes ? 1 : 0), words.end());
  words.erase(at, words.end());
  return words;
}

int CommandLine::Run(int argc, const char* const* argv) {
  invocation_.words.assign(argv + std::min(argc, 1), argv + argc);
  if (!invocation_.words.empty() && invocation_.words.front() == "__complete") {
    const char* line = std::getenv("COMP_LINE");  // NOLINT(concurrency-mt-unsafe): one thread yet
    PrintRaw(Completions(*root_, line == nullptr ? "" : line));
    return kDone;
  }
  std::vector<std::string> words = AsOptions(*root_, WithoutCommand(invocation_.words));
  RequireUtf8(*root_, words, paths_);
  try {
    root_->parse(std::vector<std::string>(words.rbegin(), words.rend()));  // as CLI11 wants them
  } catch (const CLI::CallForHelp&) {
    const CLI::App* app = root_.get();
    while (!app->get_subcommands().empty()) {
      app = app->get_subcommands().front();
    }
    PrintRaw(app->help());
    return kDone;
  } catch (const CLI::CallForVersion&) {
    PrintRaw(root_->get_name() + " " HOLDFAST_VERSION " (commit " + BuildCommit() + ")\n");
    return kDone;
  } catch (const CLI::ParseError& error) {
    return Refuse(InvalidArgument("", "", Explain(*root_, words, error.what())));
  } catch (const BadValue& bad) {
    return Refuse(bad.error);
  }
  invocation_.format = format_ == "json" ? Format::kJson : Format::kText;
  if (const Status usable = CheckOpenSsl(); !usable.ok()) {
    PrintError(invocation_.format, usable.error());
    return kUnavailable;
  }
  const int code = chosen_(invocation_);
  if (std::ferror(stdout) == 0) {
    return code;
  }
  // Who does not read the answer does not know what was done.
  PrintError(Format::kText,
             Error{ErrorCode::kIo, "cannot write the result to standard output", {}, {}});
  return code == kDone ? static_cast<int>(kOutcomeUnknown) : code;
}

}  // namespace holdfast::cli
