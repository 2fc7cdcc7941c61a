// The subcommands that open a store themselves: serve, follow, setup and repair.
#include <filesystem>
#include <fstream>

#include <fmt/core.h>

#include "common/base/text_file.h"
#include "orders/api/api.h"
#include "orders/core/consistency.h"
#include "orders/core/mirror.h"
#include "orders/server/service.h"
#include "programs/orders/commands.h"

namespace holdfast::orders {
namespace {

struct ServiceOptions {
  ConfigFlags settings;
  std::string from;
  bool cloudformation = false;
  bool accept = false;
  bool mirror = false;
};
using ServiceAction = int (*)(const cli::Invocation&, const ServiceOptions&, Config&);

int RunServe(const cli::Invocation& invocation, const ServiceOptions& /*options*/, Config& config) {
  if (config.listen.empty()) {
    config.listen = config.service.role == Role::kHome ? "127.0.0.1:7450" : "127.0.0.1:7451";
  }
  const Status served = Serve(config, [&](const std::string& url) {
    cli::PrintRaw((invocation.format == cli::Format::kJson
                       ? JsonOut()("url", url).Take()
                       : "holdfast-orders listening on " + url) +
                  '\n');
  });
  return served.ok() ? cli::kDone : Fail(invocation, served.error());
}

// Applies the event in one line. Returns nothing if the line is empty or is still being written.
Result<std::optional<ApplyResult>> ApplyLine(ServiceHost& host, std::string_view line,
                                             bool unfinished) {
  if (line.find('\0') != line.npos) {
    return InvalidArgument("from", "UTF-8", "the file seems to be UTF-16: save it as UTF-8");
  }
  const std::vector<std::string> text = LinesOf(line);
  if (!text.empty() && (text[0].starts_with('[') || text[0].find('\r') != line.npos)) {
    return InvalidArgument(
        "from", "JSON Lines",
        "the file must have one event per line, each ending with LF, and no enclosing list");
  }
  const Result<Event> event = FromJson<Event>(text.empty() ? "" : text.front());
  if (text.empty() ||
      (unfinished && !event.ok() && line.starts_with('{') && line.find('\r') == line.npos)) {
    return std::optional<ApplyResult>();
  }
  const Result<ApplyResult> applied =
      event.ok() ? host.loop().Run(host.service().mirror().Apply(*event)) : event.error();
  if (!applied.ok()) {
    return applied.error();
  }
  return std::optional(*applied);
}

int RunFollow(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  config.service.role = Role::kMirror;
  if (options.from.empty()) {
    return RunServe(invocation, options, config);
  }
  const std::string path = options.from == "-" ? "/dev/stdin" : options.from;
  std::ifstream file(path);
  if (std::error_code ignored; !file || std::filesystem::is_directory(path, ignored)) {
    return Fail(invocation, InvalidArgument("from", "a file of events", "cannot read " + path));
  }
  const auto host = ServiceHost::Open(config, ServiceHost::Purpose::kServe);
  if (!host.ok()) {
    return Fail(invocation, host.error());
  }
  std::map<ApplyResult, std::int64_t> counts;
  std::string line(kBodyBytesMax, '\0');
  bool unfinished = false;
  for (std::int64_t number = 1; file.peek() != EOF; ++number) {
    const bool fits = static_cast<bool>(file.getline(line.data(), std::ssize(line)));
    const auto length = static_cast<std::size_t>(file.gcount() - (file.eof() ? 0 : 1));
    const auto applied = fits ? ApplyLine(**host, {line.data(), length}, file.eof())
                              : InvalidArgument("from", "an event in each line",
                                                "this line is too long to be an event");
    if (!applied.ok()) {
      return Fail(invocation, applied.error().WithContext(fmt::format("{}:{}", path, number)));
    }
    unfinished = !applied->has_value() && line[0] == '{';
    counts[applied->value_or(ApplyResult::kApplied)] += applied->has_value() ? 1 : 0;
  }
  JsonOut out;
  for (const ApplyResult applied :
       {ApplyResult::kApplied, ApplyResult::kDuplicate, ApplyResult::kTooEarly}) {
    out(NameOf(applied), counts[applied]);
  }
  return Show(invocation, out.Maybe("last_line_unfinished", unfinished).Take(),
              counts[ApplyResult::kTooEarly] > 0 || unfinished ? cli::kNotAcquired : cli::kDone);
}

int RunSetup(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  if (options.cloudformation) {
    cli::PrintRaw(MakeCloudFormationTemplate(config.tables));
    return cli::kDone;
  }
  EventLoop loop;
  const auto backend = OpenBackend(loop, config, true);
  if (!backend.ok()) {
    return Fail(invocation, backend.error());
  }
  Tables tables((*backend)->transport(), loop, config.tables);
  const Result<std::vector<std::string>> created = loop.Run(tables.Create());
  if (!created.ok()) {
    return Fail(invocation, created.error());
  }
  std::vector<Verbatim> rows;
  for (const Table table : kTables) {
    const std::string name = TableName(config.tables, table);
    rows.push_back(
        JsonOut()("table", name)("created", std::count(created->begin(), created->end(), name) > 0)
            .Nested());
  }
  return Show(invocation, JsonOut()("tables", rows).Take());
}

int RunRepair(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  config.service.role = options.mirror ? Role::kMirror : Role::kHome;
  const auto opened = ServiceHost::Open(config, ServiceHost::Purpose::kInspect);
  if (!opened.ok()) {
    return Fail(invocation, opened.error());
  }
  ServiceHost& host = **opened;
  const Result<ConsistencyReport> report = host.loop().Run(host.service().checker().Repair());
  if (!report.ok()) {
    return Fail(invocation, report.error());
  }
  if (!report->balanced && !options.accept) {
    return Show(invocation, ToJson(*report), cli::kDamaged);
  }
  const Status sealed = host.loop().Run(host.tables().Seal(host.service().settings().role));
  return sealed.ok() ? Show(invocation, ToJson(*report)) : Fail(invocation, sealed.error());
}

}  // namespace

void ConfigFlags::AddTo(cli::Verb& command, const std::vector<SettingGroup>& groups) {
  command.Path("--config", file_,
               "TOML configuration file with these options and [[identity]] tables");
  Config defaults;
  const settings::SettingsTable table = SettingsOf(defaults, groups);
  for (const settings::Setting& setting : table.settings()) {
    flags_.Add(command, setting);
    if (setting.key == "events" || setting.key == "holdfast") {
      command.AnyBytes();  // These may contain a path: a file, or unix:PATH.
    }
  }
}

bool ConfigFlags::any_given() const {
  return !file_.empty() || !flags_.Given().empty();
}

Result<Config> ConfigFlags::Load() {
  return LoadConfig(file_, flags_.Given());
}

void AddServiceCommands(cli::CommandLine& line) {
  using Group = SettingGroup;
  const auto options = std::make_shared<ServiceOptions>();
  const auto add = [&](const char* name, const char* purpose,
                       const std::vector<SettingGroup>& groups, ServiceAction action) {
    cli::Verb command = line.Local(name, "Service", purpose);
    options->settings.AddTo(command, groups);
    command.Run([options, action](const cli::Invocation& invocation) {
      Result<Config> config = options->settings.Load();
      return config.ok() ? action(invocation, *options, *config) : Fail(invocation, config.error());
    });
    return command;
  };
  add("serve",
      "Serve the orders API over HTTP, reconcile, and send events. SIGTERM and SIGINT stop the "
      "service. SIGHUP reloads tokens and certificates.",
      {Group::kStore, Group::kListener, Group::kReconciler, Group::kHome}, RunServe)
      .Example("holdfast-orders serve --data-dir orders --events events.jsonl")
      .Exits({cli::kDamaged});
  add("follow",
      "Run a read-only mirror in another region. It receives a service's events by webhook at "
      "/v1/events, applies them to its own store, and serves reads.",
      {Group::kStore, Group::kListener}, RunFollow)
      .Path("--from", options->from, "Apply the events in this file and exit; - is standard input")
      .Example("holdfast-orders follow --data-dir mirror")
      .Exits({cli::kDamaged, cli::kNotAcquired});
  add("setup", "Create any missing tables.", {Group::kStore}, RunSetup)
      .Flag("--cloudformation", options->cloudformation,
            "Print a CloudFormation template instead of creating the tables")
      .Example("holdfast-orders setup --store dynamodb --region eu-west-1")
      .Exits({});
  add("repair",
      "Repair tables that were restored from a backup, and recount the stock. Stop all services "
      "that use the tables first.",
      {Group::kStore}, RunRepair)
      .Flag("--accept-flaws", options->accept, "Allow serving even if problems remain")
      .Flag("--mirror", options->mirror,
            "Treat the tables as those of a mirror; needed if their audit table was lost")
      .Example("holdfast-orders repair --store dynamodb --tables restored")
      .Exits({cli::kDamaged});
}

}  // namespace holdfast::orders
