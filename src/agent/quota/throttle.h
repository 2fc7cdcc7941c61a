// CL.THROTTLE of the module redis-cell (https://github.com/brandur/redis-cell) in terms of quota:
// which pool a key stands for, what a request costs there, and how it is answered. No I/O.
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

struct Throttle {
  std::string pool;
  QuotaSize limit;                 // that the pool should have
  MilliTokens price = kOneToken;   // of one request
  MilliTokens cost = kOneToken;    // of this command: quantity times the price
  std::uint64_t most_at_once = 0;  // max_burst + 1: what redis-cell calls the limit
};

// The pool of a key: "throttle/" and the key, if that is the name of a pool. Of any other key it is
// "throttle/_" and the key with _hh for each byte that is no small letter, digit or one of . : -
// and of one that is too long for that "throttle/__h" and a hash. No two keys share a pool.
//
// Where a request costs a thousand tokens it is below "throttle-1k/", where it costs a million
// below "throttle-1m/": programs that disagree about the limit must not disagree about the price.
std::string PoolOfKey(std::string_view key, MilliTokens price = kOneToken);

// key max_burst count period [quantity]. A rate is told in whole thousandths of a token for a
// second, so where that is too coarse a request costs a thousand tokens, or a million.
Result<Throttle> ReadThrottle(const std::vector<std::string_view>& arguments);

// Five integers: 1 if it is refused; max_burst + 1; what is left; seconds until it may be asked
// again, -1 if it is admitted or never will be; seconds until everything is there again.
void WriteThrottled(const Throttle& throttle, const bucket::Decision& decision,
                    resp::RespWriter& writer);

}  // namespace holdfast::agent
