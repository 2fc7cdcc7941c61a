// The commands of `holdfast cluster` that inspect and change a running cluster, or all clusters of
// an administrator's folder with regions.
#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <absl/strings/ascii.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/cluster_changes.h"
#include "programs/holdfast/cluster_folders.h"
#include "programs/holdfast/cluster_status.h"
#include "programs/holdfast/region_changes.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

using cluster::Machine;
using cluster::Observation;

// It gets one cluster, unless the command is for all regions and the profile names them.
using Command =
    std::function<Result<int>(const Invocation&, const ChangeOptions&, ClusterAccesses&)>;

Result<int> ShowStatus(const Invocation& invocation, const ChangeOptions& options,
                       ClusterAccesses& accesses) {
  ClusterAccess& access = *accesses.front();
  std::optional<Deployment> regions;
  if (accesses.size() > 1) {
    HF_ASSIGN_OR_RETURN(regions, Deployment::Open(access.folder().ForRegion({})));
  }
  ClusterStatus status;
  // What is still wrong afterwards is part of the output.
  static_cast<void>(WaitUntil(invocation, options.access.timeout.value_or(Duration::zero()), [&] {
    status = regions.has_value() ? regions->Inspect()
                                 : DescribeCluster(access.Survey(), access.machines());
    return status.FirstProblem();
  }));
  status.Print(invocation.format);
  return static_cast<int>(status.problems.empty() ? kDone : kFailed);
}

// A cluster that existed before may have lost a machine, which is no failure of the command.
Result<Founding> FoundOne(const Invocation& invocation, ClusterAccess& access, Duration timeout) {
  HF_ASSIGN_OR_RETURN(const bool has_founded, FoundCluster(invocation, access, timeout));
  if (access.has_folder() && !cluster::Exists(access.folder().founded_path())) {
    PrintNotes(invocation, {"cannot write " + access.folder().founded_path().string() +
                            ", so this folder could found the cluster again"});
  }
  const Duration short_timeout = std::min<Duration>(timeout, Seconds(30));
  const Status settled = access.WaitFor(
      invocation, has_founded ? timeout : short_timeout,
      [&](const Observation& seen) { return WhyNotSettled(seen, access.machines()); });
  if (!settled.ok() && has_founded) {
    return UnknownOutcomeError(settled.error().message +
                               "; the cluster is founded, and you can repeat the command");
  }
  // A region still has to reach its tier.
  const auto awaits_tier = [](const Observation& seen) {
    const bool awaits = std::ranges::any_of(seen.contacts, [](const cluster::Contact& contact) {
      return contact.report.has_value() && contact.report->awaits_tier;
    });
    return awaits ? "the region has not joined the global tier" : "";
  };
  return Founding{has_founded,
                  settled.ok() && access.WaitFor(invocation, short_timeout, awaits_tier).ok()};
}

Result<int> Found(const Invocation& invocation, const ChangeOptions& options,
                  ClusterAccesses& accesses) {
  ClusterAccess& access = *accesses.front();
  HF_ASSIGN_OR_RETURN(const Founding done,
                      accesses.size() > 1 ? FoundRegions(invocation, access.folder().ForRegion({}),
                                                         options.timeout())
                                          : FoundOne(invocation, access, options.timeout()));
  Print(invocation.format,
        {{"founded", done.has_founded}, {"exists", true}, {"healthy", done.is_healthy}});
  return static_cast<int>(kDone);
}

template <auto kBegin>
Result<int> Resize(const Invocation& invocation, const ChangeOptions& options,
                   ClusterAccesses& accesses) {
  ClusterAccess& access = *accesses.front();
  HF_ASSIGN_OR_RETURN(const Change change, kBegin(invocation, options, access));
  AnnounceChange(invocation, access, change);
  HF_RETURN_IF_ERROR(AwaitChange(invocation, options, access, change));
  DescribeCluster(access.last_survey(), change.wanted).Print(invocation.format);
  return static_cast<int>(kDone);
}

