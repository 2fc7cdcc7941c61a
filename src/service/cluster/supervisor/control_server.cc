#include "service/cluster/supervisor/control_server.h"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>

#include <fmt/core.h>
#include <grpcpp/grpcpp.h>
#include <unistd.h>

#include "common/auth/token_hash.h"
#include "common/auth/token_memory.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/grpc/grpc_listener.h"
#include "common/tls/certificates.h"
#include "common/tls/tls_context.h"
#include "holdfast/cluster/supervisor.grpc.pb.h"
#include "service/cluster/supervisor/blocked_streams.h"
#include "service/cluster/supervisor/data_directory.h"
#include "service/cluster/supervisor/etcd_admin.h"
#include "service/cluster/supervisor/files.h"
#include "service/cluster/supervisor/invitation.h"
#include "service/cluster/supervisor/machine_settings.h"
#include "service/cluster/supervisor/messages.h"
#include "service/cluster/supervisor/preflight.h"
#include "service/cluster/supervisor/renewals.h"
#include "service/cluster/supervisor/send_buffers.h"
#include "service/server/api_certificate.h"
#include "service/server/machine_monitor.h"

namespace holdfast::cluster {
namespace {

using grpc::ServerContext;

grpc::Status ToGrpc(const Status& status) {
  if (status.ok()) {
    return grpc::Status::OK;
  }
  return {status.error().code == ErrorCode::kInvalidArgument
              ? grpc::StatusCode::INVALID_ARGUMENT
              : grpc::StatusCode::FAILED_PRECONDITION,
          status.error().message};
}

std::string Authorize(const std::vector<std::string>& names) {
  return std::any_of(names.begin(), names.end(),
                     [](const std::string& name) {
                       return name == kNodeCertificateName || name == kAdminCertificateName;
                     })
             ? ""
             : "the certificate belongs to neither a node nor the administrator";
}

// The certificate of a removed machine stays valid, and a machine may have any name.
bool IsAdministrator(const ServerContext& context) {
  const auto names = context.auth_context()->FindPropertyValues("x509_common_name");
  return names.size() == 1 && names[0] == kAdminCertificateName &&
         context.auth_context()->FindPropertyValues("x509_subject_alternative_name").empty();
}

grpc::Status NotAdministrator() {
  return {grpc::StatusCode::PERMISSION_DENIED, "only the administrator may do this"};
}

Status CheckReplacement(const std::string& path, const std::string& key_path,
                        const std::string& certificate) {
  if (!tls::HaveSameKey(ReadOrEmpty(path), certificate)) {
    return InvalidArgument("", "", "the new certificate is not for the key of " + path);
  }
  if (path == key_path) {
    return InvalidArgument("", "", path + " also contains the key, so it is not replaced");
  }
  return CheckValidity("the new " + path, certificate);
}

// A machine that has belonged to a cluster ignores a permit, and its node may be writing the file.
Status TakeOverRevocations(const DataDirectory& directory, const std::string& token_memory) {
  if (token_memory.empty()) {
    return {};
  }
  const Result<auth::TokenMemory> memory = auth::TokenMemory::Parse(token_memory);
  if (!memory.ok()) {
    return InvalidArgument("", "", "cannot read the revoked tokens: " + memory.error().message);
  }
  HF_ASSIGN_OR_RETURN(const std::optional<Membership> membership, directory.ReadMembership());
  HF_ASSIGN_OR_RETURN(const DataDirectory::Contents contents, directory.ReadContents());
  if (membership.has_value() || contents.has_node_data) {
    return {};
  }
  return directory.RevokeFileTokens(memory->ListRevoked());
}

// The configuration is read again, because a reload may have changed the identities.
Status StoreAdminToken(const std::string& config_path, const std::string& line) {
  if (auth::LineOfHash(auth::HashOfLine(line)) != line) {
    return InvalidArgument("", "", "the new token must have the form sha256:HEX");
  }
  HF_ASSIGN_OR_RETURN(const server::Config config, server::ReadConfig(config_path, {}));
  const auto admin = std::ranges::find(config.identities, "admin", &api::Identity::name);
  if (admin == config.identities.end()) {
    return InvalidArgument("", "", config_path + " has no identity with the name admin");
  }
  if (admin->token_file.size() != 1) {
    return InvalidArgument(
        "", "",
        fmt::format("the identity admin in {} must have exactly one token_file, but has {}",
                    config_path, admin->token_file.size()));
  }
  return StoreFile(admin->token_file.front(), line + "\n");
}

class GrpcControlServer final : public ControlServer, public wire::Supervisor::Service {
 public:
  GrpcControlServer(const MachineSetup& setup, SharedState& shared, tls::PemData pems)
      : setup_(setup),
        shared_(shared),
        channels_(setup.node_files(), {}, setup.config.cluster_round_trip > Duration::zero()),
        pems_(std::move(pems)),
        keys_(pems_) {}
  ~GrpcControlServer() override {
    listener_.Stop();
    if (server_ != nullptr) {
      server_->Shutdown(std::chrono::system_clock::now());
    }
  }
  GrpcControlServer(const GrpcControlServer&) = delete;
  GrpcControlServer& operator=(const GrpcControlServer&) = delete;

