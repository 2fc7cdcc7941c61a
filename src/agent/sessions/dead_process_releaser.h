// Releases the locks of a local process that has died. The agent treats a closed connection as the
// death of its process. dead_process_releaser.cc explains the rules. Not thread-safe.
#pragma once

#include <cstdint>

#include "agent/sessions/connection_table.h"
#include "agent/sessions/hold_table.h"
#include "agent/sessions/local_sessions.h"
#include "agent/sessions/pass_through.h"
#include "agent/sessions/timers.h"

namespace holdfast::sessions {

class DeadProcessReleaser {
 public:
  // All arguments must outlive this object.
  DeadProcessReleaser(Timers& timers, ConnectionTable& connections, HoldTable& holds,
                      LocalSessions& local_sessions, PassThrough& pass_through)
      : timers_(timers),
        connections_(connections),
        holds_(holds),
        local_sessions_(local_sessions),
        pass_through_(pass_through) {}

  // Removes the connection, and schedules the release of every lock and session that it owned.
  void OnConnectionClosed(ConnectionId connection);

  // How many leases and sessions have had their expiry brought forward by a closed connection.
  std::uint64_t released() const { return released_; }

 private:
  void WithdrawFromQueue(Hold& hold, const ClosedConnection& closed);
  template <typename Lease>
  void ReleaseAfterLinger(const Id128& id, Lease& lease, Duration linger,
                          const ClosedConnection& closed);

  Timers& timers_;
  ConnectionTable& connections_;
  HoldTable& holds_;
  LocalSessions& local_sessions_;
  PassThrough& pass_through_;
  std::uint64_t released_ = 0;
};

}  // namespace holdfast::sessions