// Returns the folders of the clusters in which the machine, or the one that replaces it, has a
// role. A region comes before the global cluster, which takes the zone of a new voter from it.
std::vector<cluster::Path> ListRoles(const ChangeOptions& options,
                                     const ClusterAccesses& accesses) {
  const auto with = cluster::ParseMachines(options.with, "--with");
  std::vector<cluster::Path> folders;
  for (const auto& access : accesses) {
    if (FindMachine(access->machines(), absl::AsciiStrToLower(options.name)) != nullptr ||
        (with.ok() && FindMachine(access->machines(), with->front().name) != nullptr)) {
      folders.insert(folders.begin(), access->folder().path());
    }
  }
  return folders;
}

// The folder has all roles of the machine before the command asks for it to be copied.
Result<int> Replace(const Invocation& invocation, const ChangeOptions& options,
                    ClusterAccesses& accesses) {
  const bool has_regions = accesses.size() > 1;
  const std::vector<cluster::Path> roles =
      has_regions ? ListRoles(options, accesses) : std::vector<cluster::Path>(1);
  if (roles.empty()) {
    return InvalidArgument("NAME", "a name that `holdfast cluster status` shows",
                           "no cluster has a machine named " + options.name);
  }
  accesses.resize(roles.size());
  std::vector<Change> changes(roles.size());
  for (std::size_t i = 0; i < roles.size(); ++i) {
    if (has_regions) {
      HF_ASSIGN_OR_RETURN(accesses[i], ClusterAccess::Open({roles[i], {}, {}}));
    }
    HF_ASSIGN_OR_RETURN(changes[i], ReplaceMachine(invocation, options, *accesses[i]));
  }
  AnnounceChange(invocation, *accesses.back(), changes.back());
  PrintNotes(invocation, roles.size() > 1 ? changes.front().notes : cluster::Notes());
  for (std::size_t i = 0; i < roles.size(); ++i) {
    HF_RETURN_IF_ERROR(RemoveMemberToRepair(invocation, *accesses[i], changes[i].fresh.front(),
                                            options.force && options.with.empty()));
    HF_RETURN_IF_ERROR(AwaitChange(invocation, options, *accesses[i], changes[i]));
  }
  if (has_regions) {
    return PrintRegions(invocation, accesses.front()->folder().ForRegion({}));
  }
  DescribeCluster(accesses[0]->last_survey(), changes[0].wanted).Print(invocation.format);
  return static_cast<int>(kDone);
}

Result<int> Renew(const Invocation& invocation, const ChangeOptions& /*options*/,
                  ClusterAccesses& accesses) {
  std::vector<Object> rows;
  bool all_renewed = true;
  for (const auto& access : accesses) {
    const cluster::AdminFolder& folder = access->folder();
    access->Survey();
    HF_RETURN_IF_ERROR(
        folder.authorities().WriteOwnCertificate(access->manifest(), folder.control_path()));
    for (const Machine& machine : access->machines()) {
      const auto renewed = RenewMachine(*access, machine);
      all_renewed = all_renewed && renewed.ok();
      rows.push_back({{"name", machine.name},
                      {"renewed", renewed.ok()},
                      {"note", !renewed.ok()          ? renewed.error().message
                               : renewed->api.empty() ? "tls.cert is from another CA, and stays"
                                                      : ""}});
      if (accesses.size() > 1) {
        rows.back().insert(rows.back().begin(), {"cluster", folder.region()});
      }
    }
  }
  Print(invocation.format, {{"days", accesses[0]->manifest().days}, {"machines", std::move(rows)}});
  return static_cast<int>(all_renewed ? kDone : kNotAcquired);
}

