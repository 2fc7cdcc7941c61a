// The clients of `holdfast quota demo`. They request tokens from the agents over HTTP at a steady
// rate. Each agent gets one connection with one request at a time, and one thread serves them all.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/quota_size.h"
#include "tools/demo/quota/quota_record.h"

namespace holdfast::demo {

// Returns the rate that an agent has leased, given the RateLimit-Policy header of its response.
// Returns 0 if the header does not state one.
MilliTokens ParseLeasedRate(std::string_view policy);

class QuotaLoad {
 public:
  // `ports` has the loopback port of each region's agent. The times of responses count from
  // `begin`. No request is sent until SetRates is called.
  QuotaLoad(const std::vector<int>& ports, const std::string& pool,
            std::chrono::steady_clock::time_point begin);
  ~QuotaLoad();
  QuotaLoad(const QuotaLoad&) = delete;
  QuotaLoad& operator=(const QuotaLoad&) = delete;

  // Sets the demand of each region in tokens per second. Every rate must be positive.
  void SetRates(const std::vector<MilliTokens>& rates);
  // Returns the responses since the last call, in the order of their arrival.
  std::vector<QuotaResponse> TakeResponses();

 private:
  class Loop;
  std::unique_ptr<Loop> loop_;
};

}  // namespace holdfast::demo
