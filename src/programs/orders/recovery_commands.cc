// The subcommands that make a stopped store ready to serve: repair, recover and promote.
#include "orders/core/recovery.h"
#include "programs/orders/service_commands.h"

namespace holdfast::orders {
namespace {

// Applies the events of --from to tables that are about to be recovered with `seal`.
Result<ImportedEvents> RollForward(ServiceHost& host, const Seal& seal, EventSources& source) {
  OrderService& service = host.service();
  const Status begun = host.loop().Run(BeginRollForward(service.store(), service.checker(), seal));
  return begun.ok() ? source.ApplyTo(host, EventImport::EarlyEvents::kApplyLater) : begun.error();
}

// The common part of repair, recover and promote, which differ in `recovery`.
int RunRecovery(const cli::Invocation& invocation, const ServiceOptions& options, Config& config,
                RecoveryOptions recovery) {
  config.service.role = options.mirror ? Role::kMirror : Role::kHome;
  EventSources source;
  const Status readable = source.Open(options);
  if (!readable.ok()) {
    return Fail(invocation, readable.error());
  }
  const auto opened = ServiceHost::Open(config, ServiceHost::Purpose::kInspect);
  if (!opened.ok()) {
    return Fail(invocation, opened.error());
  }
  ServiceHost& host = **opened;
  OrderService& service = host.service();
  if (recovery.promote && service.settings().role != Role::kMirror) {
    return Fail(invocation, InvalidArgument("store", "that of a mirror",
                                            "this store is already a home: start it with `serve`"));
  }
  recovery.lost_history = recovery.lost_history || host.restored();
  recovery.accept_problems = options.accept;
  const Result<Seal> seal = host.PrepareRecovery();
  if (!seal.ok()) {
    return Fail(invocation, seal.error());
  }
  recovery.seal = *seal;
  const Result<ImportedEvents> events =
      options.from.empty() ? ImportedEvents() : RollForward(host, *seal, source);
  if (!events.ok()) {
    return Fail(invocation, events.error());
  }
  const Result<ConsistencyReport> report =
      host.loop().Run(Recover(service.store(), service.checker(), recovery));
  if (!report.ok()) {
    return Fail(invocation, report.error());
  }
  JsonOut out = DescribeReport(*report, invocation.format == cli::Format::kJson);
  if (!options.from.empty()) {
    out("rolled_forward", *events);
  }
  if (!report->balanced && !options.accept) {
    return Show(invocation, out.Take(), cli::kDamaged);
  }
  host.FinishRecovery();
  const Seal& sealed = service.store().seal();
  out.Maybe("epoch", sealed.epoch).Maybe("expiry_paused", sealed.expiry_paused);
  out.Maybe("restored_operations", report->restored);
  const std::vector<std::string> doubts = events->ListDoubts();
  for (const std::string& doubt : doubts) {
    cli::PrintNotice("warning: the roll forward is incomplete, because " + doubt);
  }
  // Such events are no sign of a gap, so they do not change the exit code.
  if (events->unverified > 0) {
    cli::PrintNotice(
        "warning: some events do not say what they follow, as those of release 0.3.0, so a missing "
        "file would not show: compare the number of orders with your shop's records");
  }
  return Show(invocation, out.Take(), doubts.empty() ? cli::kDone : cli::kNotAcquired);
}

int RunRepair(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  return RunRecovery(invocation, options, config, {});
}

int RunRecover(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  return RunRecovery(invocation, options, config, {.lost_history = true});
}

int RunPromote(const cli::Invocation& invocation, const ServiceOptions& options, Config& config) {
  return RunRecovery(invocation, options, config, {.lost_history = true, .promote = true});
}

}  // namespace

void AddRecoveryCommands(cli::CommandLine& line, const std::shared_ptr<ServiceOptions>& options) {
  const auto add = [&](const char* name, const char* purpose, ServiceAction action) {
    return AddServiceCommand(line, options, name, purpose, {SettingGroup::kStore}, action);
  };
  const char* accept_help =
      "Allow serving even if problems remain, and delete operations and events whose ledger entry "
      "is lost";
  const char* mirror_help =
      "Treat the tables as those of a mirror; needed if their audit table was lost";
  add("repair",
      "Repair tables and recount the stock. If they were restored from a backup, this also does "
      "what `recover` does. Stop all services that use the tables first.",
      RunRepair)
      .Flag("--accept-flaws", options->accept, accept_help)
      .Flag("--mirror", options->mirror, mirror_help)
      .Example("holdfast-orders repair --store dynamodb --tables restored")
      .Exits({cli::kDamaged});
  cli::Verb recover =
      add("recover",
          "Make a restored store ready to serve: repair it, roll it forward, begin a new epoch so "
          "that no "
          "event id is reused, and pause the expiry of reservations. Stop its services first.",
          RunRecover);
  options->source
      .AddAccessFlagsTo(recover.Paths(
          "SOURCE,--from", options->from,
          "Roll forward from these sources, in any order. Each is a file of events, plain or gzip, "
          "or a mirror: the URL of its service, its data directory, or its .toml file"))
      .Flag("--accept-flaws", options->accept, accept_help)
      .Flag("--mirror", options->mirror, mirror_help)
      .Example("holdfast-orders recover --data-dir restored --from events.jsonl*")
      .Exits({cli::kDamaged, cli::kNotAcquired});
  add("promote",
      "Make a mirror the home after its home is lost. This begins a new epoch and pauses the "
      "expiry "
      "of reservations. Stop `follow` first, and start `serve` afterwards.",
      RunPromote)
      .Flag("--accept-flaws", options->accept, accept_help)
      .Example("holdfast-orders promote --data-dir mirror")
      .Exits({cli::kDamaged});
}

}  // namespace holdfast::orders
