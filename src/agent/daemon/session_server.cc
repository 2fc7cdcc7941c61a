#include "agent/daemon/session_server.h"

#include <utility>

#include "common/base/log.h"
#include "common/net/listen.h"
#include "service/front/resp/resp_front.h"

namespace holdfast::agent_host {
namespace {

constexpr std::size_t kConnectionsMax = 65'536;
// For answers that are on their way.
constexpr Duration kStopTime = Millis(500);

}  // namespace

Host::Host()
    : door_({.arrived = std::bind_front(&Host::OnArrival, this),
             .closed = std::bind_front(&Host::Closed, this)}) {}

Result<std::unique_ptr<Host>> Host::Open(AgentSocket socket, HostOptions options) {
  std::unique_ptr<Host> host(new Host());
  host->door_.Listen(std::move(socket));
  Status status = host->Listen(Protocol::kGrpc, options.grpc);
  status = status.ok() ? host->Listen(Protocol::kHttp, options.http) : status;
  status = status.ok() ? host->Listen(Protocol::kResp, options.resp) : status;
  status = status.ok() ? host->StartRunner(options) : status;
  status = status.ok() ? host->StartFronts(options) : status;
  return status.ok() ? Result<std::unique_ptr<Host>>(std::move(host)) : status.error();
}

Host::~Host() {
  if (runner_ != nullptr) {
    runner_->KeepAll();
  }
  door_.Stop();
  if (resp_ != nullptr) {
    resp_->Stop(kStopTime);
    http_->Stop(kStopTime);
    grpc_->Stop(kStopTime);
  }
  if (runner_ != nullptr) {
    runner_->Stop();
  }
}

Status Host::Listen(Protocol protocol, const std::string& address) {
  if (address.empty()) {
    return {};
  }
  const Result<net::ListeningSocket> socket = net::Listen(address);
  if (!socket.ok()) {
    return socket.error();
  }
  door_.Listen(FileDescriptor(socket->descriptor), protocol);
  addresses_[static_cast<std::size_t>(protocol)] = net::WithPort(address, socket->port);
  return {};
}

Status Host::StartRunner(HostOptions& options) {
  std::string note;
  Result<SavedFile> saved = SavedFile::Open(options.saved_file, BootId(), note);
  if (!saved.ok()) {
    return saved.error();
  }
  Result<sidecar::Restored> restored = sidecar::Restore(saved->records(), options.sidecar.grace);
  if (!restored.ok()) {
    note = restored.error().message;
    restored = sidecar::Restored();
    if (const Status cleared = saved->Clear(); !cleared.ok()) {
      return cleared;
    }
  }
  if (!note.empty()) {
    log::Warning("the sessions of the last start are left to expire file={} error=\"{}\"",
                 options.saved_file, note);
  } else if (!restored->tenants.empty()) {
    log::Info("agent takes up sessions={} holds={}", restored->tenants.size(),
              restored->holds.size());
  }
  runner_ = std::make_unique<SidecarRunner>(
      std::move(options.sidecar), std::move(options.credential),
      SidecarRunner::Memory{std::move(*saved), std::move(*restored)}, clock_, queue_,
      std::move(options.hooks));
  return {};
}

Status Host::StartFronts(HostOptions& options) {
  authenticator_ = std::make_unique<api::Authenticator>(
      api::Authenticator::Create({.identities = {}, .passes_on = true}).value());
  const front::LoopOptions loop{
      .telemetry = &telemetry_, .quota = &desk_, .members = options.members, .agency = this};
  grpc_front::GrpcFrontOptions grpc;
  grpc.loop = loop;
  grpc.others = std::move(options.other_methods);
  auto grpc_front =
      grpc_front::GrpcFront::Start(*runner_, queue_, clock_, *authenticator_, nullptr, grpc);
  if (!grpc_front.ok()) {
    return grpc_front.error();
  }
  grpc_ = std::move(*grpc_front);
  http::HttpFrontOptions http;
  http.loop = loop;
  http.calls.other_loads = [] { return std::vector<observe::FrontLoad>(); };
  http.calls.other_routes =
      [this, others = std::move(options.other_routes)](
          const http::HttpRequest& request) -> std::optional<http::HttpResponse> {
    if (const Status socket = CheckSocket();
        !socket.ok() && http::PathOf(request.target) == "/healthz") {
      return http::ProblemResponse(socket.error());
    }
    return others ? others(request) : std::nullopt;
  };
  http.calls.check_host = true;
  http.limits.max_connections = kConnectionsMax;
  auto http_front = http::HttpFront::Start(*runner_, clock_, *authenticator_, nullptr, http);
  if (!http_front.ok()) {
    return http_front.error();
  }
  http_ = std::move(*http_front);
  resp_ = resp::StartRespFront(
      {*runner_, clock_, *authenticator_, nullptr, &telemetry_, &desk_, kConnectionsMax, this},
      std::move(options.resp_extras));
  return {};
}

void Host::OnArrival(Protocol protocol, const front::Arrival& arrival) {
  runner_->Connected(arrival.connection);
  switch (protocol) {
    case Protocol::kGrpc:
      return grpc_->Adopt(arrival);
    case Protocol::kHttp:
      return http_->Adopt(arrival);
    case Protocol::kResp:
      return resp_->Adopt(arrival);
  }
}

}  // namespace holdfast::agent_host
