// The subcommands of `holdfast region`, which show and steer regions and domains.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/plan/region_planners.h"
#include "client/connect/service.h"
#include "common/base/time_text.h"
#include "programs/holdfast/admin_command.h"
#include "programs/holdfast/region_output.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::milliseconds kPollInterval{100};
constexpr Duration kWaitDefault = Seconds(900);  // Enough for a drain with the default policies.

std::vector<Object> DomainRows(const client::RegionsStatus& status) {
  std::vector<Object> rows;
  rows.reserve(status.domains.size());
  for (const client::DomainStatus& domain : status.domains) {
    rows.push_back({{"domain", domain.name},
                    {"region", domain.region},
                    {"epoch", domain.epoch},
                    {"state", Name(domain.state)},
                    {"frozen", domain.frozen},
                    {"successor", domain.successor},
                    {"valid_for_ms", ToMillis(domain.valid_for)},
                    {"blocked_for_ms", ToMillis(domain.blocked_for)}});
  }
  return rows;
}

std::vector<Object> VoterRows(const client::DetailedRegionsStatus& regions) {
  std::vector<Object> rows;
  rows.reserve(regions.voters.size());
  for (const client::Voter& voter : regions.voters) {
    rows.push_back({{"voter", voter.endpoint},
                    {"answers", voter.answers},
                    {"leads", voter.leads},
                    {"version", voter.version},
                    {"problem", voter.problem}});
  }
  return rows;
}

int ShowRegionStatus(const Invocation& invocation) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto detailed = client.DescribeRegionsInDetail();
    if (!detailed.ok()) {
      return Fail(invocation, detailed.error());
    }
    const client::RegionsStatus* status = &detailed->status;
    std::vector<Object> regions;
    for (const client::RegionStatus& region : status->regions) {
      regions.push_back(
          {{"region", region.name},
           {"answers", region.answers},
           {"round_trip_ms", ToMillis(region.round_trip)},
           {"renewed_ago_ms", ToMillis(region.renewed_ago)},
           {"token_ceiling", Token(region.token_ceiling)},
           {"endpoints", fmt::format("{}", fmt::join(region.client_addresses, ","))}});
    }
    Print(invocation.format, {{"region", status->region},
                              {"renewed", status->renewed},
                              {"validity_ms", ToMillis(status->validity)},
                              {"regions", std::move(regions)},
                              {"domains", DomainRows(*status)},
                              {"voters", VoterRows(*detailed)},
                              {"alarms", AlarmRows(*detailed)}});
    return static_cast<int>(kDone);
  });
}

int ListDomains(const Invocation& invocation) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto status = client.DescribeRegions();
    if (!status.ok()) {
      return Fail(invocation, status.error());
    }
    std::vector<Object> namespaces;
    for (const client::DomainStatus& domain : status->domains) {
      for (const client::DomainNamespaceStatus& entry : domain.namespaces) {
        namespaces.push_back({{"namespace", entry.name},
                              {"region", domain.region},
                              {"protection", Name(entry.protection)},
                              {"promotion_blocks_ms", ToMillis(entry.promotion_blocks)}});
      }
    }
    std::vector<Object> aliases;
    for (const auto& [name, target] : status->aliases) {
      aliases.push_back({{"alias", name}, {"namespace", target}});
    }
    Print(invocation.format, {{"domains", DomainRows(*status)},
                              {"namespaces", std::move(namespaces)},
                              {"aliases", std::move(aliases)}});
    return static_cast<int>(kDone);
  });
}

int ShowDomainMoves(const Invocation& invocation) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto detailed = client.DescribeRegionsInDetail();
    if (!detailed.ok()) {
      return Fail(invocation, detailed.error());
    }
    std::vector<Object> moves;
    for (const client::DomainMove& move : detailed->moves) {
      moves.push_back({{"at", FormatRfc3339(move.at)},
                       {"domain", move.domain},
                       {"epoch", move.epoch},
                       {"cause", move.cause},
                       {"from", move.from},
                       {"to", move.to}});
    }
    Print(invocation.format, {{"moves", std::move(moves)}});
    return static_cast<int>(kDone);
  });
}

struct SteerOptions {
  client::SteerRequest request;
  std::optional<Duration> wait;
  std::string reason;
  bool off = false;
  bool dry_run = false;
};

constexpr const char* kRiskOfForce =
    "if the old region is still running, it serves the domain until its validity ends, so two "
    "regions grant locks for some seconds. Resources that check fencing tokens reject the old "
    "region's holders. In advisory namespaces, the block may end too early by the same time";

