#include "service/cluster/supervisor/blocked_streams.h"

namespace holdfast::cluster {

bool BlockedStreamDetector::Update(const SendQueues& full, BootTime now) {
  std::erase_if(streams_, [&](const auto& stream) { return !full.contains(stream.first); });
  bool is_any_blocked = false;
  for (const auto& [socket, bytes] : full) {
    Stream& stream = streams_.try_emplace(socket, Stream{now, bytes}).first->second;
    const std::int64_t written = bytes - stream.bytes_at_start;
    if (written > kIdleBytesMax || now - stream.window_start >= kWindow) {
      stream = {now, bytes, written > 0 && written <= kIdleBytesMax};
    }
    is_any_blocked = is_any_blocked || !stream.is_idle;
  }
  return is_any_blocked;
}

}  // namespace holdfast::cluster
