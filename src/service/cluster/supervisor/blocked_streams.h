// Decides from the send buffers of etcd's streams whether a write to a peer blocks, or soon will.
#pragma once

#include <cstdint>
#include <map>

#include "common/base/clock.h"
#include "service/cluster/supervisor/send_buffers.h"

namespace holdfast::cluster {

// A stream whose buffer is nearly full counts as blocked, because etcd closes it soon after a write
// blocks. The exception is a stream that still accepts etcd's keepalives and carries nothing else.
// It would stay open until TCP gives up, which takes about 15 minutes.
//
// Each peer has two streams. When etcd closes one, it sends the backlog through the other, which
// then blocks too. The result therefore stays true for a moment after a blocked stream has gone.
class BlockedStreamDetector {
 public:
  // etcd writes a keepalive of less than 100 bytes to each stream every 1.7 s.
  static constexpr Duration kWindow = Seconds(2);
  static constexpr std::int64_t kIdleBytesMax = 512;
  // The last bytes before a write blocks can look like a keepalive, so one window proves nothing.
  static constexpr int kIdleWindowsMin = 2;
  static constexpr Duration kSettleTime = Seconds(2);

  // Takes the buffers that are nearly full now, and returns whether one of them counts as blocked.
  bool Update(const SendQueues& full, BootTime now);

 private:
  struct Stream {
    BootTime window_start;
    std::int64_t bytes_at_start = 0;
    int idle_windows = 0;
  };

  std::map<std::uint64_t, Stream> streams_;
  bool was_blocked_ = false;
  BootTime settled_at_{};
};

}  // namespace holdfast::cluster
