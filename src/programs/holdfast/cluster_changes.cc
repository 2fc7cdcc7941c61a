#include "programs/holdfast/cluster_changes.h"

#include <algorithm>
#include <functional>
#include <optional>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/cluster_folders.h"
#include "programs/holdfast/cluster_init.h"
#include "service/cluster/maintenance.h"

namespace holdfast::cli {
namespace {

using cluster::Machine;
using cluster::Machines;
using cluster::Observation;
using cluster::Report;

// After the loss of the leader's machine, no node is ready until another one has taken over, and a
// node that is not ready does not count as a whole copy. A command therefore refuses a change only
// if the reason lasts this long.
constexpr Duration kRefusalDelay = Seconds(20);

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

Status GrantPermit(ClusterAccess& access, const Machine& first) {
  if (access.has_folder() && !access.folder().region().empty()) {
    HF_RETURN_IF_ERROR(
        cluster::StoreFile(access.folder().path() / kNeedsIdentitiesFile, std::string()));
  }
  return access.client().GrantPermit(first);
}

// Returns why the cluster cannot safely get this list, unless that ends within the delay.
Status AwaitSafeResize(const Invocation& invocation, ClusterAccess& access, const Machines& wanted,
                       Duration timeout) {
  Status allowed = CheckResize(access.last_survey(), wanted);
  const auto check = [&](const Observation& seen) -> std::string {
    allowed = CheckResize(seen, wanted);
    return allowed.ok() ? "" : allowed.error().message;
  };
  if (!allowed.ok()) {
    // A timeout would hide the refusal's own exit code.
    static_cast<void>(access.WaitFor(invocation, std::min(timeout, kRefusalDelay), check));
  }
  return allowed;
}

const Machine* FindMachineWithBackups(const Observation& seen) {
  const auto found = std::ranges::find_if(seen.contacts, [](const cluster::Contact& each) {
    return each.report.has_value() && each.report->has_backups;
  });
  return found == seen.contacts.end() ? nullptr : &found->machine;
}

}  // namespace

Result<bool> FoundCluster(const Invocation& invocation, ClusterAccess& access, Duration timeout) {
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
    if (FindMachineWithBackups(seen) != nullptr ||
        (access.has_folder() && cluster::Exists(access.folder().founded_path()))) {
      return {};
    }
    const Status granted = GrantPermit(access, first);
    has_granted = has_granted || granted.ok();
    return granted.ok() ? WhyNotHealthy(seen, first) : granted.error().message;
  };
  HF_RETURN_IF_ERROR(access.WaitFor(invocation, timeout, offer_permit));
  if (access.last_survey().NewestCluster() == nullptr) {
    if (const Machine* machine = FindMachineWithBackups(access.last_survey())) {
      return AlreadyExistsError(
          machine->name +
          " has backups of an earlier cluster, whose locks may still be held; "
          "run `holdfast restore` there, or move the backups away");
    }
    return AlreadyExistsError(
        "this cluster has run before, and a new one would grant locks that may still be held; use "
        "`holdfast restore` or `holdfast recover`, or if all its clients have stopped, delete " +
        access.folder().founded_path().string());
  }
  return has_granted;
}

Result<Machines> ParseMachinesOf(const ClusterAccess& access, const std::string& text,
                                 const std::string& field) {
  HF_ASSIGN_OR_RETURN(const Machines machines, cluster::ParseMachines(text, field));
  return access.manifest().is_global() ? VotersOn(machines) : machines;
}

// A change needs a quorum. It waits a moment for one, because an election may be under way, and
// because the machines report its end one by one.
Status AwaitQuorum(const Invocation& invocation, ClusterAccess& access) {
  const Status found = access.WaitFor(invocation, Seconds(8), [&](const Observation& seen) {
    return seen.view.has_value() && !seen.view->machines.empty() && AreMostVotersHealthy(seen)
               ? ""
               : WhyNotSettled(seen, access.machines());
  });
  if (!found.ok()) {
    return UnavailableError("the cluster has no quorum, so its machines cannot be changed: " +
                            WhyNotSettled(access.last_survey(), access.machines()));
  }
  return {};
}

