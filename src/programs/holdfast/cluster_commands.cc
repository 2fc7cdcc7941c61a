// The commands of `holdfast cluster` that inspect a running cluster and change its machines, and
// `holdfast region add`.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "admin/plan/machines_planner.h"
#include "admin/plan/region_planners.h"
#include "admin/plan/status.h"
#include "common/base/id.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/admin_command.h"
#include "programs/holdfast/cluster_output.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/setup/hosts.h"

namespace holdfast::cli {
namespace {

using admin::Workstation;

// Alarms need a few seconds to clear, while those about a lost machine never do.
constexpr Duration kHealthWait = Seconds(20);

struct ChangeOptions {
  AdminOptions admin;
  std::vector<std::string> machines;
  std::string name;
  std::string with;
  std::string like;
  bool force = false;
  bool no_wait = false;
  bool no_resolve = false;
};

// What is still wrong afterwards is part of the facts.
Result<admin::Facts> AwaitHealth(Workstation& workstation, Duration timeout) {
  admin::StatusPlanner planner;
  HF_ASSIGN_OR_RETURN(admin::RunResult result,
                      workstation.Run(planner, {.command = {}, .timeout = timeout}));
  return std::move(result.facts);
}

Result<int> ShowStatus(const Invocation& invocation, const ChangeOptions& options) {
  HF_ASSIGN_OR_RETURN(const auto workstation,
                      OpenWorkstation(invocation, options.admin, Workstation::Scope::kProfile));
  HF_ASSIGN_OR_RETURN(const admin::Facts facts,
                      AwaitHealth(*workstation, options.admin.timeout.value_or(Duration::zero())));
  return static_cast<int>(PrintClusters(invocation.format, facts) ? kDone : kFailed);
}

Result<int> Found(const Invocation& invocation, const ChangeOptions& options) {
  HF_ASSIGN_OR_RETURN(const auto workstation,
                      OpenWorkstation(invocation, options.admin, Workstation::Scope::kAll));
  admin::FoundPlanner planner(ToHex(RandomId()), workstation->named_cluster());
  const auto run = RunOptionsOf(invocation, options.admin.timeout, options.admin.dry_run);
  HF_ASSIGN_OR_RETURN(const admin::RunResult result, workstation->Run(planner, run));
  if (run.is_dry_run) {
    return PrintSteps(invocation, result.preview);
  }
  HF_ASSIGN_OR_RETURN(const admin::Facts facts,
                      AwaitHealth(*workstation, std::min(run.timeout, kHealthWait)));
  const admin::Health health = DescribeHealth(facts);
  PrintNotes(invocation, health.problems);
  Print(
      invocation.format,
      {{"founded", planner.has_founded()}, {"exists", true}, {"healthy", health.problems.empty()}});
  return static_cast<int>(kDone);
}

// Runs the planner, and prints the clusters.
Result<int> ChangeClusters(const Invocation& invocation, const ChangeOptions& options,
                           Workstation::Scope scope, admin::Planner& planner) {
  HF_ASSIGN_OR_RETURN(const auto workstation, OpenWorkstation(invocation, options.admin, scope));
  const auto run = RunOptionsOf(invocation, options.admin.timeout, options.admin.dry_run);
  HF_ASSIGN_OR_RETURN(admin::RunResult result, workstation->Run(planner, run));
  if (run.is_dry_run) {
    return PrintSteps(invocation, result.preview);
  }
  if (result.facts.has_regions()) {
    const Duration timeout = options.no_wait ? Duration::zero() : kHealthWait;
    HF_ASSIGN_OR_RETURN(result.facts, AwaitHealth(*workstation, timeout));
  }
  PrintClusters(invocation.format, result.facts);
  return static_cast<int>(kDone);
}

Result<int> AddMachines(const Invocation& invocation, const ChangeOptions& options) {
  admin::MachinesRequest request{.like = absl::AsciiStrToLower(options.like),
                                 .no_wait = options.no_wait};
  HF_ASSIGN_OR_RETURN(request.add, cluster::ParseHosts(absl::StrJoin(options.machines, ","), "HOST",
                                                       !options.no_resolve));
  admin::MachinesPlanner planner(std::move(request));
  return ChangeClusters(invocation, options, Workstation::Scope::kOne, planner);
}

Result<int> RemoveMachines(const Invocation& invocation, const ChangeOptions& options) {
  const std::vector<std::string> names =
      absl::StrSplit(absl::AsciiStrToLower(absl::StrJoin(options.machines, ",")),
                     absl::ByAnyChar(", "), absl::SkipEmpty());
  admin::MachinesPlanner planner({.remove = names});
  return ChangeClusters(invocation, options, Workstation::Scope::kOne, planner);
}

Result<int> ReplaceMachine(const Invocation& invocation, const ChangeOptions& options) {
  admin::MachinesRequest request{.replace = absl::AsciiStrToLower(options.name),
                                 .like = absl::AsciiStrToLower(options.like),
                                 .force = options.force,
                                 .no_wait = options.no_wait};
  if (request.replace.empty()) {
    return InvalidArgument("NAME", "a name that `holdfast cluster status` shows",
                           "the name is empty");
  }
  if (!options.with.empty()) {
    HF_ASSIGN_OR_RETURN(const cluster::Machines with,
                        cluster::ParseHosts(options.with, "--with", !options.no_resolve));
    if (with.size() != 1) {
      return InvalidArgument("--with", "one machine", "use `holdfast cluster add` for several");
    }
    request.with = with.front();
  }
  admin::MachinesPlanner planner(std::move(request));
  return ChangeClusters(invocation, options, Workstation::Scope::kProfile, planner);
}

Result<int> AddRegion(const Invocation& invocation, const ChangeOptions& options) {
  HF_ASSIGN_OR_RETURN(const cluster::RegionRequest region,
                      cluster::ParseRegion(options.name, !options.no_resolve));
  if (region.machines.empty()) {
    return InvalidArgument("REGION", "NAME=HOST,...", region.name + " has no machines");
  }
  admin::AddRegionPlanner planner(region.name, region.machines, ToHex(RandomId()));
  return ChangeClusters(invocation, options, Workstation::Scope::kAll, planner);
}

class CommandBuilder {
 public:
  CommandBuilder(CommandLine& line, const char* path, const char* purpose)
      : verb(AddAdminCommand(line, path, purpose, options->admin)) {}