Result<int> RunCommand(const Invocation& invocation, const ChangeOptions& options,
                       const Command& command, bool is_for_all_regions) {
  ClusterAccesses accesses;
  if (is_for_all_regions && NamesAllRegions(options.access)) {
    HF_ASSIGN_OR_RETURN(accesses, ClusterAccess::OpenAll(options.access));
  } else {
    HF_ASSIGN_OR_RETURN(accesses.emplace_back(), ClusterAccess::Open(options.access));
  }
  return command(invocation, options, accesses);
}

class CommandBuilder {
 public:
  CommandBuilder(CommandLine& line, const char* path, const char* purpose)
      : verb(line.Local(path, "", purpose)) {
    verb.Path("--profile", options->access.profile,
              "The administrator's folder (the variable HOLDFAST_PROFILE)");
  }

  void AllowConfig() {
    verb.Path("--config", options->access.config,
              "A machine's configuration file, instead of --profile");
  }
  void AddTimeout() { verb.Time("--timeout", options->access.timeout, "How long to wait (10m)"); }
  void AddJoinFlags() {
    AddTimeout();
    verb.Flag("--no-wait", options->no_wait, "Do not wait for the new machine to join")
        .Text("--like", options->like, "The machine whose settings to copy, if the machines differ")
        .Flag("--no-resolve", options->no_resolve, "Accept host names that do not resolve here");
  }
  void Finish(const char* example, const std::vector<ExitCode>& exits, Command command,
              bool is_for_all_regions = true) {
    verb.Example(example).Exits(exits).Run([shared = options, command = std::move(command),
                                            is_for_all_regions](const Invocation& invocation) {
      const Result<int> code = RunCommand(invocation, *shared, command, is_for_all_regions);
      if (!code.ok()) {
        PrintError(invocation.format, code.error());
      }
      return code.ok() ? *code : static_cast<int>(ExitCodeOf(code.error()));
    });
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
  region.AddTimeout();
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
  status.verb.Time("--wait", status.options->access.timeout,
                   "Wait up to this long for the cluster to become healthy");
  status.Finish("holdfast cluster status --profile holdfast-cluster/admin", {kFailed}, ShowStatus);

  CommandBuilder found(
      line, "cluster found",
      "Wait for all machines, found a new cluster if they are empty, and wait until it is healthy. "
      "A new cluster knows no earlier lock, so the command refuses if a machine has backups, or if "
      "the administrator's folder has seen the cluster run; use `holdfast recover` or `holdfast "
      "restore` then. It changes nothing if a cluster exists. With regions, it founds all of their "
      "clusters.");
  found.AllowConfig();
  found.AddTimeout();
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
  replace.Finish("holdfast cluster replace b.example", {kOutcomeUnknown}, Replace);

  CommandBuilder add(line, "cluster add",
                     "Add machines to the cluster. It writes their folders for you to copy and "
                     "start, and waits until they vote.");
  add.verb.Texts("HOST", add.options->machines, "The new machines, each as [NAME=]HOST[:PORT]")
      .Required();
  add.AddJoinFlags();
  add.Finish("holdfast cluster add d.example,e.example", {kOutcomeUnknown}, Resize<AddMachines>,
             /*is_for_all_regions=*/false);

  CommandBuilder remove(line, "cluster remove",
                        "Remove machines from the cluster, unless the others would lack a quorum. "
                        "You can stop them afterwards.");
  remove.verb.Texts("NAME", remove.options->machines, "The machines to remove").Required();
  remove.AllowConfig();
  remove.AddTimeout();
  remove.Finish("holdfast cluster remove d.example,e.example", {kOutcomeUnknown},
                Resize<RemoveMachines>,
                /*is_for_all_regions=*/false);

  AddRegionAddCommand(line);

  CommandBuilder renew(line, "cluster renew",
                       "Issue new certificates for the keys of all machines, and install them "
                       "without a restart. It also updates their folders here. Repeat it for a "
                       "machine that was unreachable.");
  renew.Finish("holdfast cluster renew", {kNotAcquired}, Renew);
}

}  // namespace holdfast::cli
