// The one place where time and new ids enter a program. State machines take a Clock, so that tests
// and simulators can control both.
#pragma once

#include "common/base/id.h"
#include "common/base/time.h"

namespace holdfast {

// Reads CLOCK_BOOTTIME, which keeps running while the machine is suspended.
BootTime BootNow();
// Reads CLOCK_REALTIME. It may jump, so it is for display and never for safety.
WallTime WallNow();

// The class is in this namespace because the installed header holdfast/bucket.h declares it there.
namespace bucket {

class Clock {
 public:
  virtual ~Clock() = default;
  virtual BootTime Now() = 0;
  virtual WallTime Wall() { return WallNow(); }
  // Returns an id that nobody can guess, because leases and sessions are capabilities.
  virtual Id128 NewId() { return RandomId(); }
};

}  // namespace bucket

using bucket::Clock;

// The clocks of this machine. Thread-safe.
class SystemClock final : public Clock {
 public:
  BootTime Now() override { return BootNow(); }
};

}  // namespace holdfast
