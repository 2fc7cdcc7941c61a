#include "agent/sessions/session_lease.h"

#include <algorithm>
#include <array>

#include "common/base/planted.h"

namespace holdfast::sidecar {

const char* Name(Standing standing) {
  constexpr std::array kNames{"opening", "safe", "jeopardy", "expired"};
  return kNames[static_cast<std::size_t>(standing)];
}

BootTime PromisedUntil(const Timing& timing, Duration remaining) {
  return timing.sent + Surely(timing.held + remaining);
}

void SessionLease::Resume(Duration ttl, BootTime now) {
  standing_ = Standing::kJeopardy;
  deadline_ = now;
  expires_at_ = now + ttl + grace_;
}

void SessionLease::OnKept(const Timing& timing, Duration remaining) {
  Advance(timing.received);  // time goes before messages
  if (standing_ == Standing::kExpired) {
    if (Planted(Bug::kSafeAfterExpired)) {
      Become(Standing::kSafe);
    }
    return;
  }
  deadline_ =
      std::max(deadline_, Planted(Bug::kGraceFromReceipt) ? timing.received + Surely(remaining)
                                                          : PromisedUntil(timing, remaining));
  expires_at_ = deadline_ + grace_;
  Become(timing.received < deadline_ ? Standing::kSafe : Standing::kJeopardy);
}

void SessionLease::OnGone() {
  if (standing_ != Standing::kExpired) {
    Become(Standing::kJeopardy);
    Become(Standing::kExpired);
  }
}

void SessionLease::Advance(BootTime now) {
  if (standing_ == Standing::kSafe && now >= deadline_) {
    Become(Standing::kJeopardy);
  }
  if (standing_ == Standing::kJeopardy && now >= expires_at_) {
    Become(Standing::kExpired);
  }
}

BootTime SessionLease::NextWake() const {
  return standing_ == Standing::kSafe       ? deadline_
         : standing_ == Standing::kJeopardy ? expires_at_
                                            : kNever;
}

void SessionLease::Become(Standing standing) {
  if (std::exchange(standing_, standing) != standing) {
    changes_.push_back(standing);
  }
}

}  // namespace holdfast::sidecar