  Status Listen() {
    grpc::ServerBuilder builder;
    HF_RETURN_IF_ERROR(
        listener_.Listen(setup_.self().Address(Port::kSupervisor, setup_.etcd.listen_host), builder,
                         tls::MakeServerCredentials(&keys_, Authorize)));
    builder.RegisterService(this);
    builder.SetSyncServerOption(grpc::ServerBuilder::NUM_CQS, 1);
    server_ = builder.BuildAndStart();
    if (server_ == nullptr) {
      return UnavailableError("cannot start the supervisor's gRPC server");
    }
    listener_.Start();
    return {};
  }

  void Refresh() override {
    const std::lock_guard lock(install_mutex_);
    const Status renewed = server::RenewApiCertificate(setup_.config);
    if (std::exchange(renews_api_, renewed.ok()) && !renewed.ok()) {
      log::Error("cannot renew tls.cert error=\"{}\"", renewed.error().message);
    }
    static_cast<void>(ReloadTls());  // The node reads the same files, and logs an error.
    std::vector<std::string> warnings;
    for (const journal::etcd::MachineAlarm& alarm : monitor_.Check(0).alarms) {
      warnings.push_back(alarm.message + "; " + alarm.next_step);
    }
    const std::lock_guard report_lock(report_mutex_);
    warnings_ = std::move(warnings);
  }

  void RestoreRenewals() override {
    const std::lock_guard lock(install_mutex_);
    const Status kept = KeepRenewals(setup_.config);
    if (std::exchange(keeps_renewals_, kept.ok()) && !kept.ok()) {
      log::Error("cannot keep the newest certificates error=\"{}\"", kept.error().message);
    }
  }

  void TrustInvitations() override {
    std::vector<std::string> valid;
    for (const std::string& text : shared_.invitations()) {
      if (const Result<std::string> parsed = ParseInvitation(text, WallNow()); parsed.ok()) {
        valid.push_back(*parsed);
      }
    }
    const std::lock_guard lock(install_mutex_);
    if (valid == invitations_) {
      return;
    }
    log::Warning("the invitations that this supervisor trusts have changed count={}", valid.size());
    invitations_ = std::move(valid);
    UpdateListener();
    const std::lock_guard report_lock(report_mutex_);
    accepted_invitations_.clear();
    for (const std::string& invitation : invitations_) {
      accepted_invitations_.push_back(tls::IssuerOf(invitation));
    }
  }

  grpc::Status GetReport(ServerContext* /*context*/, const wire::ReportRequest* request,
                         wire::Report* response) override {
    if (const Result<Machines> caller = ParseMachines(request->caller(), "caller"); caller.ok()) {
      shared_.AddCaller(caller->front(), BootNow());
    }
    Report report = shared_.report(BootNow());
    report.time = WallNow();
    report.invitation = ReadInvitation(setup_.config);
    // The rest is from the last round, but a buffer can fill in less time than that.
    const std::lock_guard lock(report_mutex_);
    const int port = setup_.self().port + static_cast<int>(Port::kEtcdPeers);
    report.has_blocked_stream = streams_.Update(FindFullSendBuffers(port), BootNow());
    report.needs_restart = ReadTrust() != trust_at_start_;
    report.warnings = warnings_;
    report.accepted_invitations = accepted_invitations_;
    WriteReport(report, *response);
    return grpc::Status::OK;
  }

