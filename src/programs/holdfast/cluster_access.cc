#include "programs/holdfast/cluster_access.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <thread>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/tls/tls_context.h"
#include "service/cluster/supervisor/preflight.h"

namespace holdfast::cli {
namespace {

using cluster::Machine;
using cluster::Observation;

Status CheckOwnCertificate(const tls::TlsFiles& files) {
  HF_RETURN_IF_ERROR(tls::CheckTlsFiles(files, "node"));
  HF_ASSIGN_OR_RETURN(const std::string text, cluster::ReadSmallFile(files.certificate));
  return cluster::CheckValidity(files.certificate, text);
}

std::string ProfileOf(const AccessOptions& options) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the program never changes this variable
  const char* variable = std::getenv(kProfileVariable);
  return options.profile.empty() && variable != nullptr ? variable : options.profile;
}

}  // namespace

std::optional<cluster::AdminFolder> FindRegions(const AccessOptions& options) {
  const std::string profile = ProfileOf(options);
  const cluster::AdminFolder folder(profile);
  return options.config.empty() && !profile.empty() && folder.HasRegions()
             ? std::optional(folder.ForRegion({}))
             : std::nullopt;
}

bool NamesAllRegions(const AccessOptions& options) {
  return FindRegions(options).has_value() &&
         cluster::AdminFolder(ProfileOf(options)).region().empty();
}

ClusterAccess::ClusterAccess(std::optional<cluster::AdminFolder> folder, cluster::Manifest manifest,
                             const tls::TlsFiles& files)
    : folder_(std::move(folder)),
      manifest_(std::move(manifest)),
      channels_(files, {}, /*wide_area=*/!manifest_.region.empty()) {}

Result<std::unique_ptr<ClusterAccess>> ClusterAccess::Open(const AccessOptions& options) {
  std::optional<cluster::AdminFolder> folder;
  Result<cluster::Manifest> manifest = cluster::Manifest();
  tls::TlsFiles files;
  const std::string profile = ProfileOf(options);
  if (!options.config.empty()) {
    HF_ASSIGN_OR_RETURN(const server::Config config, server::ReadConfig(options.config, {}));
    HF_ASSIGN_OR_RETURN(manifest->machines,
                        cluster::ParseMachines(config.cluster_nodes, "cluster.nodes"));
    files = {config.node_cert, config.node_key, config.node_ca};
  } else if (!profile.empty()) {
    folder.emplace(profile);
    manifest = folder->ReadManifest();
    files = folder->control_files();
    if (manifest.ok() && tls::LifeLeft(files.certificate).value_or(Seconds(1)) <= Duration()) {
      // If this fails, the check below says that the certificate has expired.
      static_cast<void>(
          folder->authorities().WriteOwnCertificate(*manifest, folder->control_path()));
    }
  } else {
    return InvalidArgument("--profile", "the folder admin that `holdfast cluster init` has written",
                           "name the administrator's folder with --profile or HOLDFAST_PROFILE");
  }
  HF_RETURN_IF_ERROR(manifest);
  HF_RETURN_IF_ERROR(CheckOwnCertificate(files));
  return std::unique_ptr<ClusterAccess>(new ClusterAccess(folder, *manifest, files));
}

Result<ClusterAccesses> ClusterAccess::OpenAll(const AccessOptions& options) {
  ClusterAccesses accesses;
  const std::optional<cluster::AdminFolder> root = FindRegions(options);
  if (!root.has_value()) {
    HF_ASSIGN_OR_RETURN(accesses.emplace_back(), Open(options));
    return accesses;
  }
  HF_ASSIGN_OR_RETURN(const std::vector<cluster::AdminFolder> folders, root->ListClusters());
  for (const cluster::AdminFolder& folder : folders) {
    HF_ASSIGN_OR_RETURN(accesses.emplace_back(), Open({folder.path(), {}, {}}));
  }
  return accesses;
}

const cluster::AdminFolder& ClusterAccess::folder() const {
  HF_CHECK(folder_.has_value(), "the administrator's folder was opened");
  return *folder_;  // NOLINT(bugprone-unchecked-optional-access): it has just been checked
}

const Observation& ClusterAccess::Survey() {
  last_survey_ = client_.Survey(manifest_.machines, Seconds(2));
  const Observation& seen = last_survey_;
  if (folder_.has_value() && seen.NewestCluster() != nullptr) {
    // The folder may be read-only. `cluster found` warns if it could not record this.
    static_cast<void>(folder_->RecordFounding(manifest_.machines));
  }
  if (seen.view.has_value() && !seen.view->machines.empty()) {
    manifest_.machines = seen.view->machines;
  }
  return seen;
}

