// This is where the agent releases the locks of a local process that has died.
//
// The agent does not watch process ids. When a process exits or is killed, the kernel closes its
// connection to the agent, and that close is the signal. Every lock and session is owned by the
// connection that last requested or renewed it. When that connection closes:
//
//   - An acquire that is still waiting leaves the queue of its lock at once.
//   - A held lock, or a session with all of its locks, is released after its "linger". The client
//     chooses the linger, which is 0 by default for gRPC and RESP. A renewal over another
//     connection within that time keeps the lock. A lease with an infinite linger is not tied to a
//     connection, so it does not appear here and ends only by its ttl.
//   - If the agent has recently been slow, the close is ignored and the ttl decides. A live client
//     that timed out may have closed the connection and still believe that it holds the lock.
//
// To release something, this file moves its expiry earlier and marks it as disconnected. When that
// timer fires, the mark makes it end as a voluntary release, without the lock-delay that follows an
// ordinary expiry. The agent then sends the release to the service: HoldReconciler does so for
// locks on the agent's own session and retries until it succeeds, and PassThrough makes one attempt
// for a lease that the process has directly from the service.
#include "agent/sessions/dead_process_releaser.h"

#include <algorithm>

#include "common/base/planted.h"

namespace holdfast::sessions {
namespace {

// Whether the close shows that the process has given up a lease with this ttl. It does not if the
// agent kept the connection waiting for long enough that a client could have timed out. The
// limit is a small part of the ttl, because clients derive the timeout of a renewal from it.
bool ProvesProcessIsDone(const ClosedConnection& closed, Duration ttl) {
  return closed.longest_wait < std::min<Duration>(ttl / 8, Seconds(1));
}

}  // namespace

// `Lease` is a lock on the agent's own session (Hold), a session of the process (LocalSession), or
// a lease that the process has directly from the service (PassThroughLease). Planted() is true only
// in tests, which enable a deliberate bug to prove that a checker finds it.
template <typename Lease>
void DeadProcessReleaser::ReleaseAfterLinger(const Id128& id, Lease& lease, Duration linger,
                                             const ClosedConnection& closed) {
  const BootTime release_at = timers_.now() + linger;
  const bool expires_first = lease.expires_at <= release_at;
  if (expires_first || !ProvesProcessIsDone(closed, lease.ttl) ||
      Planted(Bug::kDeadProcessKeepsLock)) {
    return;
  }
  lease.expires_at = release_at;
  lease.disconnected = true;
  ++released_;
  timers_.WakeNow(id);
}

// The lock was not granted yet, so the linger does not apply.
void DeadProcessReleaser::WithdrawFromQueue(Hold& hold, const ClosedConnection& closed) {
  if (ProvesProcessIsDone(closed, hold.ttl)) {
    hold.expires_at = timers_.now();
  }
  timers_.WakeNow(hold.handle);
}

void DeadProcessReleaser::OnConnectionClosed(ConnectionId connection) {
  const ClosedConnection closed = connections_.Close(connection, timers_.now());
  for (const auto& [id, linger] : closed.owned_leases) {
    if (Hold* hold = holds_.Find(id)) {
      if (hold->IsGranted()) {
        ReleaseAfterLinger(id, *hold, linger, closed);
      } else {
        WithdrawFromQueue(*hold, closed);
      }
    } else if (LocalSession* session = local_sessions_.Find(id)) {
      ReleaseAfterLinger(id, *session, linger, closed);
    } else if (PassThroughLease* lease = pass_through_.Find(id)) {
      ReleaseAfterLinger(id, *lease, linger, closed);
    }
  }
}

}  // namespace holdfast::sessions
