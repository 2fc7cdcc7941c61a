// The state machine behind `holdfast agent --sessions` (docs/internals/protocols/agent.md). Many
// local processes share one session to the service for each principal and namespace. The service
// still decides every grant and release, but the agent answers the sessions, keepalives and
// renewals of the processes. Two rules make that safe:
//
//   A1  No process is promised more time than the service has promised to the agent.
//   A2  No lock is released before the promise to its process has ended, unless the process has
//       given it up.
//
// This class only connects its components, and routes each input to the one that handles it:
//
//   requests   AcquireHandler, LeaseHandler, SessionHandler, QueryHandler, PassThrough
//   timers     HoldReconciler, LocalSessions, SharedSessions, PassThrough
//   closes     DeadProcessReleaser
//   frames     Links, Subscriptions
//
// It does no I/O, and takes time and ids from the clock. After one or more inputs, the caller must
// call Advance and carry out the output. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "agent/sessions/acquire_handler.h"
#include "agent/sessions/dead_process_releaser.h"
#include "agent/sessions/lease_handler.h"
#include "agent/sessions/output.h"
#include "agent/sessions/query_handler.h"
#include "agent/sessions/session_handler.h"
#include "agent/sessions/state.h"
#include "common/base/clock.h"
#include "service/core/limits.h"

namespace holdfast::sessions {

struct Options {
  std::vector<std::string> endpoints;  // There must be at least one.
  std::string owner;                   // The owner of the shared sessions that operators see.
  Duration session_ttl = Seconds(45);  // It is clamped to the range that a namespace allows.
  Duration grace = Seconds(45);        // How long a shared session may stay in jeopardy.
  bool caches_leaders = false;
  bool has_tls = false;
  // Whether the agent has a credential of its own. Only processes on its Unix socket may use that.
  bool has_credential = false;
  std::uint32_t level = core::kFeatureLevelMax;  // The highest feature level that the agent knows.
  std::uint64_t seed = 0;                        // For jitter. Each agent needs its own.
};

struct Stats {
  // These are current values.
  std::size_t processes = 0;
  std::size_t links = 0;
  bool reaches_service = false;
  std::size_t safe = 0;         // Shared sessions that are safe.
  std::size_t in_jeopardy = 0;  // Shared sessions that are in jeopardy.
  std::size_t local_sessions = 0;
  std::size_t holds = 0;  // Locks that are held, waited for, or being released.

  // These are totals since the start.
  std::uint64_t jeopardies = 0;
  std::uint64_t expiries = 0;
  std::uint64_t log_entries_saved = 0;  // Commands that the agent answered itself.
  std::uint64_t log_entries_spent = 0;  // Commands of the same kinds that it sent instead.
  std::uint64_t released_on_close = 0;  // Leases and sessions that ended with their connections.
  std::uint64_t cached_reads = 0;
};

class SessionProxy {
 public:
  // `clock` must outlive the proxy. `saved` is what the previous start of the agent left.
  SessionProxy(Options options, Clock& clock, SavedState saved);
  SessionProxy(const SessionProxy&) = delete;
  SessionProxy& operator=(const SessionProxy&) = delete;
  ~SessionProxy() = default;

  // A process has connected. This must come before the first request of that connection.
  void OnConnectionOpened(ConnectionId connection, std::optional<core::Process> process = {}) {
    connections_.Open(connection, std::move(process));
  }
  // A process has disconnected, which releases the locks that it owned.
  void OnConnectionClosed(ConnectionId connection);
  // Takes a request of a process. The proposal must have a sender.
  void Submit(engine::FrontId front, engine::Proposal&& proposal);
  // Drops a request whose response is no longer wanted. Unknown tags are ignored.
  void Abandon(engine::FrontId front, std::uint64_t tag);
  // Subscribes to the events of a namespace. Repeat it every few seconds while a process watches.
  void Subscribe(const std::string& authorization, const std::string& name_space);
  bool IsSubscribed(const std::string& authorization, const std::string& name_space) const {
    return subscriptions_.Contains(authorization, name_space);
  }

  // Inputs from the network: a frame of a node, the failure of a link, and the view of gossip.
  void OnFrame(LinkId link, std::string_view frame);
  void OnLinkBroken(LinkId link, const Error& why);
  void SetRoutes(Routes routes);

  // Does all work that is due, and returns the effects since the last call.
  Output Advance();
  // Returns the latest time at which Advance must be called again.
  BootTime NextWake() const;

  Stats GetStats() const;
  // The id of the cluster. It is empty until a configured endpoint has been reached.
  const std::string& cluster() const { return links_.cluster(); }

 private:
  void UpdateTime();
  void FireTimers();
  void OnLinkChange(Identity& identity);
  void OnSharedSessionEnd(const SharedSession& shared);
  Disposition HandleRequest(PendingRequest& pending);
  Disposition Dispatch(const RequestContext& context);
  template <typename Body>
  Disposition CallHandler(const RequestContext& context, const Body& body);

  const Options options_;
  Clock& clock_;
  Output out_;

  // Each component refers only to those above it. Calls in the other direction go through hooks.
  Timers timers_;
  ConnectionTable connections_;
  RequestIndex request_index_;
  Links links_;
  Subscriptions subscriptions_;
  PendingRequests requests_;
  PassThrough pass_through_;
  SharedSessions shared_sessions_;
  LocalSessions local_sessions_;
  HoldTable holds_;
  HoldReconciler reconciler_;
  DeadProcessReleaser releaser_;
  AcquireHandler acquire_handler_;
  LeaseHandler lease_handler_;
  SessionHandler session_handler_;
  QueryHandler query_handler_;
};

}  // namespace holdfast::sessions
