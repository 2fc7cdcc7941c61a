// The subcommands that open a store themselves: serve, follow and setup.
#include "programs/orders/service_commands.h"

#include <algorithm>
#include <filesystem>

#include "common/base/status_macros.h"
#include "orders/server/service.h"

namespace holdfast::orders {
namespace {

int RunServe(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  if (config.listen.empty()) {
    config.listen = config.service.role == Role::kHome ? "127.0.0.1:7450" : "127.0.0.1:7451";
  }
  const auto reload = [&options] { return options.settings.Load(); };
  const Status served = Serve(config, reload, [&](const std::string& url) {
    cli::PrintRaw((invocation.format == cli::Format::kJson
                       ? JsonOut()("url", url).Take()
                       : "holdfast-orders listening on " + url) +
                  '\n');
  });
  return served.ok() ? cli::kDone : Fail(invocation, served.error());
}

int RunFollow(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  config.service.role = Role::kMirror;
  if (options.from.empty()) {
    return RunServe(invocation, options, config);
  }
  EventSources source;
  const Status opened = source.Open(options);
  if (!opened.ok()) {
    return Fail(invocation, opened.error());
  }
  const auto host = ServiceHost::Open(config, ServiceHost::Purpose::kServe);
  if (!host.ok()) {
    return Fail(invocation, host.error());
  }
  // Scripts rely on `too_early` and its exit code, after which they run the command again.
  const Result<ImportedEvents> counts = source.ApplyTo(**host, EventImport::EarlyEvents::kReport);
  // A mirror may be filled piece by piece, so a gap between orders is reported but is no failure.
  return counts.ok() ? Show(invocation, ToJson(*counts),
                            counts->is_applied() ? cli::kDone : cli::kNotAcquired)
                     : Fail(invocation, counts.error());
}

int RunSetup(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  if (options.cloudformation && options.lanes.has_value()) {
    return Fail(
        invocation,
        InvalidArgument("lanes", "without --cloudformation",
                        "--lanes changes existing tables: run it after the stack is deployed"));
  }
  if (options.cloudformation) {
    cli::PrintRaw(MakeCloudFormationTemplate(config.tables));
    return cli::kDone;
  }
  if (const std::uint64_t lanes = options.lanes.value_or(Seal::kDefaultLanes);
      lanes < Seal::kDefaultLanes || lanes > Seal::kLanesMax) {
    return Fail(invocation, InvalidArgument("lanes", "8 .. 256", "lanes must be from 8 to 256"));
  }
  const auto host = ServiceHost::Open(config, ServiceHost::Purpose::kSetUp);
  const Status finished = host.ok() ? (*host)->FinishSetUp(options.lanes) : host.error();
  if (!finished.ok()) {
    return Fail(invocation, finished.error());
  }
  std::vector<Verbatim> tables;
  std::vector<Verbatim> lists;
  for (const Table table : kTables) {
    const std::string name = TableName(config.tables, table);
    const bool is_new = std::ranges::contains((*host)->created_tables(), name);
    (table == Table::kMovements ? lists : tables)
        .push_back(JsonOut()("table", name)("created", is_new).Nested());
  }
  const Seal& seal = (*host)->service().store().seal();
  JsonOut out;
  out("tables", tables)("index_tables", lists)("format", seal.format)("lanes", seal.lanes);
  return Show(invocation, out.Take());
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

Result<Config> ConfigFlags::Load() const {
  return LoadConfig(file_, flags_.Given());
}

Status EventSources::Open(const ServiceOptions& options) {
  std::error_code ignored;
  for (const std::string& from : options.from) {
    if (!fetch::LooksLikeUrl(from) && !from.ends_with(".toml") &&
        !std::filesystem::exists(from + "/CURRENT", ignored)) {
      HF_ASSIGN_OR_RETURN(EventFileReader file, EventFileReader::Open(from));
      sources_.emplace_back(std::move(file));
      continue;
    }
    Result<AdminClient> client = options.source.MakeClientFor(from);
    const Result<std::string> status = client.ok() ? client->Get("/v1/status") : client.error();
    if (!status.ok()) {
      return status.error().WithContext("from");
    }
    sources_.emplace_back(std::move(*client));
  }
  return {};
}

Result<ImportedEvents> EventSources::ApplyTo(ServiceHost& host,
                                             EventImport::EarlyEvents early_events) {
  EventImport import(host, early_events);
  HF_RETURN_IF_ERROR(import.Begin());
  for (auto& source : sources_) {
    auto* file = std::get_if<EventFileReader>(&source);
    HF_RETURN_IF_ERROR(file != nullptr ? import.ApplyFile(*file)
                                       : import.ApplyLedger(std::get<AdminClient>(source)));
  }
  return import.Finish();
}

cli::Verb AddServiceCommand(cli::CommandLine& line, const std::shared_ptr<ServiceOptions>& options,
                            const char* name, const char* purpose,
                            const std::vector<SettingGroup>& groups, ServiceAction action) {
  cli::Verb command = line.Local(name, "Service", purpose);
  options->settings.AddTo(command, groups);
  command.Run([options, action](const cli::Invocation& invocation) {
    Result<Config> config = options->settings.Load();
    return config.ok() ? action(invocation, *options, *config) : Fail(invocation, config.error());
  });
  return command;
}

void AddServiceCommands(cli::CommandLine& line) {
  using Group = SettingGroup;
  const auto options = std::make_shared<ServiceOptions>();
  const auto add = [&](const char* name, const char* purpose,
                       const std::vector<SettingGroup>& groups, ServiceAction action) {
    return AddServiceCommand(line, options, name, purpose, groups, action);
  };
  add("serve",
      "Serve the orders API over HTTP, reconcile, and send events. SIGTERM and SIGINT stop the "
      "service. SIGHUP reloads identities, tokens and certificates.",
      {Group::kStore, Group::kListener, Group::kReconciler, Group::kHome}, RunServe)
      .Example("holdfast-orders serve --data-dir orders --events events.jsonl")
      .Exits({cli::kDamaged});
  cli::Verb follow =
      add("follow",
          "Run a read-only mirror in another region. It receives a service's events by webhook at "
          "/v1/events, applies them to its own store, and serves reads.",
          {Group::kStore, Group::kListener}, RunFollow);
  options->source
      .AddAccessFlagsTo(follow.Paths(
          "SOURCE,--from", options->from,
          "Apply the events of these sources and exit. Each is a file of events, plain or gzip (- "
          "is standard input), or another store: the URL of its service, its data directory, or "
          "its .toml file"))
      .Example("holdfast-orders follow --data-dir mirror")
      .Exits({cli::kDamaged, cli::kNotAcquired});
  add("setup", "Create any missing tables and indexes, and upgrade the store.", {Group::kStore},
      RunSetup)
      .Flag("--cloudformation", options->cloudformation,
            "Print a CloudFormation template instead of creating the tables")
      .RetiredFlag("--upgrade")
      .Number("--lanes", options->lanes,
              "Number of partitions of each index, from 8 to 256. It can only grow (8)")
      .Example("holdfast-orders setup --store dynamodb --region eu-west-1")
      .Exits({});
  AddRecoveryCommands(line, options);
}

}  // namespace holdfast::orders
