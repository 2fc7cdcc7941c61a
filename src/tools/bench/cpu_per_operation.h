// Converts the CPU use of a load into time per operation.
#pragma once

#include "tools/load/recorder.h"

namespace holdfast::bench {

// These return microseconds, or 0 if no operation has completed.
inline double CpuMicrosPerOperation(double cpu_percent, const LoadResult& load) {
  return load.ops_per_s > 0 ? cpu_percent / 100 * 1e6 / load.ops_per_s : 0;
}
inline double ServerCpuMicros(const LoadResult& load) {
  return CpuMicrosPerOperation(load.server_cpu_percent, load);
}
inline double ClientCpuMicros(const LoadResult& load) {
  return CpuMicrosPerOperation(load.client_cpu_percent, load);
}

}  // namespace holdfast::bench
