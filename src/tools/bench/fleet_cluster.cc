#include "tools/bench/fleet_cluster.h"

#include <fstream>
#include <map>
#include <sstream>

#include <absl/strings/str_join.h>
#include <arpa/inet.h>
#include <fmt/core.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"
#include "common/process/free_port.h"
#include "etcdserverpb/admin.pb.h"
#include "etcdserverpb/rpc.pb.h"
#include "tools/bench/channel.h"

namespace holdfast::bench {
namespace {

// These are the settings of examples/haproxy/tcp.cfg, without its log and its limit on connections.
constexpr const char* kBalancerConfig = R"(listen main
  mode tcp
  bind {}
  balance roundrobin
  timeout connect 1s
  timeout check 1s
  option redispatch 1
  timeout client 65m
  timeout server 65m
  option httpchk GET /readyz
  default-server check inter 1s fall 2 rise 1 check-ssl verify required ca-file '{}'
)";

// Returns IPV4:PORT as /proc/net/tcp spells it.
std::string KernelAddress(const std::string& endpoint) {
  const std::size_t colon = endpoint.find(':');
  return fmt::format("{:08X}:{:04X}", inet_addr(endpoint.substr(0, colon).c_str()),
                     std::stoi(endpoint.substr(colon + 1)));
}

// Returns the member's ID, with which each of these responses begins, or 0 if the call fails.
template <typename Request>
std::uint64_t CallEtcdMaintenance(const ClusterServers& servers, int member,
                                  const std::string& method, const Request& request) {
  grpc::TemplatedGenericStub<Request, etcdserverpb::StatusResponse> stub(MakeChannel(
      servers.EtcdEndpoints()[static_cast<std::size_t>(member)], 0, servers.EtcdClientFiles()));
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(10));
  etcdserverpb::StatusResponse response;
  grpc::CompletionQueue queue;
  const auto call =
      stub.PrepareUnaryCall(&context, "/etcdserverpb.Maintenance/" + method, request, &queue);
  call->StartCall();
  grpc::Status status;
  call->Finish(&response, &status, &status);
  void* tag = nullptr;
  bool ok = false;
  queue.Next(&tag, &ok);
  return response.header().member_id();
}

}  // namespace

Status FleetCluster::Start(const FleetOptions& options) {
  HF_ASSIGN_OR_RETURN(servers_, ClusterServers::Start({.holdfast = options.holdfast,
                                                       .etcd = options.etcd,
                                                       .work_dir = options.work_dir,
                                                       .snapshot_bytes = {},
                                                       .built_in_etcd = true,
                                                       .tenants = {kFleetTenant, kBusyTenant}}));
  client::ClientOptions admin;
  HF_ASSIGN_OR_RETURN(admin.token, ReadTokenFile(servers().AdminFile("token")));
  admin.tls = true;
  admin.tls_ca_file = servers().AdminFile("ca.pem");
  for (int node = 0; node < kSize; ++node) {
    admin.endpoints = {servers().NodeEndpoint(node)};
    HF_ASSIGN_OR_RETURN(admins_.emplace_back(), client::Client::Create(admin));
    addresses_.push_back(servers().NodeEndpoint(node));
  }
  client::Policy policy;
  policy.waiters_per_resource = kFleetGroupMax;
  HF_RETURN_IF_ERROR(Admin(0).CreateNamespace(kFleetTenant, policy));
  HF_RETURN_IF_ERROR(Admin(0).CreateNamespace(kBusyTenant, {}));
  if (options.etcd_peer) {
    addresses_ = servers().EtcdEndpoints();
  }
  endpoints_ = absl::StrJoin(addresses_, ",");
  return options.balancer ? StartBalancer() : Status();
}

