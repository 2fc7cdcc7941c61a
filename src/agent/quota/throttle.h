// Maps CL.THROTTLE, the command of the Redis module redis-cell
// (https://github.com/brandur/redis-cell), to quota: the pool that a key stands for, what a request
// costs there, and the reply. The code does no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/bucket/bucket.h"
#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/front/resp/resp_writer.h"

namespace holdfast::agent {

// A parsed CL.THROTTLE command.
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

// Parses `key max_burst count period [quantity]`; the caller has checked that the first four are
// present. A pool's rate has a resolution of 0.001 tokens per second. Where that is too coarse, a
// request costs a thousand or a million tokens.
Result<Throttle> ParseThrottle(const std::vector<std::string_view>& arguments);

// Writes the five integers of the reply: 1 if refused, else 0; max_burst + 1; the remaining
// requests; the seconds until a retry, or -1 if the request was admitted or never can be; and the
// seconds until the bucket is full.
void WriteThrottleReply(const Throttle& throttle, const bucket::Decision& decision,
                        resp::RespWriter& writer);

}  // namespace holdfast::agent