Result<Change> ChangeMachines(const Invocation& invocation, const ChangeOptions& options,
                              ClusterAccess& access, const Machines& wanted,
                              const Machines& fresh) {
  // `wanted` is derived from this view, so it must not replace the list of a later survey.
  const std::optional<cluster::View> basis = access.last_survey().view;
  cluster::Manifest manifest = access.manifest();
  manifest.machines = wanted;
  HF_RETURN_IF_ERROR(cluster::ParseMachines(FormatMachines(wanted), "the new list"));
  HF_RETURN_IF_ERROR(CheckManifest(manifest));
  if (!options.no_resolve) {
    HF_RETURN_IF_ERROR(CheckHosts(fresh, "HOST"));
  }
  HF_RETURN_IF_ERROR(AwaitSafeResize(invocation, access, wanted, options.timeout()));
  if (access.manifest().is_global()) {
    HF_ASSIGN_OR_RETURN(const cluster::Sites sites, access.folder().ReadSites());
    HF_RETURN_IF_ERROR(CheckNewWitnesses(access.folder(), sites, fresh));
  }
  Change change{wanted, fresh};
  if (!fresh.empty() && access.has_folder()) {
    HF_ASSIGN_OR_RETURN(
        change.notes, WriteNewFolders(access, wanted, fresh, absl::AsciiStrToLower(options.like)));
  } else if (!options.with.empty()) {
    return InvalidArgument("--with", "only with --profile",
                           "a new machine needs certificates from the administrator's folder");
  }
  if (basis.has_value() && basis->machines != wanted) {
    HF_RETURN_IF_ERROR(SendToAny(access.last_survey(), [&](const Machine& through) {
      return access.client().StoreMachines(through, wanted, basis->machines_revision);
    }));
  }
  if (access.has_folder()) {
    HF_ASSIGN_OR_RETURN(const cluster::Notes notes, access.folder().UpdateMachines(wanted));
    change.notes.insert(change.notes.end(), notes.begin(), notes.end());
  }
  return change;
}

void AnnounceChange(const Invocation& invocation, const ClusterAccess& access,
                    const Change& change) {
  for (const Machine& machine : access.has_folder() ? change.fresh : Machines()) {
    const std::string folder = access.folder().CopyFor(machine);
    const char* step =
        access.folder().is_global() ? "install it there" : "start it there unless it runs";
    PrintNotice(invocation.format, fmt::format("copy {} to {}, and {}", folder, machine.host, step),
                {{"folder", folder}, {"host", machine.host}});
  }
  // Scripts read the folder from the first notice.
  PrintNotes(invocation, change.notes);
}

Status AwaitChange(const Invocation& invocation, const ChangeOptions& options,
                   ClusterAccess& access, const Change& change) {
  const Machines& wanted = change.wanted;
  const auto is_done = [&](const Observation& seen) -> std::string {
    if (!seen.view.has_value() || seen.view->machines != wanted) {
      return "the cluster has not confirmed the new list";
    }
    for (const Machine& machine : options.no_wait ? Machines() : wanted) {
      const Report* report = seen.ReportOf(machine.name);
      if (report == nullptr && FindMachine(change.fresh, machine.name) == nullptr) {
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
  const Status done = access.WaitFor(invocation, options.timeout(), is_done);
  return done.ok() ? done
                   : UnknownOutcomeError(done.error().message +
                                         "; the change goes on, and you can repeat the command");
}

Result<Change> AddMachines(const Invocation& invocation, const ChangeOptions& options,
                           ClusterAccess& access) {
  HF_ASSIGN_OR_RETURN(
      const Machines fresh,
      ParseMachinesOf(access, fmt::format("{}", fmt::join(options.machines, ",")), "HOST"));
  HF_RETURN_IF_ERROR(AwaitQuorum(invocation, access));
  Machines wanted = access.machines();
  for (const Machine& machine : fresh) {
    if (std::find(wanted.begin(), wanted.end(), machine) == wanted.end()) {
      wanted.push_back(machine);
    }
  }
  return ChangeMachines(invocation, options, access, wanted, fresh);
}

Result<Change> RemoveMachines(const Invocation& invocation, const ChangeOptions& options,
                              ClusterAccess& access) {
  HF_RETURN_IF_ERROR(AwaitQuorum(invocation, access));
  Machines wanted = access.machines();
  const std::vector<std::string> names =
      absl::StrSplit(absl::AsciiStrToLower(fmt::format("{}", fmt::join(options.machines, ","))),
                     absl::ByAnyChar(", "), absl::SkipEmpty());
  for (const std::string& name : names) {
    HF_RETURN_IF_ERROR(CheckKnown(access, name));
    std::erase_if(wanted, [&](const Machine& machine) { return machine.name == name; });
  }
  return ChangeMachines(invocation, options, access, wanted, {});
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
      return BootNow() - allowed_at < kRefusalDelay ? allowed.error().message : "";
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

Result<Change> ReplaceMachine(const Invocation& invocation, const ChangeOptions& options,
                              ClusterAccess& access) {
  const std::string name = absl::AsciiStrToLower(options.name);
  HF_RETURN_IF_ERROR(AwaitQuorum(invocation, access));
  HF_RETURN_IF_ERROR(CheckKnown(access, name));
  Machines wanted = access.machines();
  const auto old = std::find_if(wanted.begin(), wanted.end(),
                                [&](const Machine& machine) { return machine.name == name; });
  HF_ASSIGN_OR_RETURN(const Machines fresh, !options.with.empty()
                                                ? ParseMachinesOf(access, options.with, "--with")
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
  return ChangeMachines(invocation, options, access, wanted, fresh);
}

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

}  // namespace holdfast::cli
