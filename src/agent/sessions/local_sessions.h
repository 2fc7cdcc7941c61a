// The table of the sessions that local processes have at the agent. The service never learns of
// them. The table saves them, expires them, and keeps ended ones for a while so that retries get
// the right answer. Not thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>

#include "agent/sessions/connection_table.h"
#include "agent/sessions/request_index.h"
#include "agent/sessions/shared_sessions.h"
#include "agent/sessions/state.h"
#include "agent/sessions/timers.h"

namespace holdfast::sessions {

class LocalSessions {
 public:
  static constexpr std::size_t kSessionsMax = 100'000;

  // These must outlive the table.
  struct Dependencies {
    Clock& clock;
    Timers& timers;
    ConnectionTable& connections;
    RequestIndex& request_index;
    SharedSessions& shared_sessions;
    Output& out;
  };
  // Runs for each hold of a session that ends. It must end that hold with the given cause.
  using EndHold = std::function<void(const Id128& handle, core::Cause cause)>;

  LocalSessions(const Dependencies& dependencies, EndHold end_hold);

  // Takes over the sessions that were saved before a restart, and gives each a full ttl.
  void Restore(std::map<Id128, LocalSession> saved);
  bool IsFull() const { return sessions_.size() >= kSessionsMax + RequestIndex::kFinishedMax; }
  // Creates and saves a session. The table must not be full, and `shared` must be safe.
  LocalSession& Create(const std::shared_ptr<SharedSession>& shared,
                       const core::OpenSession& command, Duration ttl);

  // Returns a session, which may have ended, or null.
  LocalSession* Find(const Id128& id);
  // Returns a session that must exist, such as that of a hold that has not ended.
  LocalSession& Get(const Id128& id);

  // Gives a live session a full ttl from now, and cancels its linger.
  void Extend(LocalSession& session);
  // Counts a hold that keepalives no longer renew. The process sees the count change in its next
  // keepalive, and then renews its locks one by one to find out which it was.
  void RecordRevocation(LocalSession& session);
  // Ends a session and its holds. Does nothing if the session has already ended.
  void End(LocalSession& session, core::Cause cause);
  // Ends the session with this id if its time is over. Returns false if there is no such session.
  bool OnTimer(const Id128& id);

 private:
  void ExpireOrSetTimer(LocalSession& session);
  void Evict(const Id128& id);

  Clock& clock_;
  Timers& timers_;
  ConnectionTable& connections_;
  RequestIndex& request_index_;
  SharedSessions& shared_sessions_;
  Output& out_;
  const EndHold end_hold_;

  std::map<Id128, LocalSession> sessions_;
};

}  // namespace holdfast::sessions
