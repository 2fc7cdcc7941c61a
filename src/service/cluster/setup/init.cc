#include "service/cluster/setup/init.h"

#include <algorithm>

#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::cluster {
namespace {

Status CheckFoldersAreNew(const AdminFolder& root, const Machines& machines) {
  for (const Machine& machine : machines) {
    if (Exists(root.CopyFor(machine)) && !Exists(root.path() / "ca")) {
      return AlreadyExistsError(root.CopyFor(machine).string() +
                                " exists without the administrator's folder; name a new directory");
    }
  }
  return {};
}

Status CheckFoldersFit(const AdminFolder& root, const Sites& sites) {
  for (const Manifest& region : sites.regions) {
    for (const Machine& machine : region.machines) {
      HF_RETURN_IF_ERROR(root.CheckFolderIsFor(machine, region.region));
    }
  }
  return CheckNewWitnesses(root, sites, sites.global.machines);
}

}  // namespace

Result<FolderHistory> ReadHistory(const AdminFolder& root) {
  FolderHistory history;
  HF_ASSIGN_OR_RETURN(const std::vector<AdminFolder> clusters, root.ListClusters());
  for (const AdminFolder& cluster : clusters) {
    if (Exists(cluster.founded_path())) {
      history.have_run.insert(cluster.region());
    }
  }
  HF_ASSIGN_OR_RETURN(const std::vector<Path> homes, root.ListHomes());
  for (const Path& home : homes) {
    if (Exists(home / kProfileOwnerFile)) {
      history.in_log.insert(home.filename());
    }
  }
  return history;
}

Result<Layout> PrepareLayout(const LayoutRequest& request, const AdminFolder& root) {
  Layout existing;
  if (root.HasManifest()) {
    HF_ASSIGN_OR_RETURN(existing.cluster, root.ReadManifest());
  }
  if (root.HasRegions()) {
    HF_ASSIGN_OR_RETURN(existing.sites, root.ReadSites());
  }
  HF_ASSIGN_OR_RETURN(const FolderHistory history, ReadHistory(root));
  HF_ASSIGN_OR_RETURN(Layout layout, PlanLayout(request, existing, history));
  for (const Manifest& manifest : layout.ListManifests()) {
    HF_RETURN_IF_ERROR(CheckFoldersAreNew(root, manifest.machines));
  }
  if (layout.sites.has_value()) {
    HF_RETURN_IF_ERROR(CheckFoldersFit(root, *layout.sites));
  }
  return layout;
}

Result<Notes> WriteLayout(const Layout& layout, const AdminFolder& root) {
  Notes notes;
  for (const Manifest& manifest : layout.ListManifests()) {
    HF_ASSIGN_OR_RETURN(const Notes more, root.ForRegion(manifest.region).Initialize(manifest));
    notes.append_range(more);
    if (manifest.is_global() && !layout.converted.empty()) {
      HF_RETURN_IF_ERROR(root.ForRegion(layout.converted).TakeOverRoot());
    }
  }
  return notes;
}

Result<Manifest> PrepareRegion(const AdminFolder& region, const Machines& machines) {
  HF_ASSIGN_OR_RETURN(Sites sites, region.ReadSites());
  Manifest manifest = sites.SetRegion(region.region(), machines);
  if (!region.HasManifest()) {
    HF_ASSIGN_OR_RETURN(const FolderHistory history, ReadHistory(region));
    ForgetLoggedIdentities(history, manifest);
  }
  HF_RETURN_IF_ERROR(CheckManifest(manifest));
  return manifest;
}

Status CheckNewWitnesses(const AdminFolder& root, const Sites& sites, const Machines& voters) {
  for (const Machine& voter : voters) {
    const auto has_machine = [&](const Manifest& region) {
      return FindMachine(region.machines, voter.name) != nullptr;
    };
    if (std::ranges::none_of(sites.regions, has_machine) &&
        !Exists(root.ForRegion(kGlobalName).FolderOf(voter))) {
      HF_RETURN_IF_ERROR(root.CheckFolderIsFor(voter, {}));
    }
  }
  return {};
}

}  // namespace holdfast::cluster
