// The parts of `holdfast agent`: quota, sessions and gossip, each switched on by itself, and the
// listeners that they share.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "agent/daemon/quota_grpc.h"
#include "agent/daemon/session_server.h"
#include "agent/quota/agent.h"
#include "agent/quota/http_front.h"
#include "agent/quota/resp_front.h"
#include "common/cmdline/command_line.h"
#include "common/storage/posix_file_system.h"
#include "gossip/transport/gossiper.h"

namespace holdfast::cli {

struct AgentSettings {
  std::string region;
  std::optional<std::string> http;
  std::string resp;
  std::vector<std::string> pool_regions;
  std::string state_directory;
  std::string name;
  GrpcOptions grpc;

  bool sessions = false;
  std::string socket;
  std::optional<std::string> socket_mode;
  std::optional<Duration> session_ttl;
  std::optional<Duration> grace;
  bool cache_leaders = false;

  gossiper::Options gossip;

  bool HasQuota() const { return !region.empty(); }
};

// Options that do not go together, or lack another one.
Status CheckSettings(const AgentSettings& settings);

class AgentParts {
 public:
  using OnFatal = std::function<void(const Error&)>;

  // Before the first thread but that of the signals.
  static Result<std::unique_ptr<AgentParts>> Start(const Connection& connection,
                                                   const AgentSettings& settings,
                                                   std::optional<envoy::Rules> rules,
                                                   OnFatal on_fatal);
  // Gives the leases of quota back.
  ~AgentParts();
  AgentParts(const AgentParts&) = delete;
  AgentParts& operator=(const AgentParts&) = delete;

 private:
  AgentParts(const Connection& connection, const AgentSettings& settings, OnFatal on_fatal);
  Status Open(std::optional<envoy::Rules> rules);
  Status StartQuota(std::optional<envoy::Rules> rules);
  Status StartSessions(agent_host::AgentSocket socket);
  Status StartGossip();
  Status StartQuotaListeners();
  // Does nothing while there is none.
  void WithGossiper(const std::function<void(gossiper::Gossiper&)>& use) const;
  // Whether that listener is the sessions', with quota as their guest.
  bool IsShared(const std::string& address) const;
  std::string FileFor(const char* name) const;
  agent::RespFront::Options RespOptions() const;
  http::HttpResponse Answer(const agent::Question& question) const;
  void SayReady() const;

  const Connection connection_;
  const AgentSettings settings_;
  const OnFatal on_fatal_;
  const std::string http_listen_;
  client::ClientOptions service_;
  std::string socket_path_;
  storage::PosixFileSystem files_;
  // Each may be null.
  std::unique_ptr<agent::Agent> quota_;
  agent::HttpFront::Answer quota_answers_;
  agent::GrpcFront::Methods quota_methods_;
  std::size_t pools_of_rules_ = 0;
  // Each of these two calls the other, so the gossiper is reached under a mutex, and goes first.
  std::unique_ptr<agent_host::Host> host_;
  mutable std::mutex gossiper_mutex_;
  std::unique_ptr<gossiper::Gossiper> gossiper_;
  std::unique_ptr<agent::HttpFront> http_;
  std::unique_ptr<agent::GrpcFront> grpc_;
  std::unique_ptr<agent::RespFront> resp_;
};

}  // namespace holdfast::cli
