// The subcommands that open a store themselves: serve, follow and setup.
#include "programs/orders/service_commands.h"

#include <algorithm>
#include <filesystem>

#include <fmt/core.h>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "orders/core/recovery.h"
#include "orders/core/seal_access.h"
#include "orders/server/service.h"

namespace holdfast::orders {
namespace {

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

Result<std::vector<std::string>> CreateTables(Config config) {
  EventLoop loop;
  const auto backend = OpenBackend(loop, config, true);
  if (!backend.ok()) {
    return backend.error();
  }
  Tables tables((*backend)->transport(), loop, config.tables);
  return loop.Run(tables.Create());
}

// Carries out --upgrade and --lanes, and adds the result to `out`.
Status ChangeLayout(const ServiceOptions& options, const Config& config, JsonOut& out) {
  const auto host = ServiceHost::Open(config, ServiceHost::Purpose::kMaintain);
  if (!host.ok()) {
    return host.error();
  }
  StoreClient& store = (*host)->service().store();
  Seal seal = store.seal();
  seal.lanes = static_cast<std::int64_t>(options.lanes.value_or(seal.lanes));
  if (seal.lanes < store.seal().lanes) {
    return InvalidArgument(
        "lanes", fmt::format("{} .. {}", store.seal().lanes, Seal::kLanesMax),
        fmt::format("the store has {} lanes, and their number only grows", store.seal().lanes));
  }
  if (seal.format == 1 && !options.upgrade && seal.lanes != store.seal().lanes) {
    return NeedsUpgrade("lanes", "--lanes");
  }
  const bool shared = config.store != "embedded";
  if (options.upgrade) {
    seal.format = std::max(seal.format, Seal::kFormat);
    seal.format_allowed = Seal::kFormatMax;
  }
  seal.compress = shared && seal.format > 1;
  Status status = (*host)->loop().Run(ChangeSeal(store, seal));
  if (status.ok() && options.upgrade) {
    const Duration settle =
        shared ? config.service.retry_timeout + 2 * Seal::kRefreshEvery : Duration(0);
    status = (*host)->loop().Run(Upgrade(store, settle));
  }
  out("format", store.seal().format)("lanes", store.seal().lanes);
  return status;
}

int RunSetup(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  const bool changes_layout = options.upgrade || options.lanes.has_value();
  if (options.cloudformation && options.lanes.has_value()) {
    return Fail(
        invocation,
        InvalidArgument("lanes", "without --cloudformation",
                        "--lanes changes existing tables: run it after the stack is deployed"));
  }
  if (options.cloudformation) {
    // A pipeline that deploys this output must not get a new index, and its cost, unasked.
    if (!options.upgrade) {
      log::Info(
          "this template has the tables of format 1; add --upgrade for carts, counts and lists");
    }
    cli::PrintRaw(MakeCloudFormationTemplate(config.tables, options.upgrade));
    return cli::kDone;
  }
  if (const std::uint64_t lanes = options.lanes.value_or(Seal::kDefaultLanes);
      lanes < Seal::kDefaultLanes || lanes > Seal::kLanesMax) {
    return Fail(invocation, InvalidArgument("lanes", "8 .. 256", "lanes must be from 8 to 256"));
  }
  const Result<std::vector<std::string>> created = CreateTables(config);
  if (!created.ok()) {
    return Fail(invocation, created.error());
  }
  std::vector<Verbatim> tables;
  std::vector<Verbatim> lists;
  for (const Table table : kTables) {
    const std::string name = TableName(config.tables, table);
    const bool is_new = std::count(created->begin(), created->end(), name) > 0;
    (table == Table::kMovements ? lists : tables)
        .push_back(JsonOut()("table", name)("created", is_new).Nested());
  }
  JsonOut out;
  out("tables", tables)("index_tables", lists);
  const Status changed = changes_layout ? ChangeLayout(options, config, out) : Status();
  return changed.ok() ? Show(invocation, out.Take()) : Fail(invocation, changed.error());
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
      "service. SIGHUP reloads tokens and certificates.",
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
  add("setup", "Create any missing tables and indexes.", {Group::kStore}, RunSetup)
      .Flag("--cloudformation", options->cloudformation,
            "Print a CloudFormation template instead of creating the tables")
      .Flag("--upgrade", options->upgrade,
            "Allow all features of this release, once all instances run it. Tables of format 1 are "
            "raised to format 2 at once, and to format 3 when a feature first needs it. With "
            "--cloudformation, include the table and the index that format 2 needs")
      .Number("--lanes", options->lanes,
              "Number of partitions of each index, from 8 to 256. It can only grow (8)")
      .Example("holdfast-orders setup --store dynamodb --region eu-west-1")
      .Exits({});
  AddRecoveryCommands(line, options);
}

}  // namespace holdfast::orders
