#include "programs/holdfast/region_changes.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/cluster_folders.h"
#include "programs/holdfast/cluster_init.h"
#include "programs/holdfast/cluster_status.h"

namespace holdfast::cli {
namespace {

using cluster::AdminFolder;
using cluster::Machines;
using cluster::Observation;

// Alarms need a few seconds to clear, while those about a lost site never do.
constexpr Duration kHealthWait = Seconds(20);

bool NeedsIdentities(const ClusterAccess& access) {
  return cluster::Exists(access.folder().path() / kNeedsIdentitiesFile);
}

// A cluster that has run may be a lost region. If it is empty, FoundCluster says what to do.
bool MayNeedFounding(ClusterAccess& access) {
  return !cluster::Exists(access.folder().founded_path()) ||
         std::ranges::all_of(access.Survey().contacts, [](const cluster::Contact& contact) {
           return contact.report.has_value() && contact.report->is_empty;
         });
}

// Returns the identities on which the older clusters agree, as far as they can be reached.
Result<IdentityList> ReadAgreedIdentities(Deployment& regions) {
  IdentityLists lists;
  Status failure;
  for (std::size_t i = 0; i < regions.accesses.size(); ++i) {
    if (!NeedsIdentities(*regions.accesses[i])) {
      Result<IdentityList> list = ListAllIdentities(*regions.clients[i].client);
      if (list.ok()) {
        std::erase_if(*list, [](const auto& entry) { return entry.second.in_file; });
        lists[regions.clients[i].name] = std::move(*list);
      } else {
        failure =
            list.error().WithContext("cannot read the identities of " + regions.clients[i].name);
      }
    }
  }
  HF_RETURN_IF_ERROR(lists.empty() ? failure : Status());
  if (const std::vector<std::string> differences = DescribeDifferences(lists);
      !differences.empty()) {
    return BusyError(differences.front() + ", and then repeat this command");
  }
  return lists.empty() ? IdentityList() : lists.begin()->second;
}

// Returns the settings of the first machine that reports them.
std::optional<cluster::PeerSettings> RequestAnySettings(ClusterAccess& access) {
  for (const cluster::Contact& contact : access.Survey().contacts) {
    if (contact.report.has_value()) {
      if (const auto settings = access.client().GetSettings(contact.machine); settings.ok()) {
        return cluster::PeerSettings{contact.machine, *settings};
      }
    }
  }
  return std::nullopt;
}

// A new cluster's folders come from the manifest, which does not know what was taken away in the
// files of the running machines. Its machines must be up, and have not served anybody yet.
Status CheckFileRights(const Invocation& invocation, ClusterAccess& fresh,
                       const ClusterAccesses& accesses, Duration timeout) {
  std::optional<cluster::PeerSettings> older;
  for (const auto& access : accesses) {
    if (!older.has_value() && access.get() != &fresh &&
        cluster::Exists(access->folder().founded_path()) && !NeedsIdentities(*access)) {
      older = RequestAnySettings(*access);
    }
  }
  for (const cluster::Machine& machine : older.has_value() ? fresh.machines() : Machines()) {
    Result<cluster::MachineSettings> own = cluster::MachineSettings();
    HF_RETURN_IF_ERROR(WaitUntil(invocation, timeout, [&] {
      own = fresh.client().GetSettings(machine);
      return own.ok() ? "" : own.error().message;
    }));
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): the loop is empty without it
    HF_RETURN_IF_ERROR(CheckNoMoreRights({machine, *own}, *older));
  }
  return {};
}

Status StartNewClusters(const Invocation& invocation, Deployment& regions, Duration timeout) {
  if (std::ranges::none_of(regions.accesses, [](auto& each) { return NeedsIdentities(*each); })) {
    return {};
  }
  for (const auto& access : regions.accesses) {
    HF_RETURN_IF_ERROR(access->WaitFor(invocation, timeout, [&](const Observation& seen) {
      return NeedsIdentities(*access) ? WhyNotSettled(seen, access->machines()) : "";
    }));
  }
  HF_ASSIGN_OR_RETURN(const IdentityList identities, ReadAgreedIdentities(regions));
  for (std::size_t i = 0; i < regions.accesses.size(); ++i) {
    if (NeedsIdentities(*regions.accesses[i])) {
      HF_RETURN_IF_ERROR(
          CopyIdentities(identities, *regions.clients[i].client, /*only_missing=*/true));
      HF_RETURN_IF_ERROR(
          cluster::RemoveFile(regions.accesses[i]->folder().path() / kNeedsIdentitiesFile));
    }
  }
  return {};
}

ClusterStatus AwaitHealth(const Invocation& invocation, Deployment& regions) {
  ClusterStatus status;
  static_cast<void>(WaitUntil(invocation, kHealthWait, [&] {
    status = regions.Inspect();
    return status.FirstProblem();
  }));
  return status;
}

// Returns whether it has founded a cluster.
Result<bool> FoundAndJoin(const Invocation& invocation, Deployment& regions, Duration timeout) {
  bool has_founded = false;
  for (const auto& access : regions.accesses) {
    if (!MayNeedFounding(*access)) {
      continue;
    }
    // A new region would create a tier that the others reject.
    if (!access->folder().is_global() && regions.Inspect().has_tier_lost_state) {
      return BusyError("the global tier has lost state; run `holdfast region recover` first");
    }
    HF_RETURN_IF_ERROR(CheckFileRights(invocation, *access, regions.accesses, timeout));
    const Result<bool> founded = FoundCluster(invocation, *access, timeout);
    if (!founded.ok()) {
      return founded.error().WithContext(access->folder().region());
    }
    has_founded = has_founded || *founded;
  }
  HF_RETURN_IF_ERROR(StartNewClusters(invocation, regions, timeout));
  HF_RETURN_IF_ERROR(WaitUntil(invocation, timeout, [&] {
    const ClusterStatus status = regions.Inspect();
    return status.not_renewing.empty() || status.has_tier_lost_state ? "" : status.not_renewing[0];
  }));
  return has_founded;
}

// Returns the sites with the global cluster's own list of machines.
Result<cluster::Sites> ReadCurrentSites(const Invocation& invocation, ClusterAccess& global) {
  if (const Status quorum = AwaitQuorum(invocation, global); !quorum.ok()) {
    return quorum.error().WithContext(cluster::kGlobalName);
  }
  HF_ASSIGN_OR_RETURN(cluster::Sites sites, global.folder().ReadSites());
  sites.global.machines = global.machines();
  return sites;
}

}  // namespace

