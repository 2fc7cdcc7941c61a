// Tracks how long the agent may trust one of its sessions to the service. The states are Chubby's:
//
//   kOpening --> kSafe <--keepalive-- kJeopardy --ended, or grace period over--> kExpired (final)
//                  +----local deadline----^
//
// The grace period only delays kExpired. The agent promises nothing beyond the local deadline.
// This file does no I/O and reads no clock.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "common/base/time.h"

namespace holdfast::sessions {

inline constexpr BootTime kNever = BootTime::max();

enum class SessionState : std::uint8_t { kOpening, kSafe, kJeopardy, kExpired };

// Returns the name of a state for logs, such as "jeopardy".
const char* Name(SessionState state);

// The times of one request to the service, on the agent's clock.
struct Timing {
  BootTime sent{};
  Duration held{};  // How long the node delayed the request before it went into the log.
  BootTime received{};
};

// Shortens a duration of the service's clock so that it is safe on ours, which may be 5 % slower.
constexpr Duration DiscountDrift(Duration time) {
  return time - time / 20;
}

// Returns the local time until which the service grants a lease to nobody else, given that its
// response reported `remaining`. It counts from the send, so a slow response cannot extend it.
BootTime PromisedUntil(const Timing& timing, Duration remaining);

class SessionLease {
 public:
  explicit SessionLease(Duration grace);

  // Continues a session that was saved before a restart. Only its ttl is known, so it is in
  // jeopardy until the next keepalive succeeds.
  void Resume(Duration ttl, BootTime now);
  // Records that the service opened the session or accepted a keepalive.
  void Extend(const Timing& timing, Duration remaining);
  // Ends the session, for example because the service says that it no longer exists.
  void Expire();
  // Applies the deadlines that have passed.
  void Advance(BootTime now);
  // Returns when Advance will next change the state.
  BootTime NextWake() const;

  SessionState state() const { return state_; }
  // The time until which the service is certain to keep the session.
  BootTime deadline() const { return deadline_; }
  // Returns the states that the session has entered since the last call, in order.
  std::vector<SessionState> TakeTransitions() { return std::exchange(transitions_, {}); }

 private:
  void SetState(SessionState state);

  const Duration grace_;
  SessionState state_ = SessionState::kOpening;
  BootTime deadline_{};
  BootTime expires_at_{};
  std::vector<SessionState> transitions_;
};

}  // namespace holdfast::sessions
