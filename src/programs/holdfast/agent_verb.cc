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

// Why the agent ends: success is a signal. Only the first reason counts.
class Ending {
 public:
  void Come(const Status& why) {
    std::call_once(once_, [&] { promise_.set_value(why); });
  }
  Status Wait() { return promise_.get_future().get(); }

 private:
  std::once_flag once_;
  std::promise<Status> promise_;
};

int RunAgent(const Invocation& invocation, const AgentSettings& settings) {
  const Status fits = CheckSettings(settings);
  auto rules = fits.ok() ? RulesOf(settings.grpc) : fits.error();
  if (!rules.ok()) {
    return Fail(invocation, rules.error());
  }
  if (settings.grpc.check_rules) {
    return PrintPoolsOf(invocation, *rules, settings.region);
  }
  // What went wrong is in our own words. There is one thread yet.
  setenv("GRPC_VERBOSITY", "NONE", 0);  // NOLINT(concurrency-mt-unsafe)
  SignalWatch signals;
  Ending ending;
  auto parts = AgentParts::Start(invocation.connection, settings, std::move(*rules),
                                 [&](const Error& error) { ending.Come(error); });
  if (!parts.ok()) {
    return Fail(invocation, parts.error());
  }
  const SignalWatch::Scope scope(signals, [&](int /*signal*/) { ending.Come({}); });
  const Status why = ending.Wait();
  parts->reset();
  log::Info("agent has stopped");
  return why.ok() ? static_cast<int>(kDone) : Fail(invocation, why.error());
}

void AddSessionOptions(Verb& verb, AgentSettings& settings) {
  verb.Flag("--sessions", settings.sessions,
            "Serve locks, elections and sessions, on one session to the service")
      .Path("--socket", settings.socket,
            "PATH of the socket for them, which speaks gRPC, HTTP and RESP; clients use unix:PATH. "
            "Not needed if systemd hands one over")
      .Text("--socket-mode", settings.socket_mode,
            "Who may use it, and with it the token of the agent (660)")
      .Time("--session-ttl", settings.session_ttl,
            "For how long the service keeps the locks of an agent that is silent (45s)")
      .Time("--grace", settings.grace,
            "For how long a session in jeopardy is tried before it counts as expired (45s)")
      .Flag("--cache-leaders", settings.cache_leaders,
            "Tell who leads from memory, as the events of the service have it");
}

void AddGossipOptions(Verb& verb, gossiper::Options& gossip) {
  verb.Text("--gossip", gossip.listen, "HOST:PORT on which it gossips, over UDP (off)")
      .Text("--gossip-address", gossip.address, "HOST:PORT at which others reach that (--gossip)")
      .Text("--gossip-join", gossip.join, "HOST:PORT,... of the gossip of some nodes")
      .Path("--gossip-key-file", gossip.key_file,
            "The shared keys, one in each line; the first one signs. Read again every second");
}

}  // namespace

void AddAgentVerb(CommandLine& line) {
  auto settings = std::make_shared<AgentSettings>();
  Verb verb = line.OnService(
      "agent", "Service",
      "Stand between the processes of a machine and the service. With --region it keeps leases "
      "of quota and spends them without asking the service, which may be away for as long as a "
      "lease lasts. With --sessions it keeps their sessions and locks alive, and releases those "
      "of a process that ends. SIGTERM and SIGINT give the quota back, and leave locks for the "
      "next start. Logs go to standard error.");
  verb.Text("--region", settings->region, "The region of the pools that it spends (no quota)")
      .Text("--http", settings->http,
            "HOST:PORT of the HTTP listener, for processes that may spend the quota "
            "(with --region 127.0.0.1:7440)")
      .Text("--resp", settings->resp,
            "HOST:PORT of a listener for Redis clients: HOLDFAST.ALLOW and CL.THROTTLE (off)")
      .Names("--make-pools", settings->pool_regions,
             "Make the pools of new keys of CL.THROTTLE, for these regions; needs an "
             "administrator's token")
      .Path("--state-dir", settings->state_directory,
            "Where it remembers who it is. Without it each start is another agent, and the quota "
            "of the one before is free only when its lease has ended; sessions are then kept "
            "beside the socket")
      .Text("--name", settings->name,
            "Id of a new agent, which needs a state directory (by chance); its name in the gossip "
            "(host and port)");
  AddGrpcOptions(verb, settings->grpc);
  AddSessionOptions(verb, *settings);
  AddGossipOptions(verb, settings->gossip);
  verb.Note("With --sessions, listeners on loopback serve those, too.")
      .Example("holdfast agent --region eu --state-dir agent")
      .Example("holdfast agent --sessions --socket agent.sock")
      .Exits({kDamaged})
      .Run([settings](const Invocation& invocation) { return RunAgent(invocation, *settings); });
}

}  // namespace holdfast::cli
