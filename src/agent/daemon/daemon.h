// The process behind `holdfast agent`. It starts and stops three components, each of which is
// optional: quota, sessions (--sessions) and gossip (--gossip). It also decides which
// listeners they share.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "agent/daemon/quota_grpc.h"
#include "agent/daemon/session_server.h"
#include "agent/limiter/agent.h"
#include "agent/quota/http_api.h"
#include "agent/quota/http_front.h"
#include "agent/resp/resp_front.h"
#include "common/cmdline/command_line.h"
#include "common/storage/posix_file_system.h"
#include "gossip/transport/gossiper.h"

namespace holdfast::agent_daemon {

// The shortest default lease of a pool in a global cluster. Two thirds of it outlast a failover
// across sites that are up to 150 ms apart.
inline constexpr Duration kGlobalPoolLease = Seconds(20);

// The flags of `holdfast agent`. Its --help describes each of them.
struct AgentSettings {
  std::string region;
  std::vector<std::string> global_endpoints;
  std::optional<std::string> http;
  std::string resp;
  bool insecure = false;
  std::vector<std::string> pool_regions;
  std::string state_directory;
  std::string name;
  std::vector<std::string> pools;
  std::optional<Duration> first_lease_wait;
  std::optional<std::string> throttle;
  std::optional<std::uint64_t> local_keys_max;
  std::optional<std::string> unknown_pools;  // "deny" or "allow".
  GrpcOptions grpc;

  bool sessions = false;
  std::string socket;
  std::optional<std::string> socket_mode;
  std::optional<Duration> session_ttl;
  std::optional<Duration> grace;
  bool cache_leaders = false;

  gossip::GossiperOptions gossip;

  bool HasQuota() const {
    return !region.empty() || !grpc.rules.empty() || !pools.empty() || throttle.has_value();
  }
};

// Fails if flags conflict, or if one of them requires another that is missing.
Status CheckSettings(const AgentSettings& settings);

class Daemon {
 public:
  // Any thread may call this to report an error after which the agent must stop.
  using OnFatal = std::function<void(const Error&)>;

  // Starts the components. No thread may be running yet, except for the one that waits for signals.
  static Result<std::unique_ptr<Daemon>> Start(const cli::Connection& connection,
                                               const AgentSettings& settings,
                                               std::optional<LoadedRules> rules, OnFatal on_fatal);
  // Releases the quota leases. Locks and sessions stay in place for the next start.
  ~Daemon();
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  // Reads the files of --rules again. If they are bad, that is logged and the old rules stay.
  void ReloadRules();

 private:
  Daemon(const cli::Connection& connection, const AgentSettings& settings, OnFatal on_fatal);
  Status Open(std::optional<LoadedRules> rules);
  Status StartQuota(std::optional<LoadedRules> rules);
  Status StartSessions(AgentSocket socket);
  Status StartGossip();
  Status StartQuotaListeners();
  // Calls `use` if gossip is running.
  void WithGossiper(const std::function<void(gossip::Gossiper&)>& use) const;
  // Whether the session server owns the listener at this address, and serves quota on it too.
  bool IsShared(const std::string& address) const;
  std::string StateFilePath(const char* name) const;
  agent::RespFrontOptions RespOptions() const;
  agent::HttpApi MakeHttpApi() const;
  std::string Metrics() const;
  void LogReady() const;

  const cli::Connection connection_;
  const AgentSettings settings_;
  const OnFatal on_fatal_;
  const std::string http_listen_;
  std::string grpc_listen_;
  client::ClientOptions service_;
  std::string socket_path_;
  storage::PosixFileSystem files_;
  // The members below are empty if their component is off.
  std::unique_ptr<agent::Agent> quota_;
  std::unique_ptr<QuotaRules> rules_;
  // The session server and the gossiper call each other. So the gossiper is accessed under a mutex,
  // and is destroyed first.
  std::unique_ptr<SessionServer> session_server_;
  mutable std::mutex gossiper_mutex_;
  std::unique_ptr<gossip::Gossiper> gossiper_;
  std::unique_ptr<agent::HttpFront> http_;
  std::unique_ptr<agent::GrpcFront> grpc_;
  std::unique_ptr<resp::ExtensionServer> resp_;
};

}  // namespace holdfast::agent_daemon
