// The HTTP mode of `holdfast bench locks`.
#pragma once

#include "holdfast/result.h"
#include "tools/bench/locks_bench.h"

namespace holdfast::bench {

// Sends the header fields and JSON bodies of the client libraries, and checks every response. Only
// RunLocksBench calls this, after it has validated the options.
Result<BenchReport> RunHttpLoad(const LocksBenchOptions& options);

}  // namespace holdfast::bench
