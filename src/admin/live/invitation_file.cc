#include "admin/live/invitation_file.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "admin/live/connections.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/names.h"
#include "common/base/status_macros.h"
#include "service/cluster/setup/folder_texts.h"
#include "service/cluster/supervisor/invitation.h"
#include "service/cluster/supervisor/preflight.h"
#include "service/server/config.h"

namespace holdfast::admin {
namespace {

constexpr int kInvitationFormat = 1;

// A witness has the usual paths and no table [global], so only its CA says what it is.
std::string FindClusterName(const server::Config& config) {
  if (tls::IssuerOf(cluster::ReadOrEmpty(config.node_cert)).starts_with("Holdfast global CA")) {
    return cluster::kGlobalName;
  }
  return config.global_follow_voters ? config.global_region : "";
}

// Returns why not all listed machines that respond trust the CA, and updates the list.
std::string WhyNotAccepted(const cluster::Observation& seen, const std::string& own_name,
                           const std::string& authority, cluster::Machines& machines) {
  const cluster::Report* own = seen.ReportOf(own_name);
  if (own == nullptr || own->membership.phase != cluster::Phase::kVoter) {
    return "this machine is not a running voter, so the others do not believe it";
  }
  machines = own->membership.machines;
  for (const cluster::Machine& machine : machines) {
    const cluster::Report* report = seen.ReportOf(machine.name);
    if (report != nullptr &&
        !std::ranges::contains(report->accepted_invitations, tls::IssuerOf(authority))) {
      return machine.name + " has not accepted the invitation, which release 0.4.0 cannot do";
    }
  }
  return {};
}

Result<Invitation> InviteToCluster(const cluster::Path& config_path, Duration timeout,
                                   const Notify& notify) {
  HF_ASSIGN_OR_RETURN(const server::Config config, server::ReadConfig(config_path, {}));
  Invitation invitation{.cluster = FindClusterName(config),
                        .machines = {},
                        .certificate = {},
                        .key = {},
                        .node_ca = {}};
  HF_ASSIGN_OR_RETURN(invitation.machines,
                      cluster::ParseMachines(config.cluster_nodes, "cluster.nodes"));
  HF_ASSIGN_OR_RETURN(invitation.node_ca, cluster::ReadSmallFile(config.node_ca));
  tls::Authority authority;
  HF_ASSIGN_OR_RETURN(authority.key, tls::CreatePrivateKey());
  HF_ASSIGN_OR_RETURN(authority.certificate, tls::CreateAuthorityCertificate(
                                                 "Holdfast invitation " + Fingerprint(RandomId()),
                                                 authority.key, kInvitationLife));
  HF_ASSIGN_OR_RETURN(invitation.key, tls::CreatePrivateKey());
  HF_ASSIGN_OR_RETURN(const std::string public_key, tls::PublicKeyOf(invitation.key));
  HF_ASSIGN_OR_RETURN(invitation.certificate,
                      tls::IssueCertificate({.public_key = public_key,
                                             .common_name = cluster::kAdminCertificateName,
                                             .hosts = {},
                                             .for_client = true,
                                             .life = kInvitationLife},
                                            authority));
  HF_RETURN_IF_ERROR(cluster::OfferInvitation(config, authority.certificate));
  Supervisors supervisors({config.node_cert, config.node_key, config.node_ca},
                          /*wide_area=*/!invitation.cluster.empty());
  HF_RETURN_IF_ERROR(WaitUntil(notify, timeout, [&] {
    return WhyNotAccepted(supervisors.client.Survey(invitation.machines), config.node_name,
                          authority.certificate, invitation.machines);
  }));
  return invitation;
}

}  // namespace

Result<std::vector<Invitation>> Invite(const std::string& config, const std::string& path,
                                       Duration timeout, const Notify& notify) {
  HF_ASSIGN_OR_RETURN(const server::Config own, server::ReadConfig(config, {}));
  std::vector<cluster::Path> configs = {config};
  if (const cluster::Path voter =
          cluster::Path(config).parent_path() / cluster::kGlobalName / cluster::kConfigName;
      own.global_follow_voters && cluster::Exists(voter)) {
    configs.push_back(voter);
  }
  std::vector<Invitation> invitations;
  nlohmann::json json = {{"format", kInvitationFormat}};
  for (const cluster::Path& role : configs) {
    HF_ASSIGN_OR_RETURN(const Invitation invitation, InviteToCluster(role, timeout, notify));
    json["clusters"].push_back({{"name", invitation.cluster},
                                {"nodes", FormatMachines(invitation.machines)},
                                {"cert", invitation.certificate},
                                {"key", invitation.key},
                                {"node_ca", invitation.node_ca}});
    invitations.push_back(invitation);
  }
  HF_RETURN_IF_ERROR(cluster::WritePrivateFile(
      path, json.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n"));
  return invitations;
}

Result<std::vector<Invitation>> ReadInvitations(const std::string& path) {
  HF_ASSIGN_OR_RETURN(const std::string text, cluster::ReadSmallFile(path));
  const auto invalid = [&](const std::string& cause) {
    return InvalidArgument("--invitation", "a file from `holdfast cluster invite`",
                           path + " is not an invitation: " + cause);
  };
  std::vector<Invitation> invitations;
  try {
    const nlohmann::json json = nlohmann::json::parse(text);
    if (json.at("format") != kInvitationFormat) {
      return UnsupportedError(path + " was written by a later release of Holdfast");
    }
    for (const nlohmann::json& each : json.at("clusters")) {
      HF_ASSIGN_OR_RETURN(const cluster::Machines machines,
                          cluster::ParseMachines(each.at("nodes").get<std::string>(), path));
      invitations.push_back(
          {each.at("name"), machines, each.at("cert"), each.at("key"), each.at("node_ca")});
    }
  } catch (const nlohmann::json::parse_error& error) {
    // The library's own message quotes the text, which has a key.
    return invalid("its JSON is damaged at byte " + std::to_string(error.byte));
  } catch (const nlohmann::json::exception& error) {
    return invalid(error.what());
  }
  for (const Invitation& invitation : invitations) {
    // The name becomes that of a folder.
    if (!invitation.cluster.empty() && !names::ValidateLabel(invitation.cluster, "name").ok()) {
      return invalid("the name of a region is not valid");
    }
    HF_RETURN_IF_ERROR(cluster::CheckValidity(path, invitation.certificate));
  }
  if (invitations.empty()) {
    return invalid("it has no cluster");
  }
  return invitations;
}

}  // namespace holdfast::admin
