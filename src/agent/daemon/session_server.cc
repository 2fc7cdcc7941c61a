// Starts and stops the acceptor, the fronts and the session proxy of an agent.
#include "agent/daemon/session_server.h"

#include <utility>

#include "agent/daemon/peer_process.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/grpc/library_log.h"
#include "common/http/monitoring.h"
#include "common/metrics/metric_families.h"
#include "common/net/listen.h"
#include "service/front/resp/resp_front.h"

namespace holdfast::agent_daemon {
namespace {

constexpr std::size_t kConnectionsMax = 65'536;
// How long each front may take to send its remaining responses when the agent stops.
constexpr Duration kShutdownGrace = Millis(500);

}  // namespace

SessionServer::SessionServer() : acceptor_(std::bind_front(&SessionServer::OnAccepted, this)) {
  rpc::RedirectLibraryLog();
}

Result<std::unique_ptr<SessionServer>> SessionServer::Open(AgentSocket socket,
                                                           SessionServerOptions options) {
  std::unique_ptr<SessionServer> server(new SessionServer());
  server->acceptor_.Listen(std::move(socket));
  HF_RETURN_IF_ERROR(server->Listen(Protocol::kGrpc, options.grpc));
  HF_RETURN_IF_ERROR(server->Listen(Protocol::kHttp, options.http));
  HF_RETURN_IF_ERROR(server->Listen(Protocol::kResp, options.resp));
  HF_RETURN_IF_ERROR(server->StartRunner(options));
  HF_RETURN_IF_ERROR(server->StartFronts(options));
  return server;
}

SessionServer::~SessionServer() {
  if (runner_ != nullptr) {
    runner_->IgnoreCloses();
  }
  acceptor_.Stop();
  if (resp_ != nullptr) {
    resp_->Stop(kShutdownGrace);
    http_->Stop(kShutdownGrace);
  }
  if (runner_ != nullptr) {
    runner_->Stop();
  }
}

std::string SessionServer::Metrics() const {
  metrics::MetricFamilies families;
  telemetry_.redis_refusals().AddMetric("holdfast_agent_redis_refusals_total", families);
  return runner_->Metrics() + families.Text();
}

Status SessionServer::Listen(Protocol protocol, const std::string& address) {
  if (address.empty()) {
    return {};
  }
  const Result<net::ListeningSocket> socket = net::Listen(address);
  if (!socket.ok()) {
    return socket.error();
  }
  acceptor_.Listen(FileDescriptor(socket->descriptor), protocol);
  addresses_[static_cast<std::size_t>(protocol)] = net::WithPort(address, socket->port);
  return {};
}

Status SessionServer::StartRunner(SessionServerOptions& options) {
  std::string note;
  Result<SessionsFile> saved = SessionsFile::Open(options.sessions_file, BootId(), note);
  if (!saved.ok()) {
    return saved.error();
  }
  Result<sessions::SavedState> restored =
      sessions::DecodeRecords(saved->records(), options.proxy.grace);
  if (!restored.ok()) {
    note = restored.error().message;
    restored = sessions::SavedState();
    if (const Status cleared = saved->Clear(); !cleared.ok()) {
      return cleared;
    }
  }
  if (!note.empty()) {
    log::Warning(
        "cannot restore the saved sessions, so they will expire on the server file={} error=\"{}\"",
        options.sessions_file, note);
  } else if (!restored->shared_sessions.empty()) {
    log::Info("agent restored its saved state sessions={} holds={}",
              restored->shared_sessions.size(), restored->holds.size());
  }
  runner_ =
      std::make_unique<ProxyRunner>(std::move(options.proxy), std::move(options.credential),
                                    ProxyRunner::Storage{std::move(*saved), std::move(*restored)},
                                    clock_, queue_, std::move(options.hooks));
  return {};
}

Status SessionServer::StartFronts(SessionServerOptions& options) {
  authenticator_ = std::make_unique<api::Authenticator>(
      api::Authenticator::Create({.identities = {}, .passes_on = true}).value());
  http::HttpFrontOptions http;
  http.loop = {.telemetry = &telemetry_,
               .quota = &coordinator_,
               .members = options.members,
               .agent_hooks = this};
  http.other_methods = std::move(options.extra_methods);
  for (const std::string_view path :
       {http::kMetricsPath, http::kAllowPath, http::kCheckPath, http::kCheckHeadersPath}) {
    http.calls.other_routes.emplace(path, agent::MakeHttpHandler(options.http_api));
  }
  http.calls.check_health = options.http_api.check_health;
  http.calls.check_ready = options.http_api.check_ready;
  http.calls.listeners[http::kHttp1Listener].is_loopback = true;
  http.limits.max_connections = kConnectionsMax;
  http.limits.max_http1_connections = kConnectionsMax;
  // The kernel reports when a local process ends, and one that is paused must not seem to be gone.
  http.limits.keepalive_time = Duration::zero();
  auto http_front = http::HttpFront::Start(*runner_, clock_, *authenticator_, nullptr, http);
  if (!http_front.ok()) {
    return http_front.error();
  }
  http_ = std::move(*http_front);
  resp_ = resp::StartRespFront({*runner_, clock_, *authenticator_, nullptr, &telemetry_,
                                &coordinator_, kConnectionsMax, this},
                               std::move(options.resp_extras));
  return {};
}

void SessionServer::OnAccepted(Protocol protocol, const front::AcceptedConnection& accepted) {
  runner_->OnConnectionOpened(accepted.connection, accepted.on_socket
                                                       ? FindPeerProcess(accepted.descriptor)
                                                       : std::nullopt);
  switch (protocol) {
    case Protocol::kGrpc:
      return http_->Adopt(accepted, http::kMainListener);
    case Protocol::kHttp:
      return http_->Adopt(accepted, http::kHttp1Listener);
    case Protocol::kResp:
      return resp_->Adopt(accepted);
  }
}

}  // namespace holdfast::agent_daemon
