#include "service/cluster/supervisor/control_client.h"

#include <future>
#include <vector>

#include "common/base/clock.h"
#include "common/base/status_macros.h"
#include "holdfast/cluster/supervisor.pb.h"
#include "service/cluster/supervisor/messages.h"

namespace holdfast::cluster {
namespace {

// It is longer than the supervisor's own call to etcd.
constexpr Duration kRequestTimeout = Seconds(8);

}  // namespace

Contact ControlClient::RequestReport(const Machine& machine, Duration timeout) {
  wire::ReportRequest request;
  if (!caller_.name.empty()) {
    request.set_caller(FormatMachines({caller_}));
  }
  wire::Report message;
  const Status called =
      channels_.Call(machine.Address(Port::kSupervisor),
                     "/holdfast.cluster.wire.Supervisor/GetReport", request, message, timeout);
  if (!called.ok()) {
    return {machine, std::nullopt, called.error().message};
  }
  const Result<Report> report = ReadReport(message);
  if (!report.ok()) {
    return {machine, std::nullopt, report.error().message};
  }
  return {machine, *report, {}, report->time - WallNow()};
}

ReportRequester ControlClient::CreateRequester(Duration timeout) {
  return [this, timeout](const Machines& machines) {
    std::vector<std::future<Contact>> pending;
    for (const Machine& machine : machines) {
      pending.push_back(
          std::async(std::launch::async, &ControlClient::RequestReport, this, machine, timeout));
    }
    std::vector<Contact> contacts;
    for (std::future<Contact>& contact : pending) {
      contacts.push_back(contact.get());
    }
    return contacts;
  };
}

Observation ControlClient::Survey(const Machines& machines, Duration timeout,
                                  const std::string& region) {
  return SurveyMachines(machines, CreateRequester(timeout), region);
}

Status ControlClient::Send(const Machine& machine, const char* method,
                           const google::protobuf::MessageLite& request) {
  wire::Empty response;
  return channels_.Call(machine.Address(Port::kSupervisor), method, request, response,
                        kRequestTimeout);
}

Status ControlClient::GrantPermit(const Machine& machine, const std::string& volumes,
                                  const std::string& token_memory) {
  wire::PermitRequest request;
  request.set_volumes(volumes);
  request.set_token_memory(token_memory);
  return Send(machine, "/holdfast.cluster.wire.Supervisor/GrantPermit", request);
}

Result<StoredRecord> ControlClient::GetRecord(const Machine& through) {
  wire::StoredRecord response;
  HF_RETURN_IF_ERROR(channels_.Call(through.Address(Port::kSupervisor),
                                    "/holdfast.cluster.wire.Supervisor/GetRecord", wire::Empty(),
                                    response, kRequestTimeout));
  return ReadStoredRecord(response);
}

Status ControlClient::StoreRecord(const Machine& through, const std::string& holder,
                                  const std::string& text, std::int64_t revision) {
  wire::StoredRecord request;
  request.set_holder(holder);
  request.set_text(text);
  request.set_revision(revision);
  return Send(through, "/holdfast.cluster.wire.Supervisor/StoreRecord", request);
}

Status ControlClient::StoreMachines(const Machine& through, const Machines& machines,
                                    std::int64_t revision, const std::string& holder) {
  wire::StoreMachinesRequest request;
  request.set_machines(FormatMachines(machines));
  request.set_revision(revision);
  request.set_holder(holder);
  return Send(through, "/holdfast.cluster.wire.Supervisor/StoreMachines", request);
}

Status ControlClient::RemoveMember(const Machine& through, std::uint64_t member_id,
                                   const std::string& holder) {
  wire::RemoveMemberRequest request;
  request.set_member_id(member_id);
  request.set_holder(holder);
  return Send(through, "/holdfast.cluster.wire.Supervisor/RemoveMember", request);
}

Result<MachineCertificates> ControlClient::GetCertificates(const Machine& machine) {
  wire::Certificates response;
  HF_RETURN_IF_ERROR(channels_.Call(machine.Address(Port::kSupervisor),
                                    "/holdfast.cluster.wire.Supervisor/GetCertificates",
                                    wire::Empty(), response, kRequestTimeout));
  return MachineCertificates{response.node(),    response.api(),   response.issuer(), 0,
                             response.node_ca(), response.api_ca()};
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

Status ControlClient::ReplaceCredentials(const Machine& machine, const CredentialTexts& files,
                                         const std::string& holder) {
  wire::Credentials request;
  request.mutable_files()->insert(files.begin(), files.end());
  request.set_holder(holder);
  return Send(machine, "/holdfast.cluster.wire.Supervisor/ReplaceCredentials", request);
}

Status ControlClient::ReplaceAdminToken(const Machine& machine, const std::string& token_line) {
  wire::AdminToken request;
  request.set_line(token_line);
  return Send(machine, "/holdfast.cluster.wire.Supervisor/ReplaceAdminToken", request);
}

}  // namespace holdfast::cluster
