#include "common/process/heartbeat.h"

#include <cstdlib>
#include <utility>

#include <sys/socket.h>

#include "common/base/periodic.h"

namespace holdfast::process {

bool IsSupervised() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the server never changes its environment
  return std::getenv(kSupervisedVariable) != nullptr;
}

std::jthread StartHeartbeat(std::function<char()> next_beat) {
  if (!IsSupervised()) {
    return {};
  }
  return RunPeriodically(Millis(250), [next_beat = std::move(next_beat)](const auto& /*stop*/) {
    const char beat = next_beat();
    send(kHeartbeatDescriptor, &beat, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
  });
}

}  // namespace holdfast::process
