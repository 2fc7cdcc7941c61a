// The sessions of `holdfast agent`, wired: the fronts of a server over the sidecar, behind one
// door. The quota of the same agent answers on the same listeners.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "agent/daemon/acceptor.h"
#include "agent/daemon/agent_socket.h"
#include "agent/daemon/proxy_runner.h"
#include "service/api/convert.h"
#include "service/front/front_handle.h"
#include "service/front/grpc/grpc_front.h"
#include "service/front/http/http_front.h"
#include "service/front/resp/guest.h"
#include "service/observe/telemetry.h"
#include "service/quota/desk.h"

namespace holdfast::agent_host {

struct HostOptions {
  sidecar::Options sidecar;
  Credential credential;
  std::string saved_file;
  // HOST:PORT on loopback, beside the socket; empty: none.
  std::string grpc;
  std::string http;
  std::string resp;
  // Of the other parts of the agent; each may be empty.
  grpc_front::PlainMethods other_methods;
  std::function<std::optional<http::HttpResponse>(const http::HttpRequest&)> other_routes;
  resp::AgentExtras resp_extras;
  api::MemberList members;
  SidecarRunner::Hooks hooks;
};

class Host final : private front::Agency {
 public:
  // Takes no connection before Serve.
  static Result<std::unique_ptr<Host>> Open(AgentSocket socket, HostOptions options);
  // Sessions and locks stay as they are, for the next start.
  ~Host() override;
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;

  void Serve() { door_.Start(); }
  // Fails while clients cannot reach the socket. Thread-safe.
  Status CheckSocket() const { return door_.CheckSocket(); }
  SidecarRunner& runner() { return *runner_; }
  // HOST:PORT with the port that it has; empty: none.
  const std::string& address(Protocol protocol) const {
    return addresses_[static_cast<std::size_t>(protocol)];
  }

 private:
  Host();
  Status StartRunner(HostOptions& options);
  Status StartFronts(HostOptions& options);
  Status Listen(Protocol protocol, const std::string& address);
  void OnArrival(Protocol protocol, const front::Arrival& arrival);

  front::Arrival ArrivalOf(int descriptor) override { return door_.ArrivalOf(descriptor); }
  void Closed(engine::ConnectionId connection) override { runner_->Closed(connection); }
  engine::WatchHub& WatchesOf(const engine::Sender& sender,
                              const std::string& name_space) override {
    return runner_->WatchesOf(sender, name_space);
  }

  SystemClock clock_;
  std::unique_ptr<api::Authenticator> authenticator_;
  // Fronts want them. They stay empty: what they would answer, the service does not let through.
  observe::Telemetry telemetry_{{}};
  quota::Desk desk_;
  // Of the runner and the gRPC front, so it goes after them. It commits nothing, so it does not
  // look for company.
  rpc::Queue queue_{/*empty_polls=*/0};
  std::unique_ptr<SidecarRunner> runner_;
  Door door_;
  std::unique_ptr<grpc_front::GrpcFront> grpc_;
  std::unique_ptr<http::HttpFront> http_;
  std::unique_ptr<front::FrontHandle> resp_;
  std::array<std::string, 3> addresses_;
};

}  // namespace holdfast::agent_host