Result<Founding> FoundRegions(const Invocation& invocation, const AdminFolder& root,
                              Duration timeout) {
  HF_ASSIGN_OR_RETURN(Deployment regions, Deployment::Open(root));
  HF_ASSIGN_OR_RETURN(const bool has_founded, FoundAndJoin(invocation, regions, timeout));
  const ClusterStatus status = AwaitHealth(invocation, regions);
  PrintNotes(invocation, status.problems);
  return Founding{has_founded, status.problems.empty()};
}

Result<int> PrintRegions(const Invocation& invocation, const AdminFolder& root) {
  HF_ASSIGN_OR_RETURN(Deployment regions, Deployment::Open(root));
  AwaitHealth(invocation, regions).Print(invocation.format);
  return static_cast<int>(kDone);
}

Result<int> AddRegion(const Invocation& invocation, const ChangeOptions& options,
                      ClusterAccesses& accesses) {
  const AdminFolder root = accesses.front()->folder().ForRegion({});
  if (!root.HasRegions()) {
    return InvalidArgument("--profile", "a folder with regions",
                           "this cluster is not a region yet; run `holdfast cluster init` with "
                           "--region NAME for it, and --region NAME=HOST,... for the others");
  }
  const AccessOptions global_folder{root.ForRegion(cluster::kGlobalName).path(), {}, {}};
  HF_ASSIGN_OR_RETURN(auto global, ClusterAccess::Open(global_folder));
  HF_RETURN_IF_ERROR(ReadCurrentSites(invocation, *global));
  HF_ASSIGN_OR_RETURN(const cluster::Manifest region,
                      WriteNewRegion(invocation, root, options.name, options.no_resolve));
  // The global cluster's manifest now has the zone of the new voter.
  HF_ASSIGN_OR_RETURN(global, ClusterAccess::Open(global_folder));
  HF_ASSIGN_OR_RETURN(const cluster::Sites sites, ReadCurrentSites(invocation, *global));
  const Machines wanted = sites.VotersWith(region);
  Machines fresh = wanted;
  std::erase_if(fresh, [&](const auto& voter) { return sites.SiteOf(voter) != region.region; });
  HF_ASSIGN_OR_RETURN(const Change change,
                      ChangeMachines(invocation, options, *global, wanted, fresh));
  AnnounceChange(invocation, *global, {wanted, region.machines, change.notes});
  HF_ASSIGN_OR_RETURN(Deployment regions, Deployment::Open(root));
  HF_RETURN_IF_ERROR(FoundAndJoin(invocation, regions, options.timeout()));
  HF_RETURN_IF_ERROR(AwaitChange(invocation, options, *global, change));
  return PrintRegions(invocation, root);
}

Status RetireRegion(const Invocation& invocation, const AdminFolder& root,
                    const std::string& name) {
  HF_ASSIGN_OR_RETURN(const auto global,
                      ClusterAccess::Open({root.ForRegion(cluster::kGlobalName).path(), {}, {}}));
  HF_ASSIGN_OR_RETURN(const cluster::Sites sites, ReadCurrentSites(invocation, *global));
  HF_ASSIGN_OR_RETURN(const Change change,
                      ChangeMachines(invocation, {}, *global, sites.VotersWithout(name), {}));
  PrintNotes(invocation, change.notes);
  HF_RETURN_IF_ERROR(AwaitChange(invocation, {}, *global, change));
  HF_RETURN_IF_ERROR(root.ForRegion(name).Retire());
  HF_ASSIGN_OR_RETURN(const cluster::Sites left, root.ReadSites());
  if (const std::string imbalance = left.DescribeImbalance(); !imbalance.empty()) {
    PrintNotes(invocation, {imbalance + "; add a region or a witness"});
  }
  return {};
}

}  // namespace holdfast::cli
