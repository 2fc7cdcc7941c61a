#include "admin/live/adoption.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <ranges>
#include <utility>

#include "admin/live/connections.h"
#include "admin/live/credentials.h"
#include "admin/plan/certificate_planners.h"
#include "common/auth/token_hash.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"
#include "common/base/value_text.h"
#include "common/process/local_server.h"
#include "service/cluster/health.h"
#include "service/cluster/setup/layout.h"

namespace holdfast::admin {
namespace {

using cluster::AdminFolder;
using cluster::Manifest;
using cluster::Path;

// One cluster, as the invitation lets the workstation see it.
struct Adopted {
  Invitation invitation;
  std::unique_ptr<Supervisors> supervisors;
  Manifest manifest = {};
  std::string api_ca = {};
  std::string node_ca = {};
};

// The global cluster is the first. Of two invitations to one cluster, the later one counts.
Result<std::vector<Invitation>> SortInvitations(const std::vector<Invitation>& given) {
  std::map<std::pair<bool, std::string>, Invitation> sorted;
  for (const Invitation& invitation : given) {
    sorted[{invitation.cluster != cluster::kGlobalName, invitation.cluster}] = invitation;
  }
  const bool has_global = sorted.contains({false, cluster::kGlobalName});
  if (sorted.contains({true, ""}) ? sorted.size() > 1 : !has_global || sorted.size() == 1) {
    return InvalidArgument("--invitation", "one from each region, and one from a voter",
                           "with regions, run `holdfast cluster invite` on one machine of each, "
                           "and on a witness unless one of those has a voter");
  }
  return std::vector<Invitation>(std::from_range, std::views::values(sorted));
}

Status StoreInvitation(const Invitation& invitation, const Path& folder) {
  HF_RETURN_IF_ERROR(cluster::StoreFile(folder / "control.key", invitation.key));
  return cluster::StoreFile(folder / "control.pem", invitation.certificate);
}

// Waits until all machines respond, because the lost token must end on each of them.
Result<ClusterFacts> FindMachines(Adopted& adopted, Duration timeout, const Notify& notify) {
  const Target target{adopted.invitation.cluster, adopted.invitation.machines};
  ClusterFacts facts(target);
  HF_RETURN_IF_ERROR(WaitUntil(notify, timeout, [&]() -> std::string {
    facts.SetSurvey(adopted.supervisors->client.Survey(target.machines), target);
    for (const Machine& machine : facts.machines) {
      if (facts.seen.ReportOf(machine.name) == nullptr) {
        return facts.Qualify(WhyNotHealthy(facts.seen, machine)) +
               "; remove a lost machine with `holdfast cluster remove --config` on another one";
      }
    }
    return {};
  }));
  return facts;
}

// Recovers the options of `holdfast cluster init` from what it has given the machines.
Status ReadManifest(const Machines& machines, Adopted& adopted) {
  cluster::ControlClient& client = adopted.supervisors->client;
  Manifest& manifest = adopted.manifest;
  manifest.region = adopted.invitation.cluster;
  manifest.machines = machines;
  // The tokens of the others are lost with the folder, so their tables count as edits.
  manifest.identities = {{cluster::kAdminName, "admin"}};
  for (const Machine& machine : machines) {
    HF_ASSIGN_OR_RETURN(const auto certificates, client.GetCertificates(machine));
    HF_ASSIGN_OR_RETURN(const auto settings, client.GetSettings(machine));
    HF_ASSIGN_OR_RETURN(const cluster::TextMap values, cluster::ParseSettings(settings.config));
    adopted.api_ca = cluster::MergeCertificates(adopted.api_ca, certificates.api_ca);
    adopted.node_ca = cluster::MergeCertificates(adopted.node_ca, certificates.node_ca);
    manifest.round_trip =
        ParseDuration(FindSetting(values, "cluster.round_trip")).value_or(manifest.round_trip);
    if (const std::string zone = FindSetting(values, "node.zone");
        !zone.empty() && zone != machine.name) {
      manifest.zones[machine.name] = zone;
    }
    if (!cluster::IsIssuedByHoldfast(certificates.api)) {
      continue;
    }
    for (const std::string& host : tls::HostsOf(certificates.api)) {
      if (host != machine.BareHost() && !std::ranges::contains(manifest.aliases, host)) {
        manifest.aliases.push_back(host);
      }
    }
    HF_ASSIGN_OR_RETURN(const tls::Validity validity, tls::ValidityOf(certificates.api));
    manifest.days = static_cast<std::uint64_t>(std::max<std::int64_t>(
        std::chrono::round<std::chrono::days>(validity.until - validity.from).count(), 1));
  }
  return CheckManifest(manifest);
}

// Returns the manifests, which know of each other if there are regions.
std::vector<Manifest> LinkManifests(const std::vector<Adopted>& clusters) {
  if (clusters.size() == 1) {
    return {clusters.front().manifest};
  }
  cluster::Sites sites{.regions = {}, .global = clusters.front().manifest};
  for (const Adopted& region : clusters | std::views::drop(1)) {
    sites.regions.push_back(region.manifest);
    sites.regions.back().round_trip = sites.global.round_trip;
  }
  sites.Link();
  return cluster::Layout{.sites = std::move(sites)}.ListManifests();
}

Status AddAuthorities(const Path& path, const std::string& authorities) {
  return cluster::StoreFile(path,
                            cluster::MergeCertificates(cluster::ReadOrEmpty(path), authorities));
}

// The settings are read after the token has changed, so that the machines' folders get the new one.
Status WriteCluster(const AdminFolder& folder, const Manifest& manifest, Adopted& adopted) {
  cluster::ControlClient& client = adopted.supervisors->client;
  HF_ASSIGN_OR_RETURN(const std::string token, ReadTokenFile(folder.root() / "token"));
  std::vector<cluster::PeerSettings> machines;
  for (const Machine& machine : manifest.machines) {
    HF_RETURN_IF_ERROR(
        client.ReplaceAdminToken(machine, auth::LineOfHash(auth::HashOfToken(token))));
    HF_ASSIGN_OR_RETURN(auto settings, client.GetSettings(machine));
    machines.push_back({machine, std::move(settings)});
  }
  if (folder.HasManifest()) {
    return {};
  }
  return folder.Learn(manifest, machines);
}

Status WriteFolder(const AdminFolder& root, const std::string& api_ca,
                   std::vector<Adopted>& clusters) {
  for (const Adopted& adopted : clusters) {
    const AdminFolder folder = root.ForRegion(adopted.invitation.cluster);
    HF_RETURN_IF_ERROR(StoreInvitation(adopted.invitation, folder.invited_path()));
    HF_RETURN_IF_ERROR(AddAuthorities(folder.control_files().ca, adopted.node_ca));
  }
  HF_RETURN_IF_ERROR(AddAuthorities(root.path() / "ca/api-ca.pem", api_ca));
  HF_RETURN_IF_ERROR(AddAuthorities(root.path() / "ca.pem", api_ca));
  HF_RETURN_IF_ERROR(cluster::StoreFileOnce(root.path() / "token", auth::CreateToken() + "\n"));
  const std::vector<Manifest> manifests = LinkManifests(clusters);
  for (std::size_t i = 0; i < clusters.size(); ++i) {
    HF_RETURN_IF_ERROR(
        WriteCluster(root.ForRegion(manifests[i].region), manifests[i], clusters[i]));
  }
  return {};
}

// The file's token has no effect if the log has an identity of that name, and the lost one then
// still works.
Status AwaitToken(const AdminFolder& root, const std::vector<ClusterFacts>& clusters,
                  Duration timeout, const Notify& notify) {
  Connections connections(root, std::nullopt, ReadApiOptions(root));
  for (const ClusterFacts& each : clusters) {
    HF_ASSIGN_OR_RETURN(client::Client * client, connections.ReachApi(each.endpoints));
    HF_RETURN_IF_ERROR(WaitUntil(notify, timeout, [&]() -> std::string {
      const Result<client::CallerInfo> caller = client->WhoAmI();
      if (caller.ok() || caller.error().code != ErrorCode::kUnauthenticated) {
        return caller.ok() ? "" : each.Qualify(caller.error().message);
      }
      return each.Qualify(
          "the new token is refused; if `admin` was imported into the log, another administrator "
          "must give it the token in " +
          (root.path() / "token").string() +
          " with `holdfast identity rotate admin --token-from`, and revoke the lost one");
    }));
  }
  return {};
}

}  // namespace

Result<std::vector<std::string>> Adopt(const AdoptionRequest& request, const AdminFolder& root,
                                       const Notify& notify) {
  HF_ASSIGN_OR_RETURN(const auto invitations, SortInvitations(request.invitations));
  if (cluster::Exists(root.path() / "ca")) {
    if (!cluster::Exists(root.ForRegion(invitations.front().cluster).invited_path())) {
      return AlreadyExistsError(root.path().string() +
                                " exists; name a new directory, or if this command has written it, "
                                "go on with `holdfast cluster replace-ca`");
    }
    if (cluster::Exists(root.NextPath(cluster::kNodeAuthority) / "control.pem")) {
      return std::vector<std::string>();  // The machines may no longer accept the invitation.
    }
  }
  std::error_code ignored;
  HF_ASSIGN_OR_RETURN(const auto scratch,
                      bench::ScratchDirectory::Create(std::filesystem::temp_directory_path(ignored),
                                                      "holdfast-adopt"));
  std::vector<Adopted> clusters;
  std::vector<ClusterFacts> found;
  for (const Invitation& invitation : invitations) {
    const Path files = Path(scratch.path()) / std::to_string(clusters.size());
    HF_RETURN_IF_ERROR(StoreInvitation(invitation, files));
    HF_RETURN_IF_ERROR(cluster::StoreFile(files / "ca.pem", invitation.node_ca));
    clusters.push_back({invitation, std::make_unique<Supervisors>(
                                        tls::TlsFiles{files / "control.pem", files / "control.key",
                                                      files / "ca.pem"},
                                        /*wide_area=*/invitations.size() > 1)});
    HF_ASSIGN_OR_RETURN(ClusterFacts facts, FindMachines(clusters.back(), request.timeout, notify));
    found.push_back(std::move(facts));
  }
  // The folder is about to trust what these machines trust.
  HF_RETURN_IF_ERROR(CheckConfirmed(request.hosts, found));
  std::string api_ca = request.api_ca;
  std::vector<std::string> steps = {"write the folder " + root.path().string()};
  for (std::size_t i = 0; i < clusters.size(); ++i) {
    HF_RETURN_IF_ERROR(ReadManifest(found[i].machines, clusters[i]));
    api_ca = cluster::MergeCertificates(api_ca, clusters[i].api_ca);
    steps.push_back(found[i].Qualify("replace the administrator's token on " +
                                     FormatMachines(found[i].machines)));
  }
  if (tls::SplitCertificates(api_ca).empty()) {
    return InvalidArgument("--ca", "a client's ca.pem",
                           "the machines do not have the CA that their clients trust");
  }
  if (!request.is_dry_run) {
    HF_RETURN_IF_ERROR(WriteFolder(root, api_ca, clusters));
    HF_RETURN_IF_ERROR(AwaitToken(root, found, request.timeout, notify));
  }
  return steps;
}

}  // namespace holdfast::admin
