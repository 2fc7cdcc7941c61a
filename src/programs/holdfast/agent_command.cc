// The subcommand `holdfast agent`: its flags, and the main thread, which waits for a signal.
#include <cstdlib>
#include <future>
#include <memory>
#include <mutex>
#include <utility>

#include "agent/daemon/daemon.h"
#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "common/base/log.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

// Passes the reason to stop to the main thread. A signal is reported as success, and only the first
// reason counts.
class StopSignal {
 public:
  void Request(const Status& why) {
    std::call_once(once_, [&] { promise_.set_value(why); });
  }
  Status Wait() { return promise_.get_future().get(); }

 private:
  std::once_flag once_;
  std::promise<Status> promise_;
};

int RunAgent(const Invocation& invocation, const agent_daemon::AgentSettings& settings) {
  const Status valid = agent_daemon::CheckSettings(settings);
  auto rules = valid.ok() ? agent_daemon::LoadRules(settings.grpc) : valid.error();
  if (!rules.ok()) {
    return Fail(invocation, rules.error());
  }
  if (settings.grpc.check_rules) {
    return agent_daemon::PrintPools(invocation, *rules, settings.region);
  }
  // The agent reports errors itself, so gRPC's log is turned off. No other thread runs yet.
  setenv("GRPC_VERBOSITY", "NONE", 0);  // NOLINT(concurrency-mt-unsafe)
  SignalWatch signals;
  StopSignal stop;
  auto agent = agent_daemon::Daemon::Start(invocation.connection, settings, std::move(*rules),
                                           [&](const Error& error) { stop.Request(error); });
  if (!agent.ok()) {
    return Fail(invocation, agent.error());
  }
  const SignalWatch::Scope scope(signals, [&](int /*signal*/) { stop.Request({}); });
  const Status why = stop.Wait();
  agent->reset();
  log::Info("agent has stopped");
  return why.ok() ? static_cast<int>(kDone) : Fail(invocation, why.error());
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
      "Run the per-host agent for rate limits and shared sessions. With --region, the agent leases "
      "quota and admits requests without calling the service, so it keeps working through an "
      "outage until its leases expire. With --sessions, it keeps the sessions and locks of local "
      "processes alive, and releases those of a process that exits. On SIGTERM or SIGINT it "
      "releases its quota and keeps the locks for its next start. Logs go to standard error.");
  verb.Text("--region", settings->region, "Region whose quota this agent spends (no quota)")
      .Text("--http", settings->http,
            "HOST:PORT of the HTTP listener, for processes that may spend the quota "
            "(with --region 127.0.0.1:7440)")
      .Text("--resp", settings->resp,
            "HOST:PORT of a listener for Redis clients: HOLDFAST.ALLOW and CL.THROTTLE (off)")
      .Names("--create-pools", settings->pool_regions,
             "Create a pool for each new CL.THROTTLE key, shared by these regions; needs an "
             "administrator's token")
      .Names("--make-pools", settings->pool_regions, "Older name of --create-pools")
      .Path("--data-dir", settings->state_directory,
            "Directory for the agent's ID and state. Without it, each start is a new agent, the "
            "previous agent's quota is freed only when its lease expires, and sessions are stored "
            "next to the socket")
      .Path("--state-dir", settings->state_directory, "Older name of --data-dir")
      .LogLevel()
      .Text("--name", settings->name,
            "ID of a new agent, which needs --data-dir (random), and its name in gossip (host and "
            "port)");
  agent_daemon::AddGrpcOptions(verb, settings->grpc);
  AddSessionOptions(verb, *settings);
  AddGossipOptions(verb, settings->gossip);
  verb.Note("With --sessions, the listeners on loopback also serve locks and sessions.")
      .Example("holdfast agent --region eu --data-dir agent")
      .Example("holdfast agent --sessions --socket agent.sock")
      .Exits({kDamaged})
      .Run([settings](const Invocation& invocation) { return RunAgent(invocation, *settings); });
}

}  // namespace holdfast::cli
