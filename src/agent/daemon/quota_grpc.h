// The agent's rules: their flags, their reloading, and the gRPC methods that spend quota. A rules
// file maps Envoy's descriptors to limits, and defines named local limits for all fronts.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "agent/envoy/rules_reloader.h"
#include "agent/limiter/agent.h"
#include "agent/quota/grpc_front.h"
#include "common/cmdline/command_line.h"

namespace holdfast::agent_daemon {

struct GrpcOptions {
  std::string listen;  // If this is empty, there is a listener only if the rules have a domain.
  std::string rules;   // A file or a folder. It is empty if there are no rules.
  // The defaults for rules and files that do not set `mode` or `on_unavailable`.
  std::optional<std::string> mode;
  std::optional<std::string> on_unavailable;
  std::optional<std::string> counting;  // "admitted" or "ratelimit".
  bool check_rules = false;
};

// Adds --grpc, --check-rules and the flags that begin with --rules to a subcommand.
void AddGrpcOptions(cli::Verb& verb, GrpcOptions& options);

// The rules at the agent's start, with the files and settings that they were read from.
using LoadedRules = envoy::LoadedRules;

// Reads the rules. The result is empty without --rules. A leased rule is an error if `region` is
// empty.
Result<std::optional<LoadedRules>> LoadRules(const GrpcOptions& options, const std::string& region);

// Prints the limits of the rules, with the commands that create the pools which they need. Returns
// the exit code.
int PrintPools(const cli::Invocation& invocation, const std::optional<LoadedRules>& rules,
               const std::string& region);

// Returns HOST:PORT of the gRPC listener, or an empty string if there is none.
std::string GrpcAddressOf(const GrpcOptions& options, const std::optional<LoadedRules>& rules);

// Applies the rules to a running agent, and applies them again when their files change. All methods
// are thread-safe.
class QuotaRules {
 public:
  // `agent` must outlive the result. Without rules, Envoy's calls fail and nothing is watched.
  static std::unique_ptr<QuotaRules> Start(const GrpcOptions& options,
                                           std::optional<LoadedRules> rules, agent::Agent& agent);
  ~QuotaRules();
  QuotaRules(const QuotaRules&) = delete;
  QuotaRules& operator=(const QuotaRules&) = delete;

  // Returns Allow and ShouldRateLimit. They must not be called after this object is destroyed.
  agent::GrpcFront::Methods methods();

  // Reads the files now, even if they seem unchanged. Bad files are logged and change nothing.
  void Reload();

  // Returns how many different pools the rules name.
  std::size_t CountPools() const;
  // Returns the metrics of reloads in the Prometheus text format. It is empty without rules.
  std::string Metrics() const;

 private:
  QuotaRules(const GrpcOptions& options, agent::Agent& agent, bool serves_grpc);
  std::shared_ptr<const envoy::Rules> CurrentRules() const;
  void Watch();
  // These two need `reload_mutex_`.
  void HandleReload(const Status& status);
  void ApplyRules();

  const std::string path_;
  const bool serves_grpc_;
  agent::Agent& agent_;

  // Requests take only this mutex, so that they never wait for a file to be read.
  mutable std::mutex rules_mutex_;
  std::shared_ptr<const envoy::Rules> rules_;
  std::optional<envoy::ReloadCounts> counts_;  // It is empty without rules.

  std::mutex reload_mutex_;
  std::condition_variable stop_requested_;
  bool stopping_ = false;
  std::optional<envoy::RulesReloader> reloader_;
  std::thread watcher_;
};

}  // namespace holdfast::agent_daemon
