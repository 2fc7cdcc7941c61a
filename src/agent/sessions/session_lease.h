// How the session of an agent stands, after Chubby:
//
//   kOpening --> kSafe <--keepalive-- kJeopardy --told so, or the grace is over--> kExpired (final)
//                  +----local deadline----^
//
// The grace only delays kExpired: nothing is promised beyond the deadline. No I/O, no clock.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "common/base/time.h"

namespace holdfast::sidecar {

inline constexpr BootTime kNever = BootTime::max();

enum class Standing : std::uint8_t { kOpening, kSafe, kJeopardy, kExpired };
const char* Name(Standing standing);  // "jeopardy"

// Of one answered request.
struct Timing {
  BootTime sent{};
  Duration held{};  // by the node, before it went into the log
  BootTime received{};
};

// What a time of the service's clock surely is on ours, which may be 5 % slower.
constexpr Duration Surely(Duration time) {
  return time - time / 20;
}
// Until when the service grants to nobody else, if it answered with `remaining`.
BootTime PromisedUntil(const Timing& timing, Duration remaining);

class SessionLease {
 public:
  explicit SessionLease(Duration grace) : grace_(grace) {}

  // Of a session that an earlier start has left: nothing is known of it but its ttl.
  void Resume(Duration ttl, BootTime now);
  // It was opened, or kept alive.
  void OnKept(const Timing& timing, Duration remaining);
  // The service says that it is over.
  void OnGone();
  void Advance(BootTime now);
  BootTime NextWake() const;

  Standing standing() const { return standing_; }
  BootTime deadline() const { return deadline_; }
  // What it has become since the last call, in order.
  std::vector<Standing> TakeChanges() { return std::exchange(changes_, {}); }

 private:
  void Become(Standing standing);

  const Duration grace_;
  Standing standing_ = Standing::kOpening;
  BootTime deadline_{};
  BootTime expires_at_{};
  std::vector<Standing> changes_;
};

}  // namespace holdfast::sidecar
