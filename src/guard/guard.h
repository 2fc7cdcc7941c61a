// `holdfast guard`: a reverse proxy that fences the writes to an HTTP service (docs/FENCING.md).
#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::fence {

struct GuardOptions {
  std::string listen = "127.0.0.1:7460";
  std::string upstream;  // http://HOST[:PORT]; empty: it only answers checks
  std::string control;   // HOST:PORT for /check, /metrics, /healthz and /readyz; empty: none
  std::string data_directory = "holdfast-guard";
  std::string header = "Holdfast-Fence";
  std::vector<std::string> routes;
  Duration upstream_limit = Seconds(30);
  std::size_t connections_max = 1024;
  std::size_t locks_max = 10'000'000;
};

// Until `stop`, or until a sync of the tokens fails.
Status RunGuard(const GuardOptions& options, const std::stop_token& stop);

}  // namespace holdfast::fence
