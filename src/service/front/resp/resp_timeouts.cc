// Checks the waiting RESP streams periodically, and closes those that have timed out.
#include "service/front/resp/resp_timeouts.h"

#include <utility>

#include "service/front/resp/client_stream.h"

namespace holdfast::resp {
namespace {

constexpr Duration kTimeoutCheckInterval = Millis(250);
constexpr Duration kLingerTimeout = Seconds(1);

}  // namespace

BootTime TimeoutMonitor::Watch(ClientStream& stream) {
  watched_.insert(&stream);
  if (!std::exchange(timer_is_set_, true)) {
    poller_.After(kTimeoutCheckInterval, timer_);
  }
  return clock_.Now();
}

void TimeoutMonitor::OnTimer(bool ok) {
  const BootTime now = clock_.Now();
  for (auto at = watched_.begin(); ok && at != watched_.end();) {
    at = Check(**at, now) ? std::next(at) : watched_.erase(at);
  }
  timer_is_set_ = ok && !watched_.empty();
  if (timer_is_set_) {
    poller_.After(kTimeoutCheckInterval, timer_);
  }
}

bool TimeoutMonitor::Check(ClientStream& stream, BootTime now) const {
  const ClientStream::Waits waits = stream.waits();
  const auto exceeds = [now](const std::optional<BootTime>& since, Duration timeout) {
    return since.has_value() && now - *since > timeout;
  };
  if (exceeds(waits.handshake, timeouts_.authentication)) {
    limiter_.RecordTimeout("the TLS handshake");
    stream.Close();
  } else if (exceeds(waits.authentication, timeouts_.authentication)) {
    limiter_.RecordTimeout("authentication");
    stream.CloseForTimeout("NOAUTH", "the connection did not authenticate in time");
  } else if (exceeds(waits.reading, timeouts_.request)) {
    limiter_.RecordTimeout("the client to read");
    stream.CloseForTimeout("ERR", "the replies were not read in time");
  } else if (exceeds(waits.command, timeouts_.request)) {
    limiter_.RecordTimeout("a request");
    stream.CloseForTimeout("ERR", "Protocol error: the command was not completed in time");
  } else if (exceeds(waits.closing, kLingerTimeout)) {
    stream.Close();
  } else {
    return waits.handshake.has_value() || waits.authentication.has_value() ||
           waits.reading.has_value() || waits.command.has_value() || waits.closing.has_value();
  }
  return false;
}

}  // namespace holdfast::resp