  grpc::Status GrantPermit(ServerContext* /*context*/, const wire::PermitRequest* request,
                           wire::Empty* /*response*/) override {
    const std::lock_guard lock(install_mutex_);
    const Status taken =
        TakeOverRevocations(DataDirectory(setup_.config.data_dir), request->token_memory());
    if (taken.ok()) {
      shared_.GrantPermit(request->volumes(), BootNow());
    }
    return ToGrpc(taken);
  }

  grpc::Status GetRecord(ServerContext* /*context*/, const wire::Empty* /*request*/,
                         wire::StoredRecord* response) override {
    Result<StoredRecord> record = OwnMember().ReadRecord();
    if (!record.ok()) {
      return ToGrpc(record.error());
    }
    Result<View> view = OwnMember().ReadView(setup_.config.etcd_prefix);
    if (!view.ok()) {
      return ToGrpc(view.error());
    }
    record->view = std::move(*view);
    WriteStoredRecord(*record, *response);
    return grpc::Status::OK;
  }

  grpc::Status StoreRecord(ServerContext* /*context*/, const wire::StoredRecord* request,
                           wire::Empty* /*response*/) override {
    if (request->holder().size() > StoredRecord::kHolderBytesMax ||
        request->text().size() > StoredRecord::kTextBytesMax) {
      return ToGrpc(InvalidArgument("", "", "the record or the name of its holder is too long"));
    }
    return ToGrpc(OwnMember().StoreRecord(request->holder(), request->text(), request->revision()));
  }

  grpc::Status StoreMachines(ServerContext* /*context*/, const wire::StoreMachinesRequest* request,
                             wire::Empty* /*response*/) override {
    if (setup_.config.cluster_follow_nodes) {
      return ToGrpc(
          InvalidArgument("", "",
                          "this cluster follows cluster.nodes, so change that setting, or "
                          "cluster.replicas of the Helm chart"));
    }
    const Result<EtcdAdmin::Fence> fence = OwnMember().CheckHolder(request->holder());
    if (!fence.ok()) {
      return ToGrpc(fence.error());
    }
    const Result<Machines> machines = ParseMachines(request->machines(), "machines");
    return ToGrpc(machines.ok() ? OwnMember().StoreMachines(*machines, request->revision(), *fence)
                                : machines.error());
  }

  grpc::Status RemoveMember(ServerContext* /*context*/, const wire::RemoveMemberRequest* request,
                            wire::Empty* /*response*/) override {
    // etcd has no conditional removal, so a takeover just after this check does not stop it.
    if (const auto fence = OwnMember().CheckHolder(request->holder()); !fence.ok()) {
      return ToGrpc(fence.error());
    }
    log::Info("removing a member at the request of an administrator member={:x}",
              request->member_id());
    return ToGrpc(OwnMember().RemoveMember(request->member_id()));
  }

  grpc::Status GetCertificates(ServerContext* /*context*/, const wire::Empty* /*request*/,
                               wire::Certificates* response) override {
    const server::Config& config = setup_.config;
    // A file that also contains its key is never sent.
    const auto read = [](const std::string& path) {
      const Result<std::string> text = ReadSmallFile(path);
      return text.ok() && text->find("PRIVATE KEY") == std::string::npos ? *text : "";
    };
    response->set_node(read(config.node_cert));
    response->set_api(read(config.tls_cert));
    response->set_issuer(server::RenewsItself(config) ? read(server::ApiIssuerPath(config)) : "");
    response->set_node_ca(read(config.node_ca));
    response->set_api_ca(read(Path(config.tls_cert).replace_filename("api-ca.pem")));
    return grpc::Status::OK;
  }

