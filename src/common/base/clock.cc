#include "common/base/clock.h"

#include <ctime>

#include "common/base/check.h"

namespace holdfast {
namespace {

Duration ReadClock(clockid_t id) {
  timespec now{};
  HF_CHECK(clock_gettime(id, &now) == 0, "the kernel has this clock");
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

}  // namespace

BootTime BootNow() {
  return BootTime(ReadClock(CLOCK_BOOTTIME));
}

WallTime WallNow() {
  return WallTime(ReadClock(CLOCK_REALTIME));
}

}  // namespace holdfast
