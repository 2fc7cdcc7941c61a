// The scheduling priority of threads whose work can wait.
#pragma once

#include <sys/resource.h>
#include <unistd.h>

namespace holdfast {

// The calling thread then gets about a tenth of a core for which it competes with a request.
inline void LowerThreadPriority() {
  constexpr int kNiceness = 10;
  setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()),
              kNiceness);  // Linux applies it to a thread.
}

}  // namespace holdfast