int ShowMovePlan(const Invocation& invocation, const client::SteerRequest& request) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto plan = client.PlanMove(request.domain, request.region);
    if (!plan.ok()) {
      return Fail(invocation, plan.error());
    }
    std::vector<Object> namespaces;
    std::uint64_t locks = 0;
    std::uint64_t runs = 0;
    for (const client::MovePlan::Namespace& entry : plan->namespaces) {
      locks += entry.locks;
      runs += entry.runs;
      namespaces.push_back({{"namespace", entry.name},
                            {"locks", entry.locks},
                            {"waiters", entry.waiters},
                            {"sessions", entry.sessions},
                            {"drains", entry.drains},
                            {"runs", entry.runs}});
    }
    std::string effect = fmt::format("the move from {} to {} ends {} {}", plan->from,
                                     request.region, locks, locks == 1 ? "lock" : "locks");
    if (runs > 0) {
      effect += fmt::format(", and takes along {} {}", runs,
                            runs == 1 ? "record of a run" : "records of runs");
    }
    const bool is_refused = !plan->refusal.empty();
    Print(invocation.format, {{"outcome", is_refused ? "REFUSED" : "WOULD_MOVE"},
                              {"message", is_refused ? plan->refusal : effect},
                              {"namespaces", std::move(namespaces)}});
    return static_cast<int>(is_refused ? kNotAcquired : kDone);
  });
}

int PrintSteerResult(const Invocation& invocation, const client::SteerResult& result,
                     const char* risk = nullptr) {
  Object answer{{"outcome", Name(result.outcome)}, {"message", result.message}};
  if (risk != nullptr && result.outcome != client::SteerOutcome::kRefused) {
    answer.push_back({"risk", risk});
  }
  Print(invocation.format, answer);
  return result.outcome == client::SteerOutcome::kDone ? kDone : kNotAcquired;
}

// Sends the command, and repeats it while the service responds with PENDING.
int Steer(const Invocation& invocation, const SteerOptions& options) {
  client::SteerRequest request = options.request;
  request.verb = options.off ? client::SteerVerb::kThaw : request.verb;
  const auto end = std::chrono::steady_clock::now() + options.wait.value_or(kWaitDefault);
  return WithClient(invocation, [&](client::Client& client) {
    std::string last_message;
    std::string reason = options.reason;  // Only the first request has it, so it is audited once.
    while (true) {
      auto result = client.SteerRegionsWithReason(request, std::exchange(reason, {}));
      if (!result.ok()) {
        return Fail(invocation, result.error());
      }
      if (result->outcome != client::SteerOutcome::kPending ||
          std::chrono::steady_clock::now() >= end) {
        const bool is_forced = request.force && request.verb == client::SteerVerb::kPromote;
        return PrintSteerResult(invocation, *result, is_forced ? kRiskOfForce : nullptr);
      }
      if (invocation.format == Format::kText &&
          std::exchange(last_message, result->message) != last_message) {
        PrintNotice(last_message);
      }
      std::this_thread::sleep_for(kPollInterval);
    }
  });
}

int RemoveRegion(const Invocation& invocation, const SteerOptions& options) {
  const auto workstation = OpenService(invocation);
  if (!workstation.ok()) {
    return Fail(invocation, workstation.error());
  }
  const Duration wait = options.wait.value_or(kWaitDefault);
  admin::RemoveRegionPlanner planner(options.request.region, options.reason, wait);
  const auto result =
      (*workstation)
          ->Run(planner, RunOptionsOf(invocation, std::max(wait, kWaitDefault), options.dry_run));
  if (result.ok() && options.dry_run) {
    return PrintSteps(invocation, result->preview);
  }
  const client::SteerOutcome outcome = planner.response().outcome;
  if (!result.ok() && outcome != client::SteerOutcome::kRefused &&
      outcome != client::SteerOutcome::kPending) {
    return Fail(invocation, result.error());
  }
  if (result.ok() && result->facts.folder.sites.has_value()) {
    if (const std::string imbalance = result->facts.DescribeSites().DescribeImbalance();
        !imbalance.empty()) {
      PrintNotes(invocation, {imbalance + "; add a region or a witness"});
    }
  }
  return PrintSteerResult(invocation, planner.response());
}

using AddOptions = std::function<void(Verb&, SteerOptions&)>;

