// The limits of an HTTP/2 connection, and two state machines without I/O that decide when a client
// floods it with frames, and when it has vanished.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "common/base/time.h"

namespace holdfast::http {

// These bound the buffers of all streams of one connection. A stream that exceeds one is reset.
inline constexpr std::size_t kBufferedInputMax = std::size_t{32} << 20U;
inline constexpr std::size_t kUnreadOutputMax = std::size_t{64} << 20U;
inline constexpr std::size_t kUnreadOutputMaxWithoutIdentity = std::size_t{4} << 20U;
// Each stream may buffer this much in any case, which is enough for a probe or a renewal.
inline constexpr std::size_t kSmallBufferBytes = std::size_t{2} << 10U;

// Every frame without data spends a credit: headers and their continuations, resets, settings,
// pings, priorities and window updates. Responses and time earn credits, so a client that gets its
// requests served never runs out. The capacity lets it open and cancel all its streams at once.
class FrameBudget {
 public:
  static constexpr std::int64_t kCreditsPerStream = 8;
  static constexpr std::int64_t kCreditsPerSecond = 2000;
  // A ping is early if it follows the last one within kPingInterval. A client may send
  // kEarlyPingsMax of those in a row while none of its streams advances.
  static constexpr Duration kPingInterval = Seconds(1);
  static constexpr int kEarlyPingsMax = 10;

  FrameBudget(std::size_t max_streams, BootTime now)
      : capacity_(kCreditsPerSecond + kCreditsPerStream * static_cast<std::int64_t>(max_streams)),
        credits_(capacity_),
        refilled_at_(now) {}

  void RecordFrame() { --credits_; }
  void RecordPing(BootTime now) {
    const bool is_early = now < std::exchange(next_ping_, now + kPingInterval);
    early_pings_ = is_early ? early_pings_ + 1 : 0;
  }
  // A client may send a window update for each message, and a frame may have many small ones.
  void RecordResponseFrame(std::size_t bytes) {
    Earn(kCreditsPerStream + static_cast<std::int64_t>(bytes / 4));
    early_pings_ = 0;
  }
  // Go's client sends a ping with each reset.
  void RecordClosedStream() { early_pings_ = 0; }
  void Refill(BootTime now) {
    Earn(ToMillis(now - std::exchange(refilled_at_, now)) * kCreditsPerSecond / 1000);
  }

  bool has_too_many_pings() const { return early_pings_ > kEarlyPingsMax; }
  bool is_spent() const { return credits_ < 0; }
  std::size_t capacity() const { return static_cast<std::size_t>(capacity_); }

 private:
  void Earn(std::int64_t credits) { credits_ = std::min(credits_ + credits, capacity_); }

  const std::int64_t capacity_;
  std::int64_t credits_;
  BootTime refilled_at_;
  BootTime next_ping_{};
  int early_pings_ = 0;
};

// Pings a client that has been silent for `time`, and gives it `timeout` to send anything.
class Keepalive {
 public:
  enum class Action { kNone, kPing, kClose };

  Keepalive(Duration time, Duration timeout) : time_(time), timeout_(timeout) {}

  void RecordInput() {
    silence_ = Duration::zero();
    has_pinged_ = false;
  }

  // Time is counted in checks, and not read from a clock. A server that stood still, for example in
  // a sync of its disk, must not blame the clients whose responses it has not read yet.
  Action Advance(Duration check_interval) {
    silence_ += check_interval;
    if (time_ == Duration::zero() || silence_ <= (has_pinged_ ? timeout_ : time_)) {
      return Action::kNone;
    }
    silence_ = Duration::zero();
    return std::exchange(has_pinged_, true) ? Action::kClose : Action::kPing;
  }

 private:
  const Duration time_;
  const Duration timeout_;
  Duration silence_{0};
  bool has_pinged_ = false;
};

}  // namespace holdfast::http
