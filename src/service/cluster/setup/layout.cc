#include "service/cluster/setup/layout.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::cluster {
namespace {

// The global cluster takes no aliases, because a witness could then pose as a region.
Status ApplyOptions(const LayoutRequest& request, const std::vector<Manifest*>& manifests) {
  for (const auto& [given, zone] : request.zones) {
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
    for (const std::string& alias : request.aliases) {
      std::erase(manifest->aliases, absl::AsciiStrToLower(alias));
      if (!manifest->is_global()) {
        manifest->aliases.push_back(absl::AsciiStrToLower(alias));
      }
    }
    manifest->days = request.days.value_or(manifest->days);
    for (const ClientIdentity& identity : request.identities) {
      SetIdentity(*manifest, identity);
    }
  }
  return {};
}

Result<Layout> PlanCluster(const LayoutRequest& request, const Layout& existing) {
  if (!request.witnesses.empty() || request.round_trip.has_value()) {
    return InvalidArgument("--region", "NAME=HOST,...", "--witness and --round-trip need --region");
  }
  Manifest manifest = existing.cluster.value_or(Manifest());
  if (!request.nodes.empty()) {
    manifest.machines = request.nodes;
  }
  HF_RETURN_IF_ERROR(ParseMachines(FormatMachines(manifest.machines), "--nodes"));
  HF_RETURN_IF_ERROR(ApplyOptions(request, {&manifest}));
  HF_RETURN_IF_ERROR(CheckManifest(manifest));
  return Layout{.cluster = std::move(manifest)};
}

// Adds the requested regions, and returns the name of the one that the existing cluster becomes.
Result<std::string> ApplyRegions(const LayoutRequest& request, const Layout& existing,
                                 const Manifest& model, Sites& sites) {
  std::string converted;
  std::set<std::string> named;
  for (const auto& [name, machines] : request.regions) {
    if (!named.insert(name).second) {
      return InvalidArgument("--region", "each name once", name + " is given twice");
    }
    const bool converts = machines.empty() && existing.cluster.has_value() && converted.empty();
    if (converts) {
      converted = name;
    }
    if (sites.FindRegion(name) == nullptr) {
      sites.regions.push_back(converts ? *existing.cluster : CreateLike(model, name));
      sites.regions.back().region = name;
    }
    Manifest& region = *std::ranges::find(sites.regions, name, &Manifest::region);
    if (!machines.empty()) {
      region.machines = machines;
    }
    if (region.machines.empty()) {
      return InvalidArgument("--region", "NAME=HOST,...", "--region " + name + " has no machines");
    }
  }
  if (existing.cluster.has_value() && converted.empty()) {
    return InvalidArgument("--region", "NAME alone for the cluster that exists",
                           "the folder has a cluster, which needs a region's name");
  }
  return converted;
}

// The voters of a global cluster that has run are changed by the commands for a running cluster.
Status ApplyVoters(const LayoutRequest& request, const std::set<std::string>& running,
                   Sites& sites) {
  Machines present = sites.global.machines;
  std::erase_if(present, [&](const Machine& voter) { return sites.SiteOf(voter) != voter.name; });
  const Machines witnesses = request.witnesses.empty() ? present : VotersOn(request.witnesses);
  if (running.contains(kGlobalName) && witnesses != present) {
    return InvalidArgument("--witness", "the present witnesses",
                           "the global cluster has run, so change its witnesses with "
                           "`holdfast cluster replace`, `add` or `remove`");
  }
  if (running.contains(kGlobalName) || (request.regions.empty() && request.witnesses.empty())) {
    return {};
  }
  sites.global.machines = sites.PlaceVoters(witnesses, running);
  const std::string imbalance = sites.DescribeImbalance();
  return imbalance.empty() ? Status()
                           : InvalidArgument("--witness", "a machine at a third site", imbalance);
}

Result<Layout> PlanRegions(const LayoutRequest& request, const Layout& existing,
                           const FolderHistory& history) {
  if (!request.nodes.empty()) {
    return InvalidArgument("--nodes", "--region NAME=HOST,...", "regions list their own machines");
  }
  Sites sites = existing.sites.value_or(Sites());
  Manifest model =
      existing.cluster.value_or(sites.regions.empty() ? Manifest() : sites.regions.front());
  ForgetLoggedIdentities(history, model);
  if (!existing.sites.has_value()) {
    sites.global = CreateLike(model, kGlobalName);
  }
  HF_ASSIGN_OR_RETURN(std::string converted, ApplyRegions(request, existing, model, sites));
  std::set<std::string> running = history.have_run;
  running.insert(converted);
  HF_RETURN_IF_ERROR(ApplyVoters(request, running, sites));
  const Duration round_trip = request.round_trip.value_or(sites.global.round_trip);
  std::vector<Manifest*> manifests = {&sites.global};
  for (Manifest& region : sites.regions) {
    manifests.push_back(&region);
  }
  for (Manifest* manifest : manifests) {
    manifest->round_trip = round_trip;
  }
  HF_RETURN_IF_ERROR(ApplyOptions(request, manifests));
  sites.Link();
  HF_RETURN_IF_ERROR(sites.Check());
  return Layout{.sites = std::move(sites), .converted = std::move(converted)};
}

}  // namespace

std::vector<Manifest> Layout::ListManifests() const {
  if (!sites.has_value()) {
    return {cluster.value_or(Manifest())};
  }
  std::vector<Manifest> manifests = {sites->global};
  manifests.append_range(sites->regions);
  return manifests;
}

std::vector<std::string> Layout::DescribeSteps() const {
  std::vector<std::string> steps;
  for (const Manifest& manifest : ListManifests()) {
    const std::string prefix = manifest.region.empty() ? "" : manifest.region + ": ";
    if (!converted.empty() && manifest.region == converted) {
      steps.push_back(prefix + "make the cluster that exists this region");
    }
    steps.push_back(prefix + "write the folders of " + FormatMachines(manifest.machines));
  }
  return steps;
}

void ForgetLoggedIdentities(const FolderHistory& history, Manifest& manifest) {
  std::erase_if(manifest.identities,
                [&](const ClientIdentity& each) { return history.in_log.contains(each.name); });
}

Result<Layout> PlanLayout(const LayoutRequest& request, const Layout& existing,
                          const FolderHistory& history) {
  for (const ClientIdentity& identity : request.identities) {
    if (history.in_log.contains(identity.name)) {
      return AlreadyExistsError("the identity " + identity.name +
                                " is in the cluster's log; change it with `holdfast identity set`");
    }
  }
  if (request.regions.empty() && !existing.sites.has_value()) {
    return PlanCluster(request, existing);
  }
  return PlanRegions(request, existing, history);
}

}  // namespace holdfast::cluster