  void AllowConfig() {
    verb.Path("--config", options->admin.config,
              "A machine's configuration file, instead of --profile");
  }
  void AddChangeFlags() {
    verb.Time("--timeout", options->admin.timeout, "How long to wait (10m)")
        .Flag("--dry-run", options->admin.dry_run, kDryRunHelp);
  }
  void AddJoinFlags() {
    AddChangeFlags();
    verb.Flag("--no-wait", options->no_wait, "Do not wait for the new machine to join")
        .Text("--like", options->like, "The machine whose settings to copy, if the machines differ")
        .Flag("--no-resolve", options->no_resolve, "Accept host names that do not resolve here");
  }
  void Finish(const char* example, const std::vector<ExitCode>& exits,
              Result<int> (*command)(const Invocation&, const ChangeOptions&)) {
    verb.Example(example).Exits(exits).Run(
        WithErrors([shared = options, command](const Invocation& invocation) {
          return command(invocation, *shared);
        }));
  }

  std::shared_ptr<ChangeOptions> options = std::make_shared<ChangeOptions>();
  Verb verb;
};

void AddRegionAddCommand(CommandLine& line) {
  CommandBuilder region(line, "region add",
                        "Add a region to those of `holdfast cluster init`. It writes the folders "
                        "for you to copy and start, founds the cluster, gives it a voter and all "
                        "identities, and waits until it has joined.");
  region.verb.Text("REGION", region.options->name, "The region, as NAME=HOST,...")
      .Required()
      .Flag("--no-resolve", region.options->no_resolve,
            "Accept host names that do not resolve here");
  region.AddChangeFlags();
  region.Finish("holdfast region add tokyo=t1.example,t2.example,t3.example", {kOutcomeUnknown},
                AddRegion);
}

}  // namespace

void AddClusterMaintenanceCommands(CommandLine& line) {
  CommandBuilder status(
      line, "cluster status",
      "Show each machine's node and etcd member, and what is wrong. It exits "
      "with 0 if every machine votes, serves and has a whole copy of the state. "
      "With regions, it shows all of them and the global cluster, and compares their identities.");
  status.AllowConfig();
  status.verb.Time("--wait", status.options->admin.timeout,
                   "Wait up to this long for the cluster to become healthy");
  status.Finish("holdfast cluster status --profile holdfast-cluster/admin", {kFailed}, ShowStatus);

  CommandBuilder found(
      line, "cluster found",
      "Wait for all machines, found a new cluster if they are empty, and wait until it is healthy. "
      "A new cluster knows no earlier lock, so the command refuses if a machine has backups, or if "
      "the folder or the global tier has seen the cluster run; use `holdfast recover` or `holdfast "
      "restore` then. It changes nothing if a cluster exists. With regions, it founds all of their "
      "clusters.");
  found.AllowConfig();
  found.AddChangeFlags();
  found.Finish("holdfast cluster found", {kOutcomeUnknown}, Found);

  CommandBuilder replace(line, "cluster replace",
                         "Replace a machine that is damaged or gone. Unless it is healthy, it gets "
                         "a new member and an empty node. The command writes a folder for you to "
                         "copy and start, and waits until the machine votes again.");
  replace.verb.Text("NAME", replace.options->name, "The machine to replace")
      .Required()
      .Text("--with", replace.options->with,
            "[NAME=]HOST[:PORT] of a new machine with another address")
      .Flag("--force", replace.options->force,
            "Discard the machine's data even if it seems healthy");
  replace.AllowConfig();
  replace.AddJoinFlags();
  replace.Finish("holdfast cluster replace b.example", {kOutcomeUnknown}, ReplaceMachine);

  CommandBuilder add(line, "cluster add",
                     "Add machines to the cluster. It writes their folders for you to copy and "
                     "start, and waits until they vote.");
  add.verb.Texts("HOST", add.options->machines, "The new machines, each as [NAME=]HOST[:PORT]")
      .Required();
  add.AddJoinFlags();
  add.Finish("holdfast cluster add d.example,e.example", {kOutcomeUnknown}, AddMachines);

  CommandBuilder remove(line, "cluster remove",
                        "Remove machines from the cluster, unless the others would lack a quorum. "
                        "You can stop them afterwards.");
  remove.verb.Texts("NAME", remove.options->machines, "The machines to remove").Required();
  remove.AllowConfig();
  remove.AddChangeFlags();
  remove.Finish("holdfast cluster remove d.example,e.example", {kOutcomeUnknown}, RemoveMachines);

  AddRegionAddCommand(line);
}

}  // namespace holdfast::cli
