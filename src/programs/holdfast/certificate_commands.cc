// The commands of `holdfast cluster` that are about certificates: renew and replace-ca, and invite
// and adopt, which replace a lost workstation.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "admin/live/adoption.h"
#include "admin/live/observer.h"
#include "admin/plan/certificate_planners.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/admin_command.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cli {
namespace {

constexpr const char* kHostsHelp =
    "All machines of the cluster, or of all regions and witnesses, as HOST[:PORT], to confirm them";
constexpr Duration kResponseWait = Seconds(60);

struct CertificateOptions {
  AdminOptions admin;
  std::vector<std::string> hosts;
  bool clients_ready = false;
  std::optional<std::uint64_t> stop_after;
  std::vector<std::string> invitations;
  std::string file;
  std::string directory = "holdfast-cluster";
  std::string ca;
};

// Regions can have more machines in all than one list may have.
Result<cluster::Machines> ParseConfirmedHosts(const CertificateOptions& options) {
  const std::vector<std::string> texts = absl::StrSplit(
      absl::StrJoin(options.hosts, ","), absl::ByAnyChar(", \t\r\n"), absl::SkipEmpty());
  cluster::Machines hosts;
  for (const std::string& text : texts) {
    HF_ASSIGN_OR_RETURN(const cluster::Machines host, cluster::ParseMachines(text, "HOST"));
    hosts.push_back(host.front());
  }
  return hosts;
}

Result<int> RenewCertificates(const Invocation& invocation, const CertificateOptions& options) {
  HF_ASSIGN_OR_RETURN(const auto workstation, OpenWorkstation(invocation, options.admin,
                                                              admin::Workstation::Scope::kProfile));
  admin::RenewPlanner planner;
  HF_ASSIGN_OR_RETURN(
      const admin::RunResult result,
      workstation->Run(planner, RunOptionsOf(invocation, {}, options.admin.dry_run)));
  if (options.admin.dry_run) {
    return PrintSteps(invocation, result.preview);
  }
  std::vector<Object> rows;
  bool all_renewed = true;
  for (const auto& [cluster, machine, renewed] : planner.renewals()) {
    all_renewed = all_renewed && renewed.ok();
    rows.push_back(
        {{"name", machine},
         {"renewed", renewed.ok()},
         {"note", !renewed.ok()                    ? renewed.error().message
                  : renewed->keeps_api_certificate ? "tls.cert is from another CA, and stays"
                                                   : ""}});
    if (result.facts.has_regions()) {
      rows.back().insert(rows.back().begin(), {"cluster", cluster});
    }
  }
  Print(invocation.format, {{"days", result.facts.folder.days}, {"machines", std::move(rows)}});
  return static_cast<int>(all_renewed ? kDone : kNotAcquired);
}

// `clients_next` says how to go on once the clients have the new CA.
Result<int> RunCaReplacement(const Invocation& invocation, const CertificateOptions& options,
                             const std::string& clients_next) {
  using Ending = admin::ReplaceCaPlanner::Ending;
  HF_ASSIGN_OR_RETURN(const cluster::Machines hosts, ParseConfirmedHosts(options));
  HF_ASSIGN_OR_RETURN(const auto workstation,
                      OpenWorkstation(invocation, options.admin, admin::Workstation::Scope::kAll));
  admin::ReplaceCaPlanner planner({hosts, options.clients_ready, options.stop_after,
                                   options.admin.timeout.value_or(kResponseWait)},
                                  admin::CreateClaim({}).owner());
  const auto run = RunOptionsOf(invocation, options.admin.timeout, options.admin.dry_run);
  HF_ASSIGN_OR_RETURN(const admin::RunResult result, workstation->Run(planner, run));
  if (run.is_dry_run) {
    return PrintSteps(invocation, result.preview);
  }
  std::string next = "give the clients ca.pem again, so that they refuse the old CA";
  if (planner.ending() == Ending::kStopped) {
    next = "bring all regions to this step, and repeat the command with the next";
  } else if (planner.ending() == Ending::kAwaitsClients) {
    next = "other machines are locked out; give every client the new ca.pem from " +
           workstation->root().string() + ", and " + clients_next;
  }
  const bool is_finished = planner.ending() == Ending::kFinished;
  Print(invocation.format, {{"finished", is_finished}, {"next", next}});
  return static_cast<int>(is_finished ? kDone : kNotAcquired);
}

Result<int> ReplaceCa(const Invocation& invocation, const CertificateOptions& options) {
  return RunCaReplacement(invocation, options, "repeat the command with --clients-ready");
}

Result<int> InviteWorkstation(const Invocation& invocation, const CertificateOptions& options) {
  const std::string config =
      options.admin.config.empty()
          ? cluster::Path(cluster::kServicePaths.config_folder) / cluster::kConfigName
          : cluster::Path(options.admin.config);
  HF_ASSIGN_OR_RETURN(
      const auto invitations,
      admin::Invite(config, options.file, options.admin.timeout.value_or(kResponseWait),
                    NotifierOf(invocation)));
  std::vector<Object> rows;
  for (const admin::Invitation& invitation : invitations) {
    rows.push_back({{"machines", FormatMachines(invitation.machines)}});
    if (!invitation.cluster.empty()) {
      rows.back().insert(rows.back().begin(), {"cluster", invitation.cluster});
    }
  }
  Print(invocation.format,
        {{"invitation", options.file},
         {"clusters", std::move(rows)},
         {"next",
          "move this secret file to the new workstation, and run `holdfast cluster adopt "
          "HOST,... --invitation FILE` there within a day"}});
  return static_cast<int>(kDone);
}

Result<int> AdoptCluster(const Invocation& invocation, const CertificateOptions& given) {
  admin::AdoptionRequest request{.invitations = {},
                                 .hosts = {},
                                 .api_ca = {},
                                 .timeout = given.admin.timeout.value_or(kResponseWait),
                                 .is_dry_run = given.admin.dry_run};
  HF_ASSIGN_OR_RETURN(request.hosts, ParseConfirmedHosts(given));
  for (const std::string& path : given.invitations) {
    HF_ASSIGN_OR_RETURN(const auto invitations, admin::ReadInvitations(path));
    request.invitations.append_range(invitations);
  }
  if (!given.ca.empty()) {
    HF_ASSIGN_OR_RETURN(request.api_ca, cluster::ReadSmallFile(given.ca));
  }
  CertificateOptions options = given;
  options.admin.profile = cluster::Path(given.directory) / cluster::kAdminName;
  HF_ASSIGN_OR_RETURN(
      std::vector<std::string> steps,
      admin::Adopt(request, cluster::AdminFolder(options.admin.profile), NotifierOf(invocation)));
  if (request.is_dry_run) {
    steps.emplace_back("replace the CAs, which restarts each machine three times");
    return PrintSteps(invocation, steps);
  }
  return RunCaReplacement(invocation, options,
                          "run `holdfast cluster replace-ca " + absl::StrJoin(given.hosts, ",") +
                              " --clients-ready --profile " +
                              cluster::QuoteForShell(options.admin.profile) + "`");
}

Action BindCommand(const std::shared_ptr<CertificateOptions>& options,
                   Result<int> (*command)(const Invocation&, const CertificateOptions&)) {
  return WithErrors(
      [options, command](const Invocation& invocation) { return command(invocation, *options); });
}

void AddWorkstationCommands(CommandLine& line, const std::shared_ptr<CertificateOptions>& options) {
  line.Local("cluster invite", "",
             "Let a new workstation become the administrator, after the old one was lost. Run it "
             "as root on one machine that votes. It writes a secret file for `holdfast cluster "
             "adopt`, which works for a day.")
      .Path("FILE", options->file, "The file to write")
      .Required()
      .Path("--config", options->admin.config,
            "The machine's configuration file (/etc/holdfast/holdfast.toml)")
      .Time("--timeout", options->admin.timeout, "How long to wait for the other machines (1m)")
      .Example("sudo holdfast cluster invite invitation.json")
      .Exits({})
      .Run(BindCommand(options, InviteWorkstation));
  line.Local("cluster adopt", "",
             "Write a new administrator's folder for a running cluster. It revokes the lost "
             "administrator's token, and runs `holdfast cluster replace-ca`, which locks the lost "
             "folder out. Holders keep their locks.")
      .Texts("HOST", options->hosts, kHostsHelp)
      .Paths("--invitation", options->invitations,
             "The file from `holdfast cluster invite`; with regions, one from each; repeatable")
      .Required()
      .Path("--dir", options->directory, "Directory for the folders (holdfast-cluster)")
      .Path("--ca", options->ca, "A client's ca.pem, if the API's certificates are your own")
      .Number("--stop-after", options->stop_after,
              "As for `holdfast cluster replace-ca`; for regions with an external tier")
      .Time("--timeout", options->admin.timeout, "How long to wait for each step (10m)")
      .Flag("--dry-run", options->admin.dry_run, kDryRunHelp)
      .Example("holdfast cluster adopt a.example,b.example,c.example --invitation invitation.json")
      .Exits({kNotAcquired, kOutcomeUnknown})
      .Run(BindCommand(options, AdoptCluster));
}

}  // namespace