  grpc::Status InstallCertificates(ServerContext* context, const wire::Certificates* request,
                                   wire::Empty* /*response*/) override {
    return IsAdministrator(*context) ? ToGrpc(ReplaceCertificates(*request)) : NotAdministrator();
  }

  grpc::Status GetSettings(ServerContext* context, const wire::Empty* /*request*/,
                           wire::Settings* response) override {
    if (!IsAdministrator(*context)) {
      return NotAdministrator();
    }
    const auto settings = ReadMachineSettings(setup_.config_path);
    if (!settings.ok()) {
      return ToGrpc(settings.error());
    }
    response->set_config(settings->config);
    response->set_folder(settings->folder);
    response->mutable_token_files()->insert(settings->token_files.begin(),
                                            settings->token_files.end());
    response->mutable_other_files()->insert(settings->other_files.begin(),
                                            settings->other_files.end());
    return grpc::Status::OK;
  }

  grpc::Status GetTokenMemory(ServerContext* /*context*/, const wire::Empty* /*request*/,
                              wire::TokenMemory* response) override {
    const Path path = Path(setup_.config.data_dir) / auth::TokenMemory::kFileName;
    const Result<std::string> text = Exists(path) ? ReadTextFile(path) : std::string();
    response->set_text(text.ok() ? *text : "");
    return text.ok() ? grpc::Status::OK : ToGrpc(text.error());
  }

  grpc::Status ReplaceCredentials(ServerContext* context, const wire::Credentials* request,
                                  wire::Empty* /*response*/) override {
    if (!IsAdministrator(*context)) {
      return NotAdministrator();
    }
    return ToGrpc(
        ReplaceFiles({request->files().begin(), request->files().end()}, request->holder()));
  }

  grpc::Status ReplaceAdminToken(ServerContext* context, const wire::AdminToken* request,
                                 wire::Empty* /*response*/) override {
    if (!IsAdministrator(*context)) {
      return NotAdministrator();
    }
    const std::lock_guard lock(install_mutex_);
    const Status stored = StoreAdminToken(setup_.config_path, request->line());
    if (stored.ok()) {
      log::Warning("the token of the identity admin was replaced");
      kill(getpid(), SIGHUP);
    }
    return ToGrpc(stored);
  }

 private:
  Status ReplaceFiles(const CredentialTexts& files, const std::string& holder) {
    const server::Config& config = setup_.config;
    const std::lock_guard lock(install_mutex_);
    // With the check under the lock, a former holder cannot overwrite the files of its successor.
    HF_RETURN_IF_ERROR(OwnMember().CheckHolder(holder));
    const auto after = [&](const char* name, const std::string& path) {
      return files.contains(name) ? files.at(name) : ReadOrEmpty(path);
    };
    // The machine must be able to start with the result.
    const std::string certificate = after("node.pem", config.node_cert);
    HF_RETURN_IF_ERROR(CheckValidity("the new node.cert", certificate));
    HF_RETURN_IF_ERROR(
        CheckNodeCertificate(setup_, certificate, after("node-ca.pem", config.node_ca)));
    if (config.node_cert == config.node_key ||
        (files.contains("api.key") && config.tls_cert == config.tls_key) ||
        !tls::HaveSameKey(certificate, after("node.key", config.node_key))) {
      return InvalidArgument("", "", "each certificate needs its key, in a file of its own");
    }
    HF_RETURN_IF_ERROR(StoreCredentials(config, files));
    if (files.contains("node.key")) {
      // The invited administrator has a certificate of the new CA by now.
      HF_RETURN_IF_ERROR(RemoveInvitation(config));
    }
    if (!is_restarting_) {
      is_restarting_ = ReadTrust() != trust_at_start_;
      log::Info("the credentials were replaced restart={}", is_restarting_);
      kill(getpid(), is_restarting_ ? kRestartSignal : SIGHUP);
    }
    return {};
  }

