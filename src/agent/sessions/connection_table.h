// The open connections of local processes. For each one the table knows which leases and sessions
// it owns, and how long the agent has recently kept it waiting. The agent needs both to release the
// locks of a process that has died (dead_process_releaser.cc).
//
// A lease or session is owned by the connection that last requested or renewed it. Its linger is
// how long the process wants it kept after that connection closes. This class does no I/O, reads no
// clock and is not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/core/locks/process.h"
#include "service/engine/front.h"

namespace holdfast::sessions {

using engine::ConnectionId;

// What is known about a connection at the moment that it closes.
struct ClosedConnection {
  // The ids of the leases and sessions that it owned, each with its linger.
  std::map<Id128, Duration> owned_leases;
  // The longest time that the agent kept it waiting in the last few seconds.
  Duration longest_wait{};
};

class ConnectionTable {
 public:
  // Adds a connection, with the process at its other end if that is known. Ids must not be reused.
  void Open(ConnectionId id, std::optional<core::Process> process = {});
  // Returns null if the connection has closed or its process is not known.
  const core::Process* FindProcess(ConnectionId id) const;
  // Removes a connection. An unknown id gives an empty result.
  ClosedConnection Close(ConnectionId id, BootTime now);

  // Makes the sender's connection the owner of a lease or session. If the sender lingers forever,
  // it gets no owner, because no close should end it. Returns false, and changes nothing, if the
  // owner would be a connection that has already closed.
  bool SetOwner(const Id128& lease, const engine::Sender& sender);
  void ClearOwner(const Id128& lease);

  // Measure the latency of a request. Requests that wait in the queue of a lock are not measured.
  void OnRequestArrived(ConnectionId id, BootTime now);
  void OnRequestDone(ConnectionId id, BootTime arrived, BootTime now);
  // Records that the whole agent was paused, which kept every connection waiting.
  void OnAgentPaused(Duration pause, BootTime now) { pauses_.Record(pause, now); }

  std::size_t size() const { return connections_.size(); }

 private:
  // The longest of the delays that were recorded in the last five seconds.
  class RecentMax {
   public:
    void Record(Duration delay, BootTime now);
    Duration Get(BootTime now) const;

   private:
    Duration longest_{};
    BootTime recorded_at_{};
  };

  struct Connection {
    std::optional<core::Process> process;
    std::map<Id128, Duration> owned_leases;
    std::multiset<BootTime> unanswered;  // The arrival times of its open requests.
    RecentMax latency;
  };

  std::unordered_map<ConnectionId, Connection> connections_;
  std::map<Id128, ConnectionId> owners_;
  RecentMax pauses_;
};

}  // namespace holdfast::sessions
