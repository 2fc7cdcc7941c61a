// The subcommand `holdfast agent`: its flags, and the main thread, which waits for a signal.
#include <condition_variable>
#include <cstdlib>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "agent/daemon/daemon.h"
#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "common/base/log.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

// Passes requests to reload or to stop to the main thread.
class MainThreadInbox {
 public:
  // A signal is reported as success. Only the first reason counts.
  void RequestStop(const Status& why) {
    const std::lock_guard lock(mutex_);
    stop_ = stop_.value_or(why);
    changed_.notify_one();
  }
  void RequestReload() {
    const std::lock_guard lock(mutex_);
    reload_ = true;
    changed_.notify_one();
  }
  // Waits for a request. Returns the reason to stop, or nothing for a reload.
  std::optional<Status> Wait() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return stop_.has_value() || reload_; });
    reload_ = false;
    return stop_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Status> stop_;
  bool reload_ = false;
};

int RunAgent(const Invocation& invocation, agent_daemon::AgentSettings settings) {
  if (settings.region.empty()) {
    settings.region = invocation.connection.region;
  }
  if (settings.global_endpoints.empty()) {
    settings.global_endpoints = invocation.connection.global_endpoints;
  }
  if (const Status valid = agent_daemon::CheckSettings(settings); !valid.ok()) {
    return Fail(invocation, valid.error());
  }
  auto rules = agent_daemon::LoadRules(settings.grpc, settings.region);
  if (!rules.ok()) {
    return Fail(invocation, rules.error());
  }
  if (settings.grpc.check_rules) {
    return agent_daemon::PrintPools(invocation, *rules, settings.region);
  }
  // The agent reports errors itself, so gRPC's log is turned off. No other thread runs yet.
  setenv("GRPC_VERBOSITY", "NONE", 0);  // NOLINT(concurrency-mt-unsafe)
  MainThreadInbox inbox;
  // Without rules there is nothing to reload, and SIGHUP stops the agent.
  SignalWatch signals(rules->has_value() ? [&inbox] { inbox.RequestReload(); }
                                         : std::function<void()>());
  auto agent = agent_daemon::Daemon::Start(invocation.connection, settings, std::move(*rules),
                                           [&](const Error& error) { inbox.RequestStop(error); });
  if (!agent.ok()) {
    return Fail(invocation, agent.error());
  }
  const SignalWatch::Scope scope(signals, [&](int /*signal*/) { inbox.RequestStop({}); });
  std::optional<Status> why = inbox.Wait();
  for (; !why.has_value(); why = inbox.Wait()) {
    (*agent)->ReloadRules();
  }
  agent->reset();
  log::Info("agent has stopped");
  return why->ok() ? static_cast<int>(kDone) : Fail(invocation, why->error());
}

void AddLimitOptions(Verb& verb, agent_daemon::AgentSettings& settings) {
  verb.Names("--pools", settings.pools,
             "Pools to look up and lease at the start. /readyz fails until that is done, and these "
             "pools are never returned as idle")
      .Time("--first-lease-wait", settings.first_lease_wait,
            "How long the first request for a pool may wait for its lease (250ms; 1s with "
            "--create-pools, and 3s with a global cluster)")
      .Choice("--unknown-pools-on-unavailable", settings.unknown_pools, {"deny", "allow"},
              "What happens while the service is away to requests for a pool that this agent does "
              "not know, for example because it has started during the outage (deny)")
      .Text("--throttle", settings.throttle,
            "Mode of the limits of CL.THROTTLE: central for exact limits with any number of keys, "
            "local for limits of this agent alone, or leased for one pool per key (leased)")
      .Number("--local-max-keys", settings.local_keys_max,
              "Keys that all local limits may hold together; beyond that, the least recently used "
              "one is evicted (1000000)");
}

