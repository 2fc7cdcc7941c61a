// The load of `holdfast verify`: clients that work on a few resources of a running service, and
// what they saw.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <stop_token>
#include <string>

#include "common/base/time.h"
#include "holdfast/client.h"
#include "holdfast/result.h"
#include "tools/verify/history_file.h"

namespace holdfast::verify {

inline constexpr int kClientsMax = 256;
inline constexpr std::uint64_t kResourcesMax = 10'000;

struct WorkloadOptions {
  client::ClientOptions connection;  // its timeout is that of each call
  std::string prefix = "verify";     // resources are named PREFIX/RUN/NUMBER
  int clients = 8;
  std::uint64_t resources = 8;
  Duration duration = Seconds(30);
  Duration ttl = Seconds(3);
  std::uint64_t seed = 1;  // of what the clients do; when they do it is up to the machines
  std::size_t operations_max = 500'000;
  std::stop_token stop;           // ends it early
  std::FILE* progress = nullptr;  // null: none
  // Whether to use shared locks too. If this is true, the run fails without them. By default they
  // are left out if the service does not support them.
  std::optional<bool> shared;
};

struct WorkloadResult {
  History history;
  std::string prefix;  // with that of the run
  Duration lasted{};
  bool stopped = false;  // by the stop token
  std::uint64_t late_writes_refused = 0;
  std::uint64_t unresolved = 0;  // requests of which nobody heard until the end
  std::string why_not_shared;    // It is empty if the clients used shared locks.
};

// Blocks. kInvalidArgument names the option or is the service's; kUnavailable: the service could
// not be used at all.
Result<WorkloadResult> RunWorkload(const WorkloadOptions& options);

}  // namespace holdfast::verify
