#include "admin/live/workstation.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include <absl/strings/str_join.h>
#include <fmt/core.h>

#include "admin/live/executor.h"
#include "admin/live/observer.h"
#include "common/base/clock.h"
#include "common/base/status_macros.h"
#include "service/server/config.h"

namespace holdfast::admin {
namespace {

using cluster::AdminFolder;

std::vector<std::string> NotesOf(const Step& step, const Result<Effect>& result) {
  if (result.ok()) {
    return result->notes;
  }
  if (step.Is<UpdateFolder, RecordFounding, RetireRegion>()) {
    return {"could not " + step.Describe() + ": " + result.error().message};
  }
  return {};
}

bool IsGlobalProfile(const std::string& profile) {
  std::error_code ignored;
  const cluster::Path path = std::filesystem::weakly_canonical(profile, ignored);
  return path.filename() == cluster::kGlobalName && path.parent_path().filename() == "regions";
}

}  // namespace

Status Workstation::ReadTargets(const std::optional<std::string>& only) {
  HF_ASSIGN_OR_RETURN(const FolderFacts folder, ReadFolder(connections_));
  targets_ = folder.ListTargets(only);
  return {};
}

Result<std::unique_ptr<Workstation>> Workstation::OpenFolder(const std::string& path, Scope scope,
                                                             Notify notify) {
  const AdminFolder folder(path);
  const AdminFolder root = folder.ForRegion({});
  const bool has_all = root.HasRegions() && (scope == Scope::kAll ||
                                             (scope == Scope::kProfile && folder.region().empty()));
  if (!has_all) {
    HF_RETURN_IF_ERROR(folder.ReadManifest());
  }
  std::unique_ptr<Workstation> opened(
      new Workstation(root, std::nullopt, ReadApiOptions(root), std::move(notify)));
  opened->finds_regions_ = has_all;
  if (!folder.region().empty()) {
    opened->named_cluster_ = folder.region();
  }
  HF_RETURN_IF_ERROR(opened->ReadTargets(has_all ? std::nullopt : std::optional(folder.region())));
  if (opened->targets_.empty()) {
    return InvalidArgument("--profile", "a folder that `holdfast cluster init` has finished",
                           "repeat the `holdfast cluster init` that was interrupted");
  }
  HF_RETURN_IF_ERROR(opened->connections_.ReachSupervisors(opened->targets_.front().name));
  return opened;
}

Result<std::unique_ptr<Workstation>> Workstation::OpenMachine(const std::string& config,
                                                              Notify notify) {
  HF_ASSIGN_OR_RETURN(const server::Config read, server::ReadConfig(config, {}));
  HF_ASSIGN_OR_RETURN(const Machines machines,
                      cluster::ParseMachines(read.cluster_nodes, "cluster.nodes"));
  std::unique_ptr<Workstation> opened(
      new Workstation(std::nullopt, tls::TlsFiles{read.node_cert, read.node_key, read.node_ca},
                      UnavailableError("a machine has no token"), std::move(notify)));
  opened->targets_ = {{.name = {}, .machines = machines}};
  HF_RETURN_IF_ERROR(opened->connections_.ReachSupervisors({}));
  return opened;
}

Result<std::unique_ptr<Workstation>> Workstation::OpenService(const ApiAccess& access,
                                                              Notify notify) {
  std::optional<AdminFolder> root;
  if (const AdminFolder folder(access.profile);
      !access.profile.empty() && (folder.HasRegions() || folder.HasManifest())) {
    root = folder.ForRegion({});
  }
  std::unique_ptr<Workstation> opened(
      new Workstation(root, std::nullopt, access.options, std::move(notify)));
  opened->finds_regions_ = true;
  std::vector<Target>& targets = opened->targets_;
  const std::vector<std::string>& endpoints = access.options.endpoints;
  if (root.has_value()) {
    HF_RETURN_IF_ERROR(opened->ReadTargets(std::nullopt));
    // An element of the options' list may have several endpoints.
    if (!root->HasRegions() &&
        absl::StrJoin(targets.front().endpoints, ",") != absl::StrJoin(endpoints, ",")) {
      targets.front().endpoints = endpoints;
      targets.front().keeps_endpoints = true;
    }
  } else if (IsGlobalProfile(access.profile)) {
    return InvalidArgument(
        "--profile", "the profile of a region",
        "the global cluster does not know the regions, so the change would miss them");
  } else if (access.global_endpoints.empty()) {
    targets = {{.name = {}, .endpoints = endpoints, .keeps_endpoints = true}};
  } else {
    targets = {{.name = cluster::kGlobalName, .endpoints = access.global_endpoints},
               {.name = access.region, .endpoints = endpoints}};
  }
  return opened;
}

void Workstation::AskToInstallFolders(const Step& step) const {
  const AdminFolder folder = connections_.FolderOf(step.cluster);
  for (const Machine& machine : std::get<AskToInstall>(step.action).machines) {
    const std::string path = folder.CopyFor(machine);
    const char* next = folder.is_global() ? "install it there" : "start it there unless it runs";
    notify_({fmt::format("copy {} to {}, and {}", path, machine.host, next),
             {{"folder", path}, {"host", machine.host}}});
  }
}

Result<RunResult> Workstation::Run(Planner& planner, const RunOptions& options) {
  Change change(planner, Directory(targets_, finds_regions_),
                {CreateClaim(options.command), options.timeout, options.is_dry_run});
  Pacer pacer(notify_);
  std::string last_notice;
  // Scripts read the folder from the first notice, so the notes about it come later.
  std::vector<std::string> notes;
  const auto show_notes = [&] {
    for (const std::string& note : std::exchange(notes, {})) {
      notify_({note, {{"note", note}}});
    }
  };
  while (!change.outcome().has_value() && !(options.is_interrupted && options.is_interrupted())) {
    HF_ASSIGN_OR_RETURN(Facts facts, Observe(connections_, change.targets(), change.needs()));
    const std::vector<Step>& steps = change.Decide(std::move(facts), BootNow());
    for (const Step& step : steps) {
      if (step.Is<AskToInstall>()) {
        AskToInstallFolders(step);
        show_notes();
      } else if (!step.notice.empty() && std::exchange(last_notice, step.notice) != step.notice) {
        notify_({step.notice, {{"step", step.notice}}});
      }
    }
    const auto results = TakeSteps(connections_, change.facts(), steps);
    for (std::size_t i = 0; i < steps.size(); ++i) {
      notes.append_range(NotesOf(steps[i], results[i].value_or(Effect())));
    }
    change.OnResults(results, BootNow());
    if (!change.waiting_reason().empty()) {
      pacer.Pause(change.waiting_reason());
    }
  }
  show_notes();
  targets_ = change.targets();
  HF_RETURN_IF_ERROR(change.outcome().value_or(Status()));
  return RunResult{change.facts(), change.preview()};
}

}  // namespace holdfast::admin
