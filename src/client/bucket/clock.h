// The one place where time enters a bucket.
#pragma once

#include "common/base/time.h"

namespace holdfast::bucket {

class Clock {
 public:
  virtual ~Clock() = default;
  virtual BootTime Now() = 0;
};

// CLOCK_BOOTTIME: goes on while the machine is suspended. Thread-safe.
class SystemClock final : public Clock {
 public:
  BootTime Now() override;
};

}  // namespace holdfast::bucket