Status ClusterAccess::WaitFor(const Invocation& invocation, Duration timeout,
                              const std::function<std::string(const Observation&)>& is_done) {
  return WaitUntil(invocation, timeout, [&] { return is_done(Survey()); });
}

Status WaitUntil(const Invocation& invocation, Duration timeout,
                 const std::function<std::string()>& is_done) {
  constexpr Duration kNoticeInterval = Seconds(10);
  const BootTime began = BootNow();
  BootTime noticed_at = began;
  std::string noticed;
  for (;; std::this_thread::sleep_for(Millis(250))) {
    const std::string reason = is_done();
    const BootTime now = BootNow();
    if (reason.empty()) {
      return {};
    }
    if (now - began >= timeout) {
      return DeadlineExceededError(
          fmt::format("still waiting after {}, because {}", ShowDuration(timeout), reason));
    }
    if (reason != noticed && now - noticed_at >= kNoticeInterval) {
      PrintNotice(invocation.format, "waiting, because " + reason, {{"waiting", reason}});
      noticed = reason;
      noticed_at = now;
    }
  }
}

bool IsBehindLog(const Observation& seen, const Machine& machine) {
  return seen.view.has_value() && seen.view->node_records.contains(machine.name) &&
         !seen.view->ClaimsCopy(machine.name);
}

std::string WhyNotHealthy(const Observation& seen, const Machine& machine) {
  const auto contact =
      std::find_if(seen.contacts.begin(), seen.contacts.end(),
                   [&](const cluster::Contact& each) { return each.machine == machine; });
  if (contact == seen.contacts.end()) {
    return machine.name + " was not asked yet";
  }
  const std::optional<cluster::Report>& report = contact->report;
  if (!report.has_value()) {
    return fmt::format("{} is unreachable: {}", machine.name, contact->error);
  }
  const cluster::Member* member = seen.view.has_value() ? seen.view->MemberOf(machine) : nullptr;
  const bool votes = member != nullptr && seen.IsHealthy(*member);
  if (member != nullptr && seen.IsDamaged(*member)) {
    return fmt::format("the etcd member of {} has returned damaged data; {}", machine.name,
                       cluster::ReplaceAdvice(machine.name));
  }
  if (votes && report->damage.empty() && IsBehindLog(seen, machine)) {
    return fmt::format(
        "{} has no whole copy of the state, because its snapshot is damaged or behind the trimmed "
        "log; if that lasts, {}",
        machine.name, cluster::ReplaceAdvice(machine.name));
  }
  if (votes && report->node_is_ready && seen.HasCopy(*member)) {
    return {};
  }
  if (!report->problem.empty()) {
    return fmt::format("{} reports: {}", machine.name, report->problem);
  }
  return votes ? fmt::format("the node of {} is not ready", machine.name)
               : fmt::format("{} is not a healthy voter yet", machine.name);
}

std::string WhyNotSettled(const Observation& seen, const cluster::Machines& machines) {
  for (const Machine& machine : machines) {
    if (std::string why = WhyNotHealthy(seen, machine); !why.empty()) {
      return why;
    }
  }
  if (!seen.IsComplete() || seen.view->machines != machines) {
    return "the members of etcd are still changing";
  }
  for (const Machine& machine : machines) {
    const cluster::Report& report = *seen.ReportOf(machine.name);
    if (report.node_is_outdated || report.membership.machines != machines) {
      return fmt::format("the node of {} has yet to restart with the new list", machine.name);
    }
  }
  return {};
}

Status CheckHosts(const cluster::Machines& machines, const char* field) {
  std::map<std::string, std::string> names_by_address;
  for (const Machine& machine : machines) {
    const Result<std::vector<std::string>> addresses = cluster::Resolve(machine.BareHost());
    if (!addresses.ok()) {
      return InvalidArgument(field, "host names that resolve, or --no-resolve",
                             addresses.error().message);
    }
    const std::string& address = addresses->front();
    const auto [other, is_new] =
        names_by_address.emplace(fmt::format("{} {}", address, machine.port), machine.host);
    if (!is_new) {
      return InvalidArgument(
          field, "one address for each machine, or --no-resolve",
          fmt::format("{} and {} are both the address {}", other->second, machine.host, address));
    }
  }
  return {};
}

}  // namespace holdfast::cli
