// The part of `holdfast agent` that serves locks and sessions. It connects the acceptor, the
// fronts of a server (HTTP with gRPC, and RESP) and the session proxy, which takes the engine's
// place. The agent's quota requests are answered on the same listeners.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>

#include "agent/daemon/acceptor.h"
#include "agent/daemon/agent_socket.h"
#include "agent/daemon/proxy_runner.h"
#include "agent/quota/http_api.h"
#include "service/api/convert.h"
#include "service/front/front_handle.h"
#include "service/front/http/http_front.h"
#include "service/front/resp/command_extension.h"
#include "service/observe/telemetry.h"
#include "service/quota/coordinator_thread.h"

namespace holdfast::agent_daemon {

struct SessionServerOptions {
  sessions::Options proxy;
  Credential credential;
  std::string sessions_file;
  // Loopback listeners in addition to the Unix socket, as HOST:PORT. An empty one is off.
  std::string grpc;
  std::string http;
  std::string resp;
  // Serves /metrics, /v1/allow and /v1/check, and has the conditions for health and readiness.
  agent::HttpApi http_api;
  // These handle the requests for the agent's quota and gossip. Each may be empty.
  grpc_front::RawMethods extra_methods;
  resp::AgentExtras resp_extras;
  api::MemberList members;
  ProxyRunner::Hooks hooks;
};

class SessionServer final : private front::AgentHooks {
 public:
  // Restores the saved sessions and opens the listeners. No connection is accepted before Serve.
  static Result<std::unique_ptr<SessionServer>> Open(AgentSocket socket,
                                                     SessionServerOptions options);
  // Leaves all sessions and locks in place for the next start.
  ~SessionServer() override;
  SessionServer(const SessionServer&) = delete;
  SessionServer& operator=(const SessionServer&) = delete;

  void Serve() { acceptor_.Start(); }
  // Fails while clients cannot reach the socket. Thread-safe.
  Status CheckSocket() const { return acceptor_.CheckSocket(); }
  ProxyRunner& runner() { return *runner_; }
  // Returns the metrics of the sessions and the fronts. Thread-safe.
  std::string Metrics() const;
  // Returns HOST:PORT of a loopback listener with its real port, or an empty string if it is off.
  const std::string& address(Protocol protocol) const {
    return addresses_[static_cast<std::size_t>(protocol)];
  }

 private:
  SessionServer();
  Status StartRunner(SessionServerOptions& options);
  Status StartFronts(SessionServerOptions& options);
  Status Listen(Protocol protocol, const std::string& address);
  void OnAccepted(Protocol protocol, const front::AcceptedConnection& accepted);

  void OnConnectionClosed(engine::ConnectionId connection) override {
    runner_->OnConnectionClosed(connection);
  }
  engine::WatchHub& WatchesOf(const engine::Sender& sender,
                              const std::string& name_space) override {
    return runner_->WatchesOf(sender, name_space);
  }

  SystemClock clock_;
  std::unique_ptr<api::Authenticator> authenticator_;
  // The fronts require these two. Apart from the refusals of Redis commands they stay empty,
  // because the service refuses the requests that would use them when those come through an agent.
  observe::Telemetry telemetry_{{}};
  quota::CoordinatorThread coordinator_;
  rpc::Queue queue_;  // The runner uses it, so it is destroyed later.
  std::unique_ptr<ProxyRunner> runner_;
  Acceptor acceptor_;
  std::unique_ptr<http::HttpFront> http_;
  std::unique_ptr<front::FrontHandle> resp_;
  std::array<std::string, 3> addresses_;
};

}  // namespace holdfast::agent_daemon
