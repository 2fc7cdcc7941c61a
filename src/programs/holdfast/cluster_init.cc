#include "programs/holdfast/cluster_init.h"

#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "common/base/errors.h"
#include "common/base/names.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/cluster_access.h"
#include "programs/holdfast/cluster_folders.h"
#include "service/core/checks.h"
#include "service/core/domains/topology.h"

namespace holdfast::cli {
namespace {

using cluster::AdminFolder;
using cluster::Machine;
using cluster::Machines;
using cluster::Manifest;
using cluster::Sites;

Status ApplyIdentities(const InitOptions& options, const AdminFolder& folder, Manifest& manifest) {
  std::vector<cluster::ClientIdentity> given;
  given.reserve(options.admins.size() + options.monitors.size() + options.apps.size());
  for (const std::string& name : options.admins) {
    given.push_back({name, "admin"});
  }
  for (const std::string& name : options.monitors) {
    given.push_back({name, "reader"});
  }
  for (const std::string& app : options.apps) {
    const std::vector<std::string> words =
        absl::StrSplit(app, absl::ByAnyChar("=, "), absl::SkipEmpty());
    if (words.size() < 2 || !app.starts_with(words[0] + "=")) {
      return InvalidArgument("--app", "NAME=NAMESPACE,...", "--app " + app + " names no namespace");
    }
    given.push_back({words[0], "user", {words.begin() + 1, words.end()}});
  }
  for (const cluster::ClientIdentity& identity : given) {
    if (folder.IsInLog(identity.name)) {
      return AlreadyExistsError("the identity " + identity.name +
                                " is in the cluster's log; change it with `holdfast identity set`");
    }
    SetIdentity(manifest, identity);
  }
  return {};
}

Result<Machines> ParseHosts(const std::string& text, const char* flag, bool no_resolve) {
  HF_ASSIGN_OR_RETURN(Machines machines, cluster::ParseMachines(text, flag));
  HF_RETURN_IF_ERROR(no_resolve ? Status() : CheckHosts(machines, flag));
  return machines;
}

// The global cluster takes no aliases, because a witness could then pose as a region.
Status ApplyOptions(const InitOptions& options, const AdminFolder& root,
                    const std::vector<Manifest*>& manifests) {
  for (const auto& [given, zone] : options.zones) {
    const std::string name = absl::AsciiStrToLower(given);
    const auto owner = std::ranges::find_if(manifests, [&](const Manifest* manifest) {
      return !manifest->is_global() && FindMachine(manifest->machines, name) != nullptr;
    });
    if (owner == manifests.end()) {
      return InvalidArgument("--zone", "MACHINE=ZONE", "there is no machine named " + given);
    }
    (*owner)->zones[name] = zone;
  }
  for (Manifest* manifest : manifests) {
    for (const std::string& alias : options.aliases) {
      std::erase(manifest->aliases, absl::AsciiStrToLower(alias));
      if (!manifest->is_global()) {
        manifest->aliases.push_back(absl::AsciiStrToLower(alias));
      }
    }
    manifest->days = options.days.value_or(manifest->days);
    HF_RETURN_IF_ERROR(ApplyIdentities(options, root, *manifest));
  }
  return {};
}

Status CheckFoldersAreNew(const AdminFolder& root, const Machines& machines) {
  for (const Machine& machine : machines) {
    if (cluster::Exists(root.CopyFor(machine)) && !cluster::Exists(root.path() / "ca")) {
      return AlreadyExistsError(root.CopyFor(machine).string() +
                                " exists without the administrator's folder; name a new directory");
    }
  }
  return {};
}

Status CheckSites(const AdminFolder& root, const Sites& sites) {
  HF_RETURN_IF_ERROR(sites.Check());
  HF_RETURN_IF_ERROR(core::CheckRange(sites.regions.size(), 1, core::kRegionsMax, "--region"));
  for (const Manifest& region : sites.regions) {
    for (const Machine& machine : region.machines) {
      HF_RETURN_IF_ERROR(root.CheckFolderIsFor(machine, region.region));
    }
  }
  return CheckNewWitnesses(root, sites, sites.global.machines);
}

Status Initialize(const Invocation& invocation, const AdminFolder& root, const Manifest& manifest) {
  HF_ASSIGN_OR_RETURN(const cluster::Notes notes,
                      root.ForRegion(manifest.region).Initialize(manifest));
  PrintNotes(invocation, notes);
  return {};
}

Status WriteCluster(const Invocation& invocation, const InitOptions& options,
                    const AdminFolder& root) {
  if (!options.witnesses.empty() || options.round_trip.has_value()) {
    return InvalidArgument("--region", "NAME=HOST,...", "--witness and --round-trip need --region");
  }
  HF_ASSIGN_OR_RETURN(Manifest manifest, root.HasManifest() ? root.ReadManifest() : Manifest());
  if (!options.nodes.empty() || manifest.machines.empty()) {
    HF_ASSIGN_OR_RETURN(manifest.machines, ParseHosts(absl::StrJoin(options.nodes, ","), "--nodes",
                                                      options.no_resolve));
  }
  HF_RETURN_IF_ERROR(ApplyOptions(options, root, {&manifest}));
  HF_RETURN_IF_ERROR(CheckManifest(manifest));
  HF_RETURN_IF_ERROR(CheckFoldersAreNew(root, manifest.machines));
  return Initialize(invocation, root, manifest);
}

// Returns the manifest of a new cluster, without machines, that has the identities of `model`.
Manifest CreateLike(const Manifest& model, const AdminFolder& root, const std::string& name) {
  Manifest manifest;
  manifest.region = name;
  manifest.days = model.days;
  manifest.round_trip = model.round_trip;
  manifest.aliases = manifest.is_global() ? std::vector<std::string>() : model.aliases;
  manifest.identities = model.identities;
  std::erase_if(manifest.identities, [&](const auto& each) { return root.IsInLog(each.name); });
  return manifest;
}

// Splits NAME=HOST,... The list is empty for a name alone.
Result<std::pair<std::string, Machines>> ParseRegion(const std::string& text, bool no_resolve) {
  const std::size_t equals = text.find('=');
  std::pair<std::string, Machines> region(text.substr(0, equals), {});
  HF_RETURN_IF_ERROR(names::ValidateLabel(region.first, "--region"));
  if (equals != std::string::npos) {
    HF_ASSIGN_OR_RETURN(region.second, ParseHosts(text.substr(equals + 1), "--region", no_resolve));
  }
  return region;
}

// Adds the regions of the options, and returns the name of the one that the root's cluster becomes.
Result<std::string> ApplyRegions(const InitOptions& options, const AdminFolder& root,
                                 const Manifest& model, Sites& sites) {
  std::string converted;
  std::set<std::string> named;
  for (const std::string& text : options.regions) {
    HF_ASSIGN_OR_RETURN(const auto given, ParseRegion(text, options.no_resolve));
    const auto& [name, machines] = given;
    if (!named.insert(name).second) {
      return InvalidArgument("--region", "each name once", name + " is given twice");
    }
    const bool converts = machines.empty() && root.HasManifest() && converted.empty();
    if (sites.FindRegion(name) == nullptr) {
      sites.regions.push_back(converts ? model : CreateLike(model, root, name));
      sites.regions.back().region = name;
    }
    Manifest& region = *std::ranges::find(sites.regions, name, &Manifest::region);
    region.machines = machines.empty() ? region.machines : machines;
    converted = converts ? name : converted;
    if (region.machines.empty()) {
      return InvalidArgument("--region", "NAME=HOST,...", "--region " + name + " has no machines");
    }
  }
  if (root.HasManifest() && converted.empty()) {
    return InvalidArgument("--region", "NAME alone for the cluster that exists",
                           root.path().string() + " has a cluster, which needs a region's name");
  }
  return converted;
}

// The voters of a global cluster that has run are changed by the commands for a running cluster.
Status ApplyVoters(const InitOptions& options, const AdminFolder& root,
                   const std::string& converted, Sites& sites) {
  Machines witnesses = sites.global.machines;
  std::erase_if(witnesses, [&](const Machine& voter) { return sites.SiteOf(voter) != voter.name; });
  const Machines before = witnesses;
  if (!options.witnesses.empty()) {
    HF_ASSIGN_OR_RETURN(witnesses, ParseHosts(absl::StrJoin(options.witnesses, ","), "--witness",
                                              options.no_resolve));
    witnesses = VotersOn(witnesses);
  }
  if (cluster::Exists(root.ForRegion(cluster::kGlobalName).founded_path())) {
    return witnesses == before
               ? Status()
               : InvalidArgument("--witness", "the present witnesses",
                                 "the global cluster has run, so change its witnesses with "
                                 "`holdfast cluster replace`, `add` or `remove`");
  }
  if (options.regions.empty() && options.witnesses.empty()) {
    return {};
  }
  std::set<std::string> running = {converted};
  for (const Manifest& region : sites.regions) {
    if (cluster::Exists(root.ForRegion(region.region).founded_path())) {
      running.insert(region.region);
    }
  }
  sites.global.machines = sites.PlaceVoters(witnesses, running);
  const std::string imbalance = sites.DescribeImbalance();
  return imbalance.empty() ? Status()
                           : InvalidArgument("--witness", "a machine at a third site", imbalance);
}

Status WriteRegions(const Invocation& invocation, const InitOptions& options,
                    const AdminFolder& root) {
  if (!options.nodes.empty()) {
    return InvalidArgument("--nodes", "--region NAME=HOST,...", "regions list their own machines");
  }
  HF_ASSIGN_OR_RETURN(Sites sites, root.HasRegions() ? root.ReadSites() : Sites());
  HF_ASSIGN_OR_RETURN(const Manifest model, root.HasManifest()      ? root.ReadManifest()
                                            : sites.regions.empty() ? Manifest()
                                                                    : sites.regions.front());
  if (!root.HasRegions()) {
    sites.global = CreateLike(model, root, cluster::kGlobalName);
  }
  HF_ASSIGN_OR_RETURN(const std::string converted, ApplyRegions(options, root, model, sites));
  HF_RETURN_IF_ERROR(ApplyVoters(options, root, converted, sites));
  const Duration round_trip = options.round_trip.value_or(sites.global.round_trip);
  std::vector<Manifest*> manifests = {&sites.global};
  for (Manifest& region : sites.regions) {
    manifests.push_back(&region);
  }
  HF_RETURN_IF_ERROR(ApplyOptions(options, root, manifests));
  for (Manifest* manifest : manifests) {
    manifest->round_trip = round_trip;
    HF_RETURN_IF_ERROR(CheckFoldersAreNew(root, manifest->machines));
  }
  sites.Link();
  HF_RETURN_IF_ERROR(CheckSites(root, sites));
  HF_RETURN_IF_ERROR(Initialize(invocation, root, sites.global));
  HF_RETURN_IF_ERROR(converted.empty() ? Status() : root.ForRegion(converted).TakeOverRoot());
  for (const Manifest& region : sites.regions) {
    HF_RETURN_IF_ERROR(Initialize(invocation, root, region));
  }
  return {};
}

}  // namespace

Status WriteFolders(const Invocation& invocation, const InitOptions& options,
                    const AdminFolder& root) {
  return options.regions.empty() && !root.HasRegions() ? WriteCluster(invocation, options, root)
                                                       : WriteRegions(invocation, options, root);
}

Status CheckNewWitnesses(const AdminFolder& root, const Sites& sites, const Machines& voters) {
  for (const Machine& voter : voters) {
    const auto has_machine = [&](const Manifest& region) {
      return FindMachine(region.machines, voter.name) != nullptr;
    };
    if (std::ranges::none_of(sites.regions, has_machine) &&
        !cluster::Exists(root.ForRegion(cluster::kGlobalName).FolderOf(voter))) {
      HF_RETURN_IF_ERROR(root.CheckFolderIsFor(voter, {}));
    }
  }
  return {};
}

Result<Manifest> WriteNewRegion(const Invocation& invocation, const AdminFolder& root,
                                const std::string& text, bool no_resolve) {
  HF_ASSIGN_OR_RETURN(const auto given, ParseRegion(text, no_resolve));
  const auto& [name, machines] = given;
  HF_ASSIGN_OR_RETURN(Sites sites, root.ReadSites());
  const Manifest* known = sites.FindRegion(name);
  if (machines.empty() || (known != nullptr && known->machines != machines &&
                           cluster::Exists(root.ForRegion(name).founded_path()))) {
    return InvalidArgument("REGION", "NAME=HOST,...",
                           name + (machines.empty() ? " has no machines" : " has other machines"));
  }
  if (known == nullptr) {
    sites.regions.push_back(CreateLike(sites.regions.front(), root, name));
  }
  Manifest& region = *std::ranges::find(sites.regions, name, &Manifest::region);
  region.machines = machines;
  sites.Link();
  HF_RETURN_IF_ERROR(CheckSites(root, sites));
  HF_RETURN_IF_ERROR(Initialize(invocation, root, region));
  return region;
}

}  // namespace holdfast::cli
