#include "service/cluster/supervisor/blocked_streams.h"

#include <utility>

namespace holdfast::cluster {

bool BlockedStreamDetector::Update(const SendQueues& full, BootTime now) {
  std::erase_if(streams_, [&](const auto& stream) { return !full.contains(stream.first); });
  bool is_any_blocked = false;
  for (const auto& [socket, bytes] : full) {
    Stream& stream = streams_.try_emplace(socket, Stream{now, bytes}).first->second;
    const std::int64_t written = bytes - stream.bytes_at_start;
    if (written > kIdleBytesMax || now - stream.window_start >= kWindow) {
      const bool is_idle = written > 0 && written <= kIdleBytesMax;
      stream = {now, bytes, is_idle ? stream.idle_windows + 1 : 0};
    }
    is_any_blocked = is_any_blocked || stream.idle_windows < kIdleWindowsMin;
  }
  if (std::exchange(was_blocked_, is_any_blocked) || is_any_blocked) {
    settled_at_ = now + kSettleTime;
  }
  return now < settled_at_;
}

}  // namespace holdfast::cluster
