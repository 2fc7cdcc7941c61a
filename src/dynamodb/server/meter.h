// Counts what the server does, for Prometheus.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "common/base/histogram.h"
#include "common/base/time.h"

namespace holdfast::dynamodb_server {

class Meter {
 public:
  // `error` is empty if it succeeded.
  void CountRequest(const std::string& operation, const std::string& error, Duration took);
  void CountCommit(bool succeeded, Duration took);

  struct Levels {
    std::size_t connections = 0;
    std::size_t held = 0;
    std::uint64_t disk_bytes = 0;
  };
  std::string Text(const Levels& levels) const;

  std::uint64_t requests() const { return requests_; }

 private:
  std::uint64_t requests_ = 0;
  std::map<std::pair<std::string, std::string>, std::uint64_t> outcomes_;  // operation, error
  std::map<std::string, Histogram> times_;                                 // by operation
  Histogram commits_;
  std::uint64_t failed_commits_ = 0;
};

}  // namespace holdfast::dynamodb_server
