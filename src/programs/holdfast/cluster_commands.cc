// The commands of `holdfast cluster` that inspect and change a running cluster. They only state
// what is wanted and wait, while the supervisors do the work. So each can be interrupted and
// repeated.
#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"
#include "programs/holdfast/cluster_access.h"
#include "programs/holdfast/cluster_folders.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/maintenance.h"

namespace holdfast::cli {
namespace {

using cluster::Machine;
using cluster::Machines;
using cluster::Observation;
using cluster::Report;

constexpr Duration kChangeTimeout = Seconds(600);

struct ChangeOptions {
  AccessOptions access;
  std::vector<std::string> machines;
  std::string name;
  std::string with;
  std::string like;
  bool force = false;
  bool no_wait = false;
  bool no_resolve = false;
};

using Change = std::function<Result<int>(const Invocation&, const ChangeOptions&, ClusterAccess&)>;

const char* StateOf(const Report& report) {
  switch (report.membership.phase) {
    case cluster::Phase::kFounding:
      return "founding";
    case cluster::Phase::kJoining:
      return "learner";
    case cluster::Phase::kVoter:
      return report.member.has_value() && report.member->leads ? "leader" : "voter";
    case cluster::Phase::kEmpty:
    case cluster::Phase::kNoMember:
      break;
  }
  return "waiting";
}

const char* CopyOf(const Observation& seen, const Machine& machine, const Report& report) {
  const cluster::Member* member = seen.view.has_value() ? seen.view->MemberOf(machine) : nullptr;
  if (!report.damage.empty() || (member != nullptr && seen.IsDamaged(*member))) {
    return "damaged";
  }
  if (IsBehindLog(seen, machine)) {
    return "behind";
  }
  return member != nullptr && seen.HasCopy(*member) ? "whole" : "unknown";
}

Object RowOf(const Observation& seen, const Machine& machine) {
  const Report* report = seen.ReportOf(machine.name);
  const cluster::MemberStatus member = report == nullptr
                                           ? cluster::MemberStatus()
                                           : report->member.value_or(cluster::MemberStatus());
  const Report known = report == nullptr ? Report() : *report;
  return {{"name", machine.name},
          {"address", machine.Address(cluster::Port::kClients), true},
          {"node", report == nullptr     ? "unreachable"
                   : known.node_is_ready ? "ready"
                   : known.node_runs     ? "unready"
                                         : "stopped"},
          {"member", report == nullptr ? "unreachable" : StateOf(known)},
          {"member_id", fmt::format("{:x}", known.membership.member_id), true},
          {"version", known.version},
          {"etcd", member.version},
          {"etcd_file_bytes", member.file_bytes, true},
          {"etcd_used_bytes", member.used_bytes, true},
          {"certificates_expire",
           report == nullptr ? "" : FormatRfc3339Seconds(known.certificates_expire)},
          {"copy", CopyOf(seen, machine, known)}};
}

// Returns whether the cluster is healthy.
bool PrintStatus(const Invocation& invocation, const Observation& seen, const Machines& machines) {
  std::vector<Object> rows;
  std::vector<Object> problems;
  std::vector<Object> warnings;
  for (const Machine& machine : machines) {
    rows.push_back(RowOf(seen, machine));
    if (const Report* report = seen.ReportOf(machine.name); report != nullptr) {
      for (const std::string& warning : report->warnings) {
        warnings.push_back({{"warning", "on " + machine.name + ", " + warning}});
      }
    }
    if (std::string why = WhyNotHealthy(seen, machine); !why.empty()) {
      problems.push_back({{"problem", std::move(why)}});
    } else if (IsBehindLog(seen, machine)) {
      warnings.push_back(
          {{"warning", machine.name + " has no whole copy of the state until it is upgraded"}});
    }
  }
  const std::string unsettled = WhyNotSettled(seen, machines);
  if (problems.empty() && !unsettled.empty()) {
    problems.push_back({{"problem", unsettled}});
  }
  for (const cluster::Contact& contact : seen.contacts) {
    if (std::string clock = DescribeContact(contact);
        contact.report.has_value() && !clock.empty()) {
      problems.push_back({{"problem", std::move(clock)}});
    }
  }
  const bool is_healthy = problems.empty();
  Print(invocation.format, {{"healthy", is_healthy},
                            {"quorum", seen.view.has_value()},
                            {"machines", std::move(rows)},
                            {"problems", std::move(problems)},
                            {"warnings", std::move(warnings)}});
  return is_healthy;
}

Result<int> ShowStatus(const Invocation& invocation, const ChangeOptions& options,
                       ClusterAccess& access) {
  const Duration wait = options.access.timeout.value_or(Duration::zero());
  // What is still wrong afterwards is part of the output.
  static_cast<void>(access.WaitFor(invocation, wait, [&](const Observation& seen) {
    return WhyNotSettled(seen, access.machines());
  }));
  return static_cast<int>(
      PrintStatus(invocation, access.last_survey(), access.machines()) ? kDone : kFailed);
}

// A cluster that existed before may have lost a machine, which is no failure of the command.
Result<int> AwaitFounding(const Invocation& invocation, ClusterAccess& access, Duration timeout,
                          bool has_founded) {
  if (access.has_folder() && !cluster::Exists(access.folder().founded_path())) {
    PrintNotes(invocation, {"cannot write " + access.folder().founded_path().string() +
                            ", so this folder could found the cluster again"});
  }
  const Status settled = access.WaitFor(
      invocation, has_founded ? timeout : std::min<Duration>(timeout, Seconds(30)),
      [&](const Observation& seen) { return WhyNotSettled(seen, access.machines()); });
  if (!settled.ok() && has_founded) {
    return UnknownOutcomeError(settled.error().message +
                               "; the cluster is founded, and you can repeat the command");
  }
  Print(invocation.format, {{"founded", has_founded}, {"exists", true}, {"healthy", settled.ok()}});
  return static_cast<int>(kDone);
}

Result<int> Found(const Invocation& invocation, const ChangeOptions& options,
                  ClusterAccess& access) {
  const Machine first = access.machines().front();
  bool has_granted = false;
  const auto offer_permit = [&](const Observation& seen) -> std::string {
    if (seen.NewestCluster() != nullptr) {
      return {};
    }
    const auto blocks = [](const cluster::Contact& each) {
      return !each.report.has_value() || !each.report->is_empty;
    };
    const auto blocker = std::find_if(seen.contacts.begin(), seen.contacts.end(), blocks);
    if (blocker != seen.contacts.end()) {
      return blocker->report.has_value() ? blocker->machine.name + " is not empty"
                                         : WhyNotHealthy(seen, blocker->machine);
    }
    if (access.has_folder() && cluster::Exists(access.folder().founded_path())) {
      return {};
    }
    const Status granted = access.client().GrantPermit(first);
    has_granted = has_granted || granted.ok();
    return granted.ok() ? WhyNotHealthy(seen, first) : granted.error().message;
  };
  const Duration timeout = options.access.timeout.value_or(kChangeTimeout);
  HF_RETURN_IF_ERROR(access.WaitFor(invocation, timeout, offer_permit));
  if (access.last_survey().NewestCluster() == nullptr) {
    return AlreadyExistsError(
        "this cluster has run before, and a new one would issue its fencing tokens again; use "
        "`holdfast restore` or `holdfast recover`, or if nothing remembers its tokens, delete " +
        access.folder().founded_path().string());
  }
  return AwaitFounding(invocation, access, timeout, has_granted);
}

// A change needs a quorum. It waits a moment for one, because an election may be under way, and
// because the machines report its end one by one.
Result<Observation> SurveyQuorum(const Invocation& invocation, ClusterAccess& access) {
  const Status found = access.WaitFor(invocation, Seconds(8), [&](const Observation& seen) {
    return seen.view.has_value() && !seen.view->machines.empty() && AreMostVotersHealthy(seen)
               ? ""
               : WhyNotSettled(seen, access.machines());
  });
  if (!found.ok()) {
    return UnavailableError("the cluster has no quorum, so its machines cannot be changed: " +
                            WhyNotSettled(access.last_survey(), access.machines()));
  }
  return access.last_survey();
}

// Sends a request through each machine with a quorum, until one succeeds.
Status SendToAny(const Observation& seen, const std::function<Status(const Machine&)>& send) {
  Status sent = UnavailableError("the cluster has no quorum");
  for (const cluster::Contact& contact : seen.contacts) {
    if (!sent.ok() && contact.report.has_value() && contact.report->has_quorum) {
      sent = send(contact.machine);
    }
  }
  return sent;
}

// Writes the folders of `fresh`, and makes `wanted` the cluster's list.
Status ChangeMachines(const Invocation& invocation, const ChangeOptions& options,
                      ClusterAccess& access, const Observation& seen, const Machines& wanted,
                      const Machines& fresh) {
  cluster::Manifest manifest = access.manifest();
  manifest.machines = wanted;
  HF_RETURN_IF_ERROR(cluster::ParseMachines(FormatMachines(wanted), "the new list"));
  HF_RETURN_IF_ERROR(CheckManifest(manifest));
  if (!options.no_resolve) {
    HF_RETURN_IF_ERROR(CheckHosts(fresh, "HOST"));
  }
  HF_RETURN_IF_ERROR(CheckResize(seen, wanted));
  cluster::Notes inherited;
  if (!fresh.empty() && access.has_folder()) {
    HF_ASSIGN_OR_RETURN(
        inherited, WriteNewFolders(access, wanted, fresh, absl::AsciiStrToLower(options.like)));
  } else if (!options.with.empty()) {
    return InvalidArgument("--with", "only with --profile",
                           "a new machine needs certificates from the administrator's folder");
  }
  if (seen.view.has_value() && seen.view->machines != wanted) {
    HF_RETURN_IF_ERROR(SendToAny(seen, [&](const Machine& through) {
      return access.client().StoreMachines(through, wanted, seen.view->machines_revision);
    }));
  }
  if (!access.has_folder()) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(const cluster::Notes notes, access.folder().UpdateMachines(wanted));
  for (const Machine& machine : fresh) {
    const std::string folder = access.folder().FolderOf(machine);
    PrintNotice(
        invocation.format,
        fmt::format("copy {} to {}, and start it there unless it runs", folder, machine.host),
        {{"folder", folder}, {"host", machine.host}});
  }
  // Scripts read the folder from the first notice.
  PrintNotes(invocation, inherited);
  PrintNotes(invocation, notes);
  return {};
}

// Machines that are down and have no part in the change do not keep it from finishing.
Result<int> AwaitChange(const Invocation& invocation, const ChangeOptions& options,
                        ClusterAccess& access, const Machines& wanted, const Machines& fresh) {
  const auto is_done = [&](const Observation& seen) -> std::string {
    if (!seen.view.has_value() || seen.view->machines != wanted) {
      return "the cluster has not confirmed the new list";
    }
    for (const Machine& machine : options.no_wait ? Machines() : wanted) {
      const Report* report = seen.ReportOf(machine.name);
      if (report == nullptr && FindMachine(fresh, machine.name) == nullptr) {
        continue;
      }
      if (std::string why = WhyNotHealthy(seen, machine); !why.empty()) {
        return why;
      }
      if (report->membership.machines != wanted ||
          (seen.IsComplete() && report->node_is_outdated)) {
        return fmt::format("the node of {} has yet to restart with the new list", machine.name);
      }
    }
    const bool has_left = std::all_of(
        seen.view->members.begin(), seen.view->members.end(),
        [&](const cluster::Member& member) { return seen.view->MachineOf(member) != nullptr; });
    return has_left || options.no_wait ? "" : "a member has yet to be removed";
  };
  const Status done =
      access.WaitFor(invocation, options.access.timeout.value_or(kChangeTimeout), is_done);
  if (!done.ok()) {
    return UnknownOutcomeError(done.error().message +
                               "; the change goes on, and you can repeat the command");
  }
  PrintStatus(invocation, access.last_survey(), wanted);
  return static_cast<int>(kDone);
}

Result<int> Add(const Invocation& invocation, const ChangeOptions& options, ClusterAccess& access) {
  HF_ASSIGN_OR_RETURN(
      const Machines fresh,
      cluster::ParseMachines(fmt::format("{}", fmt::join(options.machines, ",")), "HOST"));
  HF_ASSIGN_OR_RETURN(const Observation seen, SurveyQuorum(invocation, access));
  Machines wanted = access.machines();
  for (const Machine& machine : fresh) {
    if (std::find(wanted.begin(), wanted.end(), machine) == wanted.end()) {
      wanted.push_back(machine);
    }
  }
  HF_RETURN_IF_ERROR(ChangeMachines(invocation, options, access, seen, wanted, fresh));
  return AwaitChange(invocation, options, access, wanted, fresh);
}

// A machine that is no longer listed is known by its folder, so that a command can be repeated.
Status CheckKnown(ClusterAccess& access, const std::string& name) {
  if (FindMachine(access.machines(), name) != nullptr ||
      (access.has_folder() && cluster::IsNodeName(name) &&
       cluster::Exists(access.folder().FolderOf(Machine{name, {}}) / "holdfast.toml"))) {
    return {};
  }
  return InvalidArgument("NAME", "a name that `holdfast cluster status` shows",
                         "the cluster has no machine named " + name);
}

Result<int> Remove(const Invocation& invocation, const ChangeOptions& options,
                   ClusterAccess& access) {
  const Result<Observation> seen = SurveyQuorum(invocation, access);
  if (!seen.ok()) {
    return seen.error();
  }
  Machines wanted = access.machines();
  const std::vector<std::string> names =
      absl::StrSplit(absl::AsciiStrToLower(fmt::format("{}", fmt::join(options.machines, ","))),
                     absl::ByAnyChar(", "), absl::SkipEmpty());
  for (const std::string& name : names) {
    if (const Status known = CheckKnown(access, name); !known.ok()) {
      return known.error();
    }
    std::erase_if(wanted, [&](const Machine& machine) { return machine.name == name; });
  }
  const Status changed = ChangeMachines(invocation, options, access, *seen, wanted, {});
  return changed.ok() ? AwaitChange(invocation, options, access, wanted, {}) : changed.error();
}

// A machine discards its data once its member is removed. One that has only just joined or
// restarted gets a moment to show that it is healthy, and so do the others before the command
// refuses.
Status RemoveMemberToRepair(const Invocation& invocation, ClusterAccess& access,
                            const Machine& machine, bool force) {
  constexpr Duration kGrace = Seconds(3);
  const BootTime began = BootNow();
  BootTime allowed_at = began;
  std::uint64_t old_id = 0;
  Status allowed;
  const auto remove = [&](const Observation& seen) -> std::string {
    allowed = {};
    if (!seen.view.has_value()) {
      return "the cluster has no quorum";
    }
    const cluster::Member* member = seen.view->MemberOf(machine);
    if (member == nullptr || (old_id != 0 && old_id != member->id)) {
      return {};
    }
    const Report* report = seen.ReportOf(machine.name);
    const bool is_joining = member->is_learner && (report == nullptr || report->damage.empty());
    // A node can take long to load a large state.
    const bool may_be_starting = seen.IsHealthy(*member) && report != nullptr &&
                                 report->damage.empty() && !seen.IsDamaged(*member) &&
                                 !IsBehindLog(seen, machine);
    if (!force && (is_joining || may_be_starting || WhyNotHealthy(seen, machine).empty())) {
      return {};
    }
    old_id = member->id;
    allowed = CheckRemoval(seen, *member);
    if (!allowed.ok()) {
      return BootNow() - allowed_at < 3 * kGrace ? allowed.error().message : "";
    }
    allowed_at = BootNow();
    if (BootNow() - began < kGrace || seen.WouldRemovalStall()) {
      return "etcd has yet to close its connections to the lost member";
    }
    const Status removed = SendToAny(seen, [&](const Machine& through) {
      return access.client().RemoveMember(through, old_id);
    });
    return removed.ok() ? "the cluster has not confirmed the removal" : removed.error().message;
  };
  HF_RETURN_IF_ERROR(access.WaitFor(invocation, Seconds(120), remove));
  return allowed;
}

Result<int> Replace(const Invocation& invocation, const ChangeOptions& options,
                    ClusterAccess& access) {
  const std::string name = absl::AsciiStrToLower(options.name);
  HF_ASSIGN_OR_RETURN(const Observation seen, SurveyQuorum(invocation, access));
  HF_RETURN_IF_ERROR(CheckKnown(access, name));
  Machines wanted = access.machines();
  const auto old = std::find_if(wanted.begin(), wanted.end(),
                                [&](const Machine& machine) { return machine.name == name; });
  HF_ASSIGN_OR_RETURN(const Machines fresh, !options.with.empty()
                                                ? cluster::ParseMachines(options.with, "--with")
                                            : old != wanted.end() ? Machines{*old}
                                                                  : Machines());
  const bool is_listed =
      fresh.size() == 1 && std::count(wanted.begin(), wanted.end(), fresh[0]) > 0;
  if (fresh.size() != 1 || (old == wanted.end() && !is_listed)) {
    return InvalidArgument("NAME", "a listed machine, and one machine for --with",
                           "cannot replace " + name + "; use `holdfast cluster add` instead");
  }
  const Machine& machine = fresh.front();
  if (old != wanted.end() && !is_listed && old->name == machine.name) {
    return InvalidArgument("--with", "a new name", "a machine at another address needs a new name");
  }
  if (old != wanted.end()) {
    *old = machine;
  }
  HF_RETURN_IF_ERROR(ChangeMachines(invocation, options, access, seen, wanted, fresh));
  HF_RETURN_IF_ERROR(
      RemoveMemberToRepair(invocation, access, machine, options.force && options.with.empty()));
  return AwaitChange(invocation, options, access, wanted, fresh);
}

// Returns the certificates that the machine now uses.
Result<cluster::MachineCertificates> RenewMachine(ClusterAccess& access, const Machine& machine) {
  HF_ASSIGN_OR_RETURN(const auto current, access.client().GetCertificates(machine));
  HF_ASSIGN_OR_RETURN(auto renewed,
                      access.folder().authorities().Renew(access.manifest(), machine, current));
  HF_RETURN_IF_ERROR(access.client().InstallCertificates(machine, renewed));
  if (!renewed.issuer.empty()) {
    HF_ASSIGN_OR_RETURN(renewed, access.client().GetCertificates(machine));
  }
  HF_RETURN_IF_ERROR(
      access.folder().authorities().StoreRenewal(access.manifest(), machine, renewed));
  return renewed;
}

Result<int> Renew(const Invocation& invocation, const ChangeOptions& /*options*/,
                  ClusterAccess& access) {
  access.Survey();
  HF_RETURN_IF_ERROR(
      access.folder().authorities().WriteOwnCertificate(access.manifest(), access.folder().path()));
  std::vector<Object> rows;
  bool all_renewed = true;
  for (const Machine& machine : access.machines()) {
    const auto renewed = RenewMachine(access, machine);
    all_renewed = all_renewed && renewed.ok();
    rows.push_back({{"name", machine.name},
                    {"renewed", renewed.ok()},
                    {"note", !renewed.ok()          ? renewed.error().message
                             : renewed->api.empty() ? "tls.cert is from another CA, and stays"
                                                    : ""}});
  }
  Print(invocation.format, {{"days", access.manifest().days}, {"machines", std::move(rows)}});
  return static_cast<int>(all_renewed ? kDone : kNotAcquired);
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
  void Finish(const char* example, const std::vector<ExitCode>& exits, Change change) {
    verb.Example(example).Exits(exits).Run([shared = options, change = std::move(change)](
                                               const Invocation& invocation) {
      const auto access = ClusterAccess::Open(shared->access);
      const Result<int> code = access.ok() ? change(invocation, *shared, **access) : access.error();
      if (!code.ok()) {
        PrintError(invocation.format, code.error());
      }
      return code.ok() ? *code : static_cast<int>(ExitCodeOf(code.error()));
    });
  }

  std::shared_ptr<ChangeOptions> options = std::make_shared<ChangeOptions>();
  Verb verb;
};

}  // namespace

void AddClusterMaintenanceCommands(CommandLine& line) {
  CommandBuilder status(line, "cluster status",
                        "Show each machine's node and etcd member, and what is wrong. It exits "
                        "with 0 if every machine votes, serves and has a whole copy of the state.");
  status.AllowConfig();
  status.verb.Time("--wait", status.options->access.timeout,
                   "Wait up to this long for the cluster to become healthy");
  status.Finish("holdfast cluster status --profile holdfast-cluster/admin", {kFailed}, ShowStatus);

  CommandBuilder found(
      line, "cluster found",
      "Wait for all machines, found a new cluster if they are empty, and wait until it is healthy. "
      "Its fencing tokens start at 1, so the command refuses if the administrator's folder has "
      "seen the cluster run; use `holdfast recover` or `holdfast restore` then. It changes nothing "
      "if a cluster exists.");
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
  add.Finish("holdfast cluster add d.example,e.example", {kOutcomeUnknown}, Add);

  CommandBuilder remove(line, "cluster remove",
                        "Remove machines from the cluster, unless the others would lack a quorum. "
                        "You can stop them afterwards.");
  remove.verb.Texts("NAME", remove.options->machines, "The machines to remove").Required();
  remove.AllowConfig();
  remove.AddTimeout();
  remove.Finish("holdfast cluster remove d.example,e.example", {kOutcomeUnknown}, Remove);

  CommandBuilder renew(line, "cluster renew",
                       "Issue new certificates for the keys of all machines, and install them "
                       "without a restart. It also updates their folders here. Repeat it for a "
                       "machine that was unreachable.");
  renew.Finish("holdfast cluster renew", {kNotAcquired}, Renew);
}

}  // namespace holdfast::cli