Status FleetCluster::StartBalancer() {
  HF_ASSIGN_OR_RETURN(const int port, FreePort());
  endpoints_ = fmt::format("127.0.0.1:{}", port);
  const std::string path = servers().AdminFile("haproxy.cfg");
  std::ofstream config(path);
  config << fmt::format(kBalancerConfig, endpoints_, servers().AdminFile("ca.pem"));
  for (int node = 0; node < kSize; ++node) {
    config << fmt::format("  server n{} {}\n", node, servers().NodeEndpoint(node));
  }
  config.close();
  LocalServer::Options start;
  start.name = "HAProxy";
  start.command = {ProgramExists("haproxy") ? "haproxy" : "/usr/sbin/haproxy", "-db", "-f", path};
  start.log_file = servers().AdminFile("haproxy.log");
  start.ready = [port] { return Listens(port); };
  HF_ASSIGN_OR_RETURN(LocalServer started, LocalServer::Start(std::move(start)));
  balancer_.emplace(std::move(started));
  return {};
}

Result<int> FleetCluster::AwaitLeader(int absent) const {
  int node = 0;
  const auto finds_leader = [&] {
    for (node = 0; node < kSize; ++node) {
      if (node != absent) {
        const Result<client::ServiceStatus> status = Admin(node).GetStatus();
        if (status.ok() && status->role == "leader") {
          return true;
        }
      }
    }
    return false;
  };
  HF_RETURN_IF_ERROR(ClusterServers::WaitUntil(finds_leader, "no node became the leader"));
  return node;
}

Status FleetCluster::MoveLeadership(int machine) const {
  const auto leads_etcd = [&] {
    const std::optional<int> leader = servers().EtcdLeader();
    if (leader.has_value() && leader != machine) {
      etcdserverpb::MoveLeaderRequest request;
      request.set_targetid(
          CallEtcdMaintenance(servers(), machine, "Status", etcdserverpb::StatusRequest()));
      CallEtcdMaintenance(servers(), *leader, "MoveLeader", request);
    }
    return leader == machine;
  };
  HF_RETURN_IF_ERROR(ClusterServers::WaitUntil(leads_etcd, "etcd's leadership did not move"));
  // A leader cannot choose its successor. It stays back for a while, though, so the second
  // step-down reaches the remaining node.
  const auto leads_nodes = [&] {
    const Result<int> leader = AwaitLeader();
    if (leader.ok() && *leader != machine) {
      std::ignore = Admin(*leader).StepDown();
    }
    return leader.ok() && *leader == machine;
  };
  return ClusterServers::WaitUntil(leads_nodes, "the leadership did not move");
}

std::array<int, FleetCluster::kSize> FleetCluster::CountConnections() const {
  std::map<std::string, int> established;
  std::ifstream table("/proc/net/tcp");
  std::string local;
  std::string state;
  for (std::string unused; table >> unused >> local >> unused >> state;
       std::getline(table, unused)) {
    established[local] += state == "01" ? 1 : 0;
  }
  std::array<int, kSize> counts{};
  for (std::size_t machine = 0; machine < counts.size(); ++machine) {
    counts[machine] = established[KernelAddress(addresses_[machine])];
  }
  return counts;
}

Result<std::vector<std::string>> FleetCluster::ListAttachedWaiters(int node) const {
  std::vector<std::string> owners;
  client::Search search{.namespace_name = kFleetTenant, .page_size = 250};
  do {
    HF_ASSIGN_OR_RETURN(const auto page, Admin(node).ListWaits(search));
    for (const client::FoundWait& wait : page.rows) {
      if (wait.waiter.detached) {
        return owners;
      }
      owners.push_back(wait.waiter.owner);
    }
    search.page_token = page.next_page_token;
  } while (!search.page_token.empty());
  return owners;
}

double CountAcceptedConnections() {
  // The second line that starts with "Tcp:" has the numbers, and PassiveOpens is the sixth.
  std::ifstream table("/proc/net/snmp");
  double number = 0;
  for (std::string line; std::getline(table, line);) {
    std::istringstream numbers(line.starts_with("Tcp: ") ? line.substr(5) : "");
    if (numbers >> number >> number >> number >> number >> number >> number) {
      break;
    }
  }
  return number;
}

}  // namespace holdfast::bench
