#include "service/cluster/supervisor/control_client.h"

#include "common/base/clock.h"
#include "common/base/status_macros.h"
#include "holdfast/cluster/supervisor.pb.h"
#include "service/cluster/supervisor/messages.h"
#include "service/cluster/supervisor/survey.h"

namespace holdfast::cluster {
namespace {

// It is longer than the supervisor's own call to etcd.
constexpr Duration kRequestTimeout = Seconds(8);

}  // namespace

Contact ControlClient::RequestReport(const Machine& machine, Duration timeout) {
  wire::Report message;
  const Status called = channels_.Call(machine.Address(Port::kSupervisor),
                                       "/holdfast.cluster.wire.Supervisor/GetReport", wire::Empty(),
                                       message, timeout);
  if (!called.ok()) {
    return {machine, std::nullopt, called.error().message};
  }
  const Result<Report> report = ReadReport(message);
  if (!report.ok()) {
    return {machine, std::nullopt, report.error().message};
  }
  if (report->membership.name != machine.name) {
    return {machine, std::nullopt,
            machine.host + " runs as " + report->membership.name +
                "; check which folder was copied there"};
  }
  return {machine, *report, {}, report->time - WallNow()};
}

Observation ControlClient::Survey(const Machines& machines, Duration timeout) {
  return SurveyMachines(machines,
                        [&](const Machine& machine) { return RequestReport(machine, timeout); });
}

Status ControlClient::Send(const Machine& machine, const char* method,
                           const google::protobuf::MessageLite& request) {
  wire::Empty response;
  return channels_.Call(machine.Address(Port::kSupervisor), method, request, response,
                        kRequestTimeout);
}

Status ControlClient::GrantPermit(const Machine& machine, const std::string& volumes) {
  wire::PermitRequest request;
  request.set_volumes(volumes);
  return Send(machine, "/holdfast.cluster.wire.Supervisor/GrantPermit", request);
}

Status ControlClient::StoreMachines(const Machine& through, const Machines& machines,
                                    std::int64_t revision) {
  wire::StoreMachinesRequest request;
  request.set_machines(FormatMachines(machines));
  request.set_revision(revision);
  return Send(through, "/holdfast.cluster.wire.Supervisor/StoreMachines", request);
}

Status ControlClient::RemoveMember(const Machine& through, std::uint64_t member_id) {
  wire::RemoveMemberRequest request;
  request.set_member_id(member_id);
  return Send(through, "/holdfast.cluster.wire.Supervisor/RemoveMember", request);
}

Result<MachineCertificates> ControlClient::GetCertificates(const Machine& machine) {
  wire::Certificates response;
  HF_RETURN_IF_ERROR(channels_.Call(machine.Address(Port::kSupervisor),
                                    "/holdfast.cluster.wire.Supervisor/GetCertificates",
                                    wire::Empty(), response, kRequestTimeout));
  return MachineCertificates{response.node(), response.api(), response.issuer(), 0,
                             response.node_ca()};
}

Status ControlClient::InstallCertificates(const Machine& machine,
                                          const MachineCertificates& certificates) {
  wire::Certificates request;
  request.set_node(certificates.node);
  request.set_api(certificates.api);
  request.set_issuer(certificates.issuer);
  request.set_api_days(certificates.api_days);
  return Send(machine, "/holdfast.cluster.wire.Supervisor/InstallCertificates", request);
}

Result<MachineSettings> ControlClient::GetSettings(const Machine& machine) {
  wire::Settings response;
  HF_RETURN_IF_ERROR(channels_.Call(machine.Address(Port::kSupervisor),
                                    "/holdfast.cluster.wire.Supervisor/GetSettings", wire::Empty(),
                                    response, kRequestTimeout));
  return MachineSettings{response.config(),
                         response.folder(),
                         {response.token_files().begin(), response.token_files().end()},
                         {response.other_files().begin(), response.other_files().end()}};
}

Result<std::string> ControlClient::GetTokenMemory(const Machine& machine) {
  wire::TokenMemory response;
  HF_RETURN_IF_ERROR(channels_.Call(machine.Address(Port::kSupervisor),
                                    "/holdfast.cluster.wire.Supervisor/GetTokenMemory",
                                    wire::Empty(), response, kRequestTimeout));
  return response.text();
}

Status ControlClient::ReplaceCredentials(const Machine& machine, const CredentialTexts& files) {
  wire::Credentials request;
  request.mutable_files()->insert(files.begin(), files.end());
  return Send(machine, "/holdfast.cluster.wire.Supervisor/ReplaceCredentials", request);
}

}  // namespace holdfast::cluster
