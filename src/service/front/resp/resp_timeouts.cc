#include "service/front/resp/resp_timeouts.h"

#include <utility>

#include "service/front/resp/resp_connection.h"

namespace holdfast::resp {
namespace {

constexpr Duration kTimeoutCheckInterval = Millis(250);

}  // namespace

void TimeoutMonitor::Watch(RespConnection& connection) {
  watched_.insert(&connection);
  if (!std::exchange(timer_is_set_, true)) {
    poller_.After(kTimeoutCheckInterval, timer_);
  }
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

bool TimeoutMonitor::Check(RespConnection& connection, BootTime now) const {
  const RespConnection::Waits waits = connection.waits();
  const auto exceeds = [now](const std::optional<BootTime>& since, Duration timeout) {
    return since.has_value() && now - *since > timeout;
  };
  if (exceeds(waits.authentication, timeouts_.authentication)) {
    limiter_.RecordTimeout("authentication");
    connection.Disconnect("NOAUTH", "the connection did not authenticate in time");
  } else if (exceeds(waits.reading, timeouts_.request)) {
    limiter_.RecordTimeout("the client to read");
    connection.Disconnect("ERR", "the replies were not read in time");
  } else if (exceeds(waits.command, timeouts_.request)) {
    limiter_.RecordTimeout("a request");
    connection.Disconnect("ERR", "Protocol error: the command was not completed in time");
  } else {
    return waits.authentication.has_value() || waits.reading.has_value() ||
           waits.command.has_value();
  }
  return false;
}

}  // namespace holdfast::resp