void AddSteerCommand(CommandLine& line, client::SteerVerb verb, const char* path,
                     const char* purpose, const char* example, const AddOptions& add) {
  auto options = std::make_shared<SteerOptions>();
  options->request.verb = verb;
  Verb command = line.OnService(path, "", purpose);
  add(command, *options);
  command.Text("--reason", options->reason, "Why; it goes into the audit log")
      .Time("--wait", options->wait,
            "How long to wait while the command is pending (15m); a move continues after that")
      .Example(example)
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([options](const Invocation& invocation) {
        if (options->request.verb == client::SteerVerb::kRemove) {
          return RemoveRegion(invocation, *options);
        }
        return options->dry_run ? ShowMovePlan(invocation, options->request)
                                : Steer(invocation, *options);
      });
}

void AddOwnershipCommands(CommandLine& line) {
  using client::SteerVerb;
  AddSteerCommand(
      line, SteerVerb::kMove, "region move",
      "Move a domain to another region. Locks in its advisory namespaces are revoked, and the move "
      "waits until they have ended. The new region then serves the domain immediately, starting "
      "with no locks, but with the records of runs. To cancel a move, move the domain to its "
      "current owner.",
      "holdfast region move eu --to virginia", [](Verb& verb, SteerOptions& options) {
        verb.Text("DOMAIN", options.request.domain, "Name of the domain")
            .Required()
            .Text("--to", options.request.region, "Region to move the domain to")
            .Required()
            .Flag("--dry-run", options.dry_run, "Show what the move would end, and change nothing");
      });
  AddSteerCommand(line, SteerVerb::kPromote, "region promote",
                  "Take over a domain from an unresponsive region. The takeover happens as soon as "
                  "that region's validity has ended, even if the domain is frozen, is advisory, or "
                  "has just been promoted.",
                  "holdfast region promote eu", [](Verb& verb, SteerOptions& options) {
                    verb.Text("DOMAIN", options.request.domain, "Name of the domain")
                        .Required()
                        .Text("--to", options.request.region,
                              "Region that takes over the domain (the region that you connect to)")
                        .Flag("--force", options.request.force,
                              "Do not wait for the owner's validity to end")
                        .Note(std::string("The risk of --force: ") + kRiskOfForce + ".");
                  });
  AddSteerCommand(line, SteerVerb::kFreeze, "region freeze",
                  "Disable automatic takeover of a domain.", "holdfast region freeze eu",
                  [](Verb& verb, SteerOptions& options) {
                    verb.Text("DOMAIN", options.request.domain, "Name of the domain")
                        .Required()
                        .Flag("--off", options.off, "Allow automatic takeovers again");
                  });
}

void AddRepairCommands(CommandLine& line) {
  using client::SteerVerb;
  AddSteerCommand(
      line, SteerVerb::kRecover, "region recover",
      "Recover after the global tier or a region has lost its state. If the global tier has lost "
      "state, the command waits one validity period and rebuilds the tier from the regions' logs. "
      "If the region that you connect to has lost its log, the command accepts the new log in "
      "place of the old one.",
      "holdfast region recover", [](Verb& verb, SteerOptions& options) {
        verb.Names("--without", options.request.without,
                   "Regions that were lost together with the old global tier; every domain then "
                   "starts empty")
            .Flag(
                "--confirm-aliases", options.request.force,
                "Accept the aliases shown by `region list` if the global tier cannot restore them");
      });
  AddSteerCommand(line, SteerVerb::kRemove, "region remove",
                  "Remove a region that owns no domain. Failsafe mode then no longer needs a "
                  "promise from that region. With the administrator's folder, its voters leave the "
                  "global cluster too.",
                  "holdfast region remove tokyo", [](Verb& verb, SteerOptions& options) {
                    verb.Text("REGION", options.request.region, "Name of the region")
                        .Required()
                        .Flag("--dry-run", options.dry_run, kDryRunHelp);
                  });
}

}  // namespace

void AddRegionCommands(CommandLine& line) {
  line.DescribeGroup("region", "Administration",
                     "Manage regions and the domains that they own. A domain is the first part of "
                     "a namespace's name, such as eu in eu.equities.");
  line.OnService("region status", "",
                 "Show the status of the region that you connect to. It includes the region's "
                 "renewals in the global tier, the other regions, the domains, the voters, and the "
                 "alarms.")
      .Example("holdfast region status")
      .Exits({})
      .Run(ShowRegionStatus);
  line.OnService("region list", "",
                 "List the domains and their namespaces. It also shows how long a promotion blocks "
                 "each namespace, and the aliases of the region that you connect to.")
      .Example("holdfast region list")
      .Exits({})
      .Run(ListDomains);
  line.OnService("region history", "",
                 "List the last 8 moves of each domain, with the cause and both regions.")
      .Example("holdfast region history")
      .Exits({})
      .Run(ShowDomainMoves);
  AddOwnershipCommands(line);
  AddRepairCommands(line);
}

}  // namespace holdfast::cli
