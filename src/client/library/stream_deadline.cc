// The rules by which the client gives up a stream.
#include "client/library/stream_deadline.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::client {
namespace {

// A healthy node may need this long for a connection and the first message of a backup.
constexpr Duration kFirstMessageWaitMin = Seconds(5);

// A node sends one backup at a time, and names this field when it refuses another.
bool IsServingAnotherCaller(const Failure& failure) {
  return failure.error.field == "backups";
}

}  // namespace

StreamDeadline::StreamDeadline(Duration timeout, std::optional<StreamLimits> limits,
                               std::size_t endpoints, BootTime now)
    : timeout_(timeout), limits_(limits), endpoints_(endpoints), counted_from_(now) {
  HF_CHECK(endpoints > 0, "a client has an endpoint");
}

std::optional<Duration> StreamDeadline::MessageWait() const {
  // A wait of years would overflow the clock, and is meant to be endless.
  constexpr Duration kEndless = 365 * Seconds(86'400);
  Duration wait = limits_.has_value() ? limits_->silence : kEndless;
  if (!attempt_has_worked_) {
    wait = std::min(wait, std::max(timeout_, kFirstMessageWaitMin));
  }
  return wait < kEndless ? std::optional(wait) : std::nullopt;
}

std::optional<BootTime> StreamDeadline::OnEnd(const Failure& failure, BootTime now,
                                              BootTime retry_at) {
  const bool broke = std::exchange(attempt_has_worked_, false);
  if (!limits_.has_value() && has_worked_) {
    return retry_at;
  }
  if (broke) {
    if (limits_->restarts-- == 0) {
      return std::nullopt;
    }
    RestartTimeout(now);
  } else if (IsServingAnotherCaller(failure) && !std::exchange(has_queued_, true)) {
    RestartTimeout(now);
  }
  if (late_failures_ == 0 && retry_at - counted_from_ < timeout_) {
    return retry_at;
  }
  // The caller's time is up, so the other endpoints are tried without a pause.
  return ++late_failures_ < endpoints_ ? std::optional(now) : std::nullopt;
}

void StreamDeadline::RestartTimeout(BootTime now) {
  counted_from_ = now;
  late_failures_ = 0;
}

}  // namespace holdfast::client