  Status ReplaceIssuer(const wire::Certificates& request) const {
    const std::string path = server::ApiIssuerPath(setup_.config);
    HF_RETURN_IF_ERROR(CheckReplacement(path, {}, request.issuer()));
    HF_RETURN_IF_ERROR(WritePrivateFile(path, request.issuer()));
    const auto days =
        static_cast<std::int64_t>(std::min<std::uint64_t>(request.api_days(), 36'500));
    return server::RenewApiCertificate(setup_.config, days * Seconds(86'400));
  }

  Status ReplaceCertificates(const wire::Certificates& request) {
    const server::Config& config = setup_.config;
    const std::lock_guard lock(install_mutex_);
    HF_RETURN_IF_ERROR(CheckReplacement(config.node_cert, config.node_key, request.node()));
    HF_RETURN_IF_ERROR(CheckNodeCertificate(setup_, request.node(), ReadOrEmpty(config.node_ca)));
    if (!request.issuer().empty()) {
      HF_RETURN_IF_ERROR(ReplaceIssuer(request));
    } else if (!request.api().empty()) {
      HF_RETURN_IF_ERROR(CheckReplacement(config.tls_cert, config.tls_key, request.api()));
      HF_RETURN_IF_ERROR(WritePrivateFile(config.tls_cert, request.api()));
    }
    HF_RETURN_IF_ERROR(WritePrivateFile(config.node_cert, request.node()));
    HF_RETURN_IF_ERROR(KeepRenewals(config));
    if (ReadOrEmpty(config.node_cert) != request.node()) {
      return InvalidArgument("", "",
                             "its certificate was issued later than the new one; check the clocks");
    }
    HF_RETURN_IF_ERROR(ReloadTls());
    log::Info("the certificates were renewed");
    return {};
  }

  EtcdAdmin OwnMember() { return {channels_, setup_.self().Address(Port::kEtcdClients)}; }

  // etcd reads its CA only at its start, and no listener closes connections that it has accepted.
  std::string ReadTrust() const {
    const server::Config& config = setup_.config;
    return ReadOrEmpty(config.node_ca) + ReadOrEmpty(config.node_key) +
           (config.global_follow_voters
                ? ReadOrEmpty(config.global_ca) + ReadOrEmpty(config.global_key)
                : "");
  }

  Status ReloadTls() {
    HF_ASSIGN_OR_RETURN(pems_, tls::ReadTlsFiles(setup_.node_files(), "node", "ca"));
    UpdateListener();
    return {};
  }

  // The invitations are in no file, so neither etcd nor the node trusts them.
  void UpdateListener() {
    tls::PemData pems = pems_;
    for (const std::string& invitation : invitations_) {
      pems.ca += "\n" + invitation;
    }
    keys_.Replace(std::move(pems));
  }

  const MachineSetup& setup_;
  SharedState& shared_;
  Channels channels_;
  tls::PemData pems_;  // The contents of the files when they were last usable.
  tls::ReloadableCertificate keys_;
  std::mutex install_mutex_;
  std::vector<std::string> invitations_;
  bool keeps_renewals_ = true;
  bool renews_api_ = true;
  bool is_restarting_ = false;
  const std::string trust_at_start_ = ReadTrust();
  SystemClock clock_;
  server::MachineMonitor monitor_{setup_.config, clock_};
  std::mutex report_mutex_;
  std::vector<std::string> warnings_;
  std::vector<std::string> accepted_invitations_;
  BlockedStreamDetector streams_;
  std::unique_ptr<grpc::Server> server_;
  net::GrpcListener listener_{{.name = "supervisor", .max_connections = 512}};
};

}  // namespace

Result<std::unique_ptr<ControlServer>> ControlServer::Start(const MachineSetup& setup,
                                                            SharedState& shared) {
  HF_ASSIGN_OR_RETURN(tls::PemData pems, tls::ReadTlsFiles(setup.node_files(), "node", "ca"));
  auto server = std::make_unique<GrpcControlServer>(setup, shared, std::move(pems));
  server->Refresh();
  HF_RETURN_IF_ERROR(server->Listen());
  return std::unique_ptr<ControlServer>(std::move(server));
}

}  // namespace holdfast::cluster
