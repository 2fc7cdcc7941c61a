// The entry point of `holdfast guard`, a reverse proxy that checks the fencing tokens of writes to
// an HTTP service (docs/guides/guards.md).
#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::guard {

struct GuardOptions {
  std::string listen = "127.0.0.1:7460";
  // This is http://HOST[:PORT]. If it is empty, the guard serves only the control listener.
  std::string upstream;
  std::string control;    // If set, this HOST:PORT serves /check, /metrics, /healthz and /readyz.
  bool insecure = false;  // Allows both listeners on addresses that other machines can reach.
  std::string data_directory = "holdfast-guard";
  // This request header carries the fence, TOKEN@LOCK.
  std::string header = "Holdfast-Fence";
  // Each route is /PATH=LOCK (routes.h).
  std::vector<std::string> routes;
  // This is the longest that the service can work on one request.
  Duration upstream_limit = Seconds(30);
  std::size_t connections_max = 1024;
  std::size_t locks_max = 10'000'000;
};

// Runs the guard on the calling thread until `stop` is requested or a sync of the token file fails.
Status RunGuard(const GuardOptions& options, const std::stop_token& stop);

}  // namespace holdfast::guard
