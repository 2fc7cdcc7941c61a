// Clocks of a rehearsal. There is one true time, which nobody in it can see: each machine has a
// clock of its own, which began at another moment and may run too fast or too slow.
#pragma once

#include <cstdint>

#include "common/base/clock.h"
#include "common/base/time.h"

namespace holdfast::rehearsal {

class OwnClock final : public Clock {
 public:
  // `error` in millionths: -25,000 is 2.5 % slow.
  OwnClock(Duration began, std::int32_t error);

  // What it shows until the next call.
  void Set(BootTime truth) { now_ = At(truth); }
  BootTime Now() override { return now_; }

  BootTime At(BootTime truth) const;
  // The first moment at which it shows that time. The end of time stays so.
  BootTime WhenItShows(BootTime own) const;

 private:
  __extension__ using Nanos = __int128;  // products with the speed
  static constexpr std::int64_t kSame = std::int64_t{1} << 30U;

  Duration began_;
  std::int64_t speed_;  // in parts of kSame
  BootTime now_{};
};

}  // namespace holdfast::rehearsal
