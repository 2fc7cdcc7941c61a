// Asks agents of the quota for tokens over HTTP, at a steady rate for each: one connection, one
// request at a time.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/quota_size.h"
#include "tools/demo/quota/quota_record.h"

namespace holdfast::cli {

// The rate that an agent has leased, as the header RateLimit-Policy of its answers says it; 0 if it
// does not.
MilliTokens LeasedRate(std::string_view policy);

class QuotaLoad {
 public:
  // An agent for each region, by its port of loopback. `begin` is the moment from which the times
  // of answers count. Nothing is asked for yet.
  QuotaLoad(const std::vector<int>& ports, const std::string& pool,
            std::chrono::steady_clock::time_point begin);
  ~QuotaLoad();
  QuotaLoad(const QuotaLoad&) = delete;
  QuotaLoad& operator=(const QuotaLoad&) = delete;

  // Tokens a second of each region, from now on; each above 0.
  void Ask(const std::vector<MilliTokens>& rates);
  // What was answered since the last call, in order.
  std::vector<QuotaAnswer> Take();

 private:
  class Loop;
  std::unique_ptr<Loop> loop_;
};

}  // namespace holdfast::cli