void AddSessionOptions(Verb& verb, agent_daemon::AgentSettings& settings) {
  verb.Flag("--sessions", settings.sessions,
            "Serve locks, elections and sessions to local processes over one shared session")
      .Path("--socket", settings.socket,
            "Path of the Unix socket for gRPC, HTTP and RESP; clients connect to unix:PATH. Not "
            "needed with systemd socket activation")
      .Text("--socket-mode", settings.socket_mode,
            "Permissions of the socket; any user who can open it acts with the agent's token (660)")
      .Time("--session-ttl", settings.session_ttl,
            "How long the service keeps the locks of an agent that stops responding (45s)")
      .Time("--grace", settings.grace,
            "How long a session in jeopardy is retried before it counts as expired (45s)")
      .Flag("--cache-leaders", settings.cache_leaders,
            "Serve leader queries from a cache that the service's events keep up to date");
}

void AddGossipOptions(Verb& verb, gossip::GossiperOptions& gossip) {
  verb.Text("--gossip", gossip.listen, "HOST:PORT of the UDP listener for gossip (off)")
      .Text("--gossip-address", gossip.address,
            "HOST:PORT to advertise to other members (--gossip)")
      .Text("--gossip-join", gossip.join, "HOST:PORT,... of the gossip listeners of some nodes")
      .Path("--gossip-key-file", gossip.key_file,
            "File with the shared keys, one per line; the first one signs messages. It is reloaded "
            "every second");
}

}  // namespace

void AddAgentCommand(CommandLine& line) {
  auto settings = std::make_shared<agent_daemon::AgentSettings>();
  Verb verb = line.OnService(
      "agent", "Servers and agents",
      "Run the per-host agent for rate limits and shared sessions. With --region, --rules, --pools "
      "or "
      "--throttle, the agent decides rate limits: leased pools and local limits from its memory, "
      "and central pools by calling the service. With --sessions, it keeps the sessions and locks "
      "of local "
      "processes alive, and releases those of a process that exits. On SIGTERM or SIGINT it "
      "releases its quota and keeps the locks for its next start. With --rules, SIGHUP reloads "
      "them. Logs go to standard error.");
  verb.Text("--region", settings->region,
            "Region for which this agent leases pools (that of the profile, or no quota)")
      .Names("--global-endpoints", settings->global_endpoints,
             "HOST:PORT,... of the global cluster that has the leased pools, nearest first (those "
             "of the profile, or --endpoints)")
      .Text("--http", settings->http,
            "HOST:PORT of the HTTP listener, for processes that may spend the quota "
            "(with --region 127.0.0.1:7440)")
      .Text("--resp", settings->resp,
            "HOST:PORT of a listener for Redis clients: HOLDFAST.ALLOW and CL.THROTTLE (off)")
      .Flag("--insecure", settings->insecure,
            "Allow --http, --grpc and --resp on addresses that other machines can reach. Anyone "
            "who reaches them can spend the quota")
      .Names("--create-pools", settings->pool_regions,
             "Create a leased pool for each new CL.THROTTLE key, shared by these regions; needs an "
             "administrator's token, and the namespace must exist in a global cluster too")
      .Path("--data-dir", settings->state_directory,
            "Directory for the agent's ID and state. Without it, each start is a new agent, the "
            "previous agent's quota is freed only when its lease expires, and sessions are stored "
            "next to the socket")
      .LogLevel()
      .Text("--name", settings->name,
            "ID of a new agent, which needs --data-dir (random), and its name in gossip (host and "
            "port)");
  AddLimitOptions(verb, *settings);
  agent_daemon::AddGrpcOptions(verb, settings->grpc);
  AddSessionOptions(verb, *settings);
  AddGossipOptions(verb, settings->gossip);
  verb.Note("With --sessions, the listeners on loopback also serve locks and sessions.")
      .Example("holdfast agent --region eu --data-dir agent")
      .Example("holdfast agent --rules rules.yaml --rules-mode central")
      .Example("holdfast agent --sessions --socket agent.sock")
      .Exits({kDamaged})
      .Run([settings](const Invocation& invocation) { return RunAgent(invocation, *settings); });
}

}  // namespace holdfast::cli
