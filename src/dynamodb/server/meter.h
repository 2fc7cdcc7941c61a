// The server's Prometheus metrics: requests, commits and a few gauges.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "common/base/histogram.h"
#include "common/base/time.h"

namespace holdfast::dynamodb_server {

class ServerMetrics {
 public:
  // `error` is empty for a successful request.
  void CountRequest(const std::string& operation, const std::string& error, Duration latency);
  void CountCommit(bool succeeded, Duration latency);

  // The current values of the gauges.
  struct Levels {
    std::size_t connections = 0;
    std::size_t held = 0;
    std::uint64_t disk_bytes = 0;
  };
  // Returns all metrics in the Prometheus text format.
  std::string Text(const Levels& levels) const;

 private:
  // Keyed by operation and error.
  std::map<std::pair<std::string, std::string>, std::uint64_t> outcomes_;
  std::map<std::string, Histogram> times_;  // keyed by operation
  Histogram commits_;
  std::uint64_t failed_commits_ = 0;
};

}  // namespace holdfast::dynamodb_server
