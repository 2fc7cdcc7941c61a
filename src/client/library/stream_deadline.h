// Decides how long the client waits for a stream to begin, and when it gives the stream up. No I/O;
// not thread-safe.
#pragma once

#include <cstddef>
#include <optional>

#include "client/library/machine.h"
#include "common/base/time.h"

namespace holdfast::client {

// Without these limits, a stream that has worked once is opened again forever.
struct StreamLimits {
  int restarts = 0;  // How often it may break after a message. Each time, the timeout starts again.
  Duration silence{};  // It counts as broken after this long without a message.
};

// A node that is joining or cut off can accept a stream and then say nothing. That must cost the
// caller one attempt, and not its chance at the other endpoints. The stream is therefore given up
// only when the timeout has passed and each other endpoint has had a last attempt. The timeout
// starts again when a node first says that it serves another caller, so that all of it is left to
// wait for a turn.
class StreamDeadline {
 public:
  // `timeout` may be Duration::max() for a stream that need not begin with a message.
  StreamDeadline(Duration timeout, std::optional<StreamLimits> limits, std::size_t endpoints,
                 BootTime now);

  // Returns how long the current attempt may wait for its next message. Nothing means forever.
  std::optional<Duration> MessageWait() const;
  void OnMessage() { has_worked_ = attempt_has_worked_ = true; }
  // Takes the end of an attempt, and the time at which the retry policy would begin the next one.
  // Returns when to begin it, or nothing if the stream is given up.
  std::optional<BootTime> OnEnd(const Failure& failure, BootTime now, BootTime retry_at);

 private:
  void RestartTimeout(BootTime now);

  const Duration timeout_;
  std::optional<StreamLimits> limits_;
  const std::size_t endpoints_;
  BootTime counted_from_;          // The start of the timeout.
  std::size_t late_failures_ = 0;  // The attempts that have failed with no time left.
  bool has_queued_ = false;
  bool has_worked_ = false;
  bool attempt_has_worked_ = false;
};

}  // namespace holdfast::client
