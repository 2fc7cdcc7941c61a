// Lets a benchmark end through its error path after a signal, so that its destructors stop the
// servers and remove their data.
#pragma once

#include <algorithm>
#include <atomic>
#include <csignal>
#include <thread>

#include "common/base/errors.h"
#include "tools/load/recorder.h"

namespace holdfast::bench {

inline std::atomic<bool> was_interrupted = false;

// A second SIGINT ends the program at once, for measurements that cannot be interrupted.
inline void CatchInterrupts() {
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) {
    std::signal(number, [](int /*number*/) {
      was_interrupted = true;
      std::signal(SIGINT, SIG_DFL);
    });
  }
}

inline Status CheckInterrupt() {
  return was_interrupted ? UnavailableError("interrupted") : Status();
}

// Returns early, with an error, after a signal.
inline Status SleepUntil(LoadTime end) {
  while (!was_interrupted && LoadClock::now() < end) {
    std::this_thread::sleep_until(std::min<LoadTime>(end, LoadClock::now() + Millis(100)));
  }
  return CheckInterrupt();
}

}  // namespace holdfast::bench
