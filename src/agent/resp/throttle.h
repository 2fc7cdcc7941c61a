// Maps CL.THROTTLE to leased pools: the pool that a key stands for, what a request costs there, and
// the reply. The code does no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/quota_size.h"
#include "holdfast/result.h"
#include "service/front/resp/limit_commands.h"
#include "service/limits/price.h"

namespace holdfast::agent {

// The largest max_burst or count that leased pools support.
inline constexpr std::uint64_t kLeasedThrottleCountMax = 1'000'000'000;

// A CL.THROTTLE command in the terms of its leased pool.
struct Throttle {
  std::string pool;
  QuotaSize limit;                 // The limit that the pool should have.
  MilliTokens price = kOneToken;   // The cost of one request.
  MilliTokens cost = kOneToken;    // The quantity times the price.
  std::uint64_t most_at_once = 0;  // max_burst + 1, which redis-cell calls the limit.
};

// Returns the pool for a key. No two keys share a pool. The name is:
// - "throttle/" and the key, if that is a valid pool name;
// - otherwise "throttle/_" and the key, with _hh for each byte other than a-z, 0-9, . : and -;
// - "throttle/__h" and a hash, if that would be too long.
//
// If a request costs a thousand tokens the prefix is "throttle-1k/", and for a million it is
// "throttle-1m/". Programs that disagree about a limit thus never disagree about the price.
std::string PoolOfKey(std::string_view key, MilliTokens price = kOneToken);

// The command's numbers must not exceed kLeasedThrottleCountMax. A pool's rate has a resolution of
// 0.001 tokens per second. Where that is too coarse, a request costs a thousand or a million
// tokens.
Result<Throttle> ToLeasedThrottle(const resp::ThrottleCommand& command);

// Returns the reply for the decision about a throttle's pool. Its remaining requests are those of
// this agent.
resp::ThrottleReply LeasedThrottleReply(const Throttle& throttle, const limits::Decision& decision);

}  // namespace holdfast::agent
