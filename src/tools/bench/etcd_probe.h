// Measures how long a write to etcd takes while other clients load it. Holdfast commits every grant
// to that etcd, so this shows how much of its latency comes from there.
#pragma once

#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "common/tls/tls_files.h"
#include "tools/load/histogram.h"
#include "tools/load/recorder.h"

namespace holdfast::bench {

struct ProbeWrite {
  LoadTime due;
  std::optional<LoadTime> committed;  // It is empty if the write failed.
};

// Returns the time from when each write was due until it or any later write had committed. A client
// that repeats lost writes would see these latencies. Failures after the last success do not count.
LatencySummary SummarizeProbe(const std::vector<ProbeWrite>& writes);

// Sends a small write every 50 ms until it is stopped, whether or not earlier ones have ended. It
// moves to the next of the `endpoints` after a write that has failed or is late. It uses TLS if
// `files` has a CA.
LatencySummary ProbeEtcd(const std::vector<std::string>& endpoints, const tls::TlsFiles& files,
                         const std::stop_token& stop);

}  // namespace holdfast::bench
