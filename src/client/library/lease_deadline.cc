#include "client/library/lease_deadline.h"

#include <string>

#include "common/base/planted.h"

namespace holdfast::client {

LeasePromise PromiseOf(const ReplyTiming& timing, Duration remaining, Duration ttl) {
  BootTime from = timing.sent;
  if (Planted(Bug::kDeadlineFromReceipt)) {
    from = timing.received;
  }
  if (Planted(Bug::kDeadlineFromFirstSend)) {
    from = timing.first_sent;
  }
  return LeasePromise{.until = from + remaining, .ttl = ttl};
}

BootTime LocalDeadline(const LeasePromise& promise, Duration stop_time) {
  return promise.until - MarginOf(promise.ttl) - stop_time;
}

Error StopTimeTooLong(Duration ttl) {
  const std::string limit = "below " + std::to_string(ToMillis(UsableOf(ttl))) +
                            " ms, for a ttl of " + std::to_string(ToMillis(ttl)) + " ms";
  return InvalidArgument("stop_time", limit,
                         "the stop time leaves no time for work within the TTL");
}

}  // namespace holdfast::client
