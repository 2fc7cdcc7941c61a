// The state transitions of a session to the service: safe, in jeopardy, expired.
#include "agent/sessions/session_lease.h"

#include <algorithm>
#include <array>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::sessions {

const char* Name(SessionState state) {
  constexpr std::array kNames{"opening", "safe", "jeopardy", "expired"};
  return kNames[static_cast<std::size_t>(state)];
}

BootTime PromisedUntil(const Timing& timing, Duration remaining) {
  return timing.sent + DiscountDrift(timing.held + remaining);
}

SessionLease::SessionLease(Duration grace) : grace_(grace) {
  HF_CHECK(grace >= Duration{}, "the grace period is not negative");
}

void SessionLease::Resume(Duration ttl, BootTime now) {
  HF_CHECK(state_ == SessionState::kOpening, "only an unused lease resumes a saved session");
  state_ = SessionState::kJeopardy;
  deadline_ = now;
  expires_at_ = now + ttl + grace_;
}

void SessionLease::Extend(const Timing& timing, Duration remaining) {
  HF_CHECK(timing.sent + timing.held <= timing.received,
           "a node holds a request for no longer than its round trip");
  Advance(timing.received);  // A deadline that passed before the response arrived counts first.
  if (state_ == SessionState::kExpired) {
    if (Planted(Bug::kSafeAfterExpired)) {
      SetState(SessionState::kSafe);
    }
    return;
  }
  deadline_ = std::max(deadline_, Planted(Bug::kGraceFromReceipt)
                                      ? timing.received + DiscountDrift(remaining)
                                      : PromisedUntil(timing, remaining));
  expires_at_ = deadline_ + grace_;
  SetState(timing.received < deadline_ ? SessionState::kSafe : SessionState::kJeopardy);
}

void SessionLease::Expire() {
  if (state_ != SessionState::kExpired) {
    SetState(SessionState::kJeopardy);
    SetState(SessionState::kExpired);
  }
}

void SessionLease::Advance(BootTime now) {
  if (state_ == SessionState::kSafe && now >= deadline_) {
    SetState(SessionState::kJeopardy);
  }
  if (state_ == SessionState::kJeopardy && now >= expires_at_) {
    SetState(SessionState::kExpired);
  }
}

BootTime SessionLease::NextWake() const {
  return state_ == SessionState::kSafe       ? deadline_
         : state_ == SessionState::kJeopardy ? expires_at_
                                             : kNever;
}

void SessionLease::SetState(SessionState state) {
  if (std::exchange(state_, state) != state) {
    transitions_.push_back(state);
  }
}

}  // namespace holdfast::sessions
