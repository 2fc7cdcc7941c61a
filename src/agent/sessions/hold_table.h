// The table of holds. A hold is one acquire of a local process, and it moves through these states:
//
//   requested --> granted --+--> ended (for the process) --> finished (at the service too)
//       +-------------------+
//
// This class makes those transitions, saves them, and computes how much time a process may be
// promised. It sends no request to the service; HoldReconciler does that. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "agent/sessions/connection_table.h"
#include "agent/sessions/links.h"
#include "agent/sessions/local_sessions.h"
#include "agent/sessions/pending_requests.h"
#include "agent/sessions/request_index.h"
#include "agent/sessions/state.h"
#include "agent/sessions/timers.h"

namespace holdfast::sessions {

// Builds the outcome of an acquire that is refused.
core::Refused MakeRefusal(core::RefusalCode code, core::Cause cause = core::Cause::kNone);

class HoldTable {
 public:
  // These must outlive the table.
  struct Dependencies {
    Clock& clock;
    Timers& timers;
    Links& links;
    ConnectionTable& connections;
    PendingRequests& requests;
    RequestIndex& request_index;
    LocalSessions& local_sessions;
    Output& out;
  };

  // `grace` is how long a shared session may stay in jeopardy.
  HoldTable(const Dependencies& dependencies, Duration grace);

  // Takes over the holds that were saved before a restart. The local sessions must be restored.
  void Restore(std::map<Id128, Hold> saved);
  // Creates a hold and saves it. It is saved before the acquire is sent, so that after a restart
  // the shared session has no lock that the agent does not know. `shared` must be safe.
  // `process` is reported to the service as the one that asked, unless it is null.
  Hold& Create(const std::shared_ptr<SharedSession>& shared, const core::Acquire& command,
               Duration ttl, const core::Process* process = nullptr);
  // Creates a finished hold for an acquire that the agent refuses itself, so that a retry gets the
  // same refusal.
  Hold& CreateRefused(const std::shared_ptr<SharedSession>& shared, const core::Acquire& command,
                      core::RefusalCode code);

  // Returns a hold, which may be finished, or null.
  Hold* Find(const Id128& handle);
  // Returns a hold that must exist, such as one that a session lists.
  Hold& Get(const Id128& handle);
  // Returns the refusal that an acquire gets because of the other claims of its local session, or
  // kNone (rule H9).
  core::RefusalCode FindConflict(const LocalSession& session, const core::Acquire& command) const;

  // Records the service's grant.
  void RecordGrant(Hold& hold, const core::Granted& granted, const Timing& timing);
  // Records that a renewal has confirmed a provisional grant.
  void RecordConfirmation(Hold& hold);
  // Tells the local session of a hold, if it has one, that its keepalives no longer renew the hold.
  void RecordRevocation(const Hold& hold);
  // Notes that no request waits for the grant any more. As at the service, the hold keeps its place
  // in the queue for the policy's detach_grace, in case the process retries. Does nothing if the
  // hold is granted, has ended, or still has a waiting request.
  void Detach(Hold& hold);
  // Ends a hold for its process and schedules its release. Does nothing if it has already ended.
  void End(Hold& hold, core::Cause cause);
  // Ends a hold of which the service has nothing left, or nothing that will last.
  void Finish(Hold& hold, core::Cause cause);

  // Returns when a hold that has not ended expires for its process, considering its local session.
  BootTime ExpiryOf(const Hold& hold) const;
  // Whether the agent knows enough to promise the process any time now. If it does not, this
  // schedules a renewal at the service, and the caller defers its request.
  bool EnsurePromise(Hold& hold);
  // Returns how much time the process may be promised, up to `at_most`.
  Duration LimitPromise(const Hold& hold, Duration at_most) const;
  // Whether a process may be told that this ended hold is over.
  bool CanReportEnd(const Hold& hold) const;
  // Takes the token of a lock's oldest holder and the number of its holders at the service. If all
  // of those have ended here and are waiting out their lock-delays, returns when the last one ends.
  std::optional<BootTime> FindLockDelay(core::Token oldest, std::uint32_t holders = 1) const;

 private:
  struct LockDelay {
    const Hold* hold = nullptr;  // It is not finished, so it cannot be evicted.
    BootTime until{};
  };

  Hold& Insert(const std::shared_ptr<SharedSession>& shared, const core::Acquire& command);
  void StartLockDelay(Hold& hold);
  void MarkDecided(const Hold& hold);
  void Retire(Hold& hold);
  void Evict(const Id128& handle);

  Clock& clock_;
  Timers& timers_;
  Links& links_;
  ConnectionTable& connections_;
  PendingRequests& requests_;
  RequestIndex& request_index_;
  LocalSessions& local_sessions_;
  Output& out_;
  const Duration grace_;

  std::map<Id128, Hold> holds_;
  std::map<core::Token, LockDelay> lock_delays_;
  // The agent numbers its acquires as a client does, under an id that is new with each start. The
  // lowest undecided number is the watermark below which the service may forget them.
  const std::string client_id_;
  std::uint64_t last_sequence_ = 0;
  std::set<std::uint64_t> undecided_sequences_;
};

}  // namespace holdfast::sessions