void AddCertificateCommands(CommandLine& line) {
  const auto options = std::make_shared<CertificateOptions>();
  AddAdminCommand(line, "cluster renew",
                  "Issue new certificates for the keys of all machines, and install them "
                  "without a restart. It also updates their folders here. Repeat it for a "
                  "machine that was unreachable.",
                  options->admin)
      .Flag("--dry-run", options->admin.dry_run, kDryRunHelp)
      .Example("holdfast cluster renew")
      .Exits({kNotAcquired})
      .Run(BindCommand(options, RenewCertificates));
  AddAdminCommand(
      line, "cluster replace-ca",
      "Replace both CAs and all keys, which locks out every other machine. The machines "
      "restart one at a time, and holders keep their locks. The command then exits with "
      "75 until you confirm that the clients have the new CA file.",
      options->admin)
      .Texts("HOST", options->hosts, kHostsHelp)
      .Flag("--clients-ready", options->clients_ready, "Every client trusts the new ca.pem")
      .Number("--stop-after", options->stop_after,
              "The last step for the nodes' CA, from 1 to 3; for regions with an external tier")
      .Time("--timeout", options->admin.timeout, "How long to wait for each step (10m)")
      .Flag("--dry-run", options->admin.dry_run, kDryRunHelp)
      .Example("holdfast cluster replace-ca a.example,b.example,c.example")
      .Exits({kNotAcquired, kOutcomeUnknown})
      .Run(BindCommand(options, ReplaceCa));
  AddWorkstationCommands(line, options);
}

}  // namespace holdfast::cli
