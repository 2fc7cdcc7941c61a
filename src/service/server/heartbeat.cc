#include "service/server/heartbeat.h"

#include <condition_variable>
#include <cstdlib>
#include <mutex>
#include <utility>

#include <sys/socket.h>

#include "common/base/time.h"

namespace holdfast::server {

bool IsSupervised() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the server never changes its environment
  return std::getenv(kSupervisedVariable) != nullptr;
}

std::jthread StartHeartbeat(std::function<char()> next_beat) {
  if (!IsSupervised()) {
    return {};
  }
  return std::jthread([next_beat = std::move(next_beat)](const std::stop_token& stop) {
    std::mutex mutex;
    std::condition_variable_any stopped;
    std::unique_lock lock(mutex);
    while (!stop.stop_requested()) {
      const char beat = next_beat();
      send(kHeartbeatDescriptor, &beat, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
      stopped.wait_for(lock, stop, Millis(250), [] { return false; });
    }
  });
}

}  // namespace holdfast::server
