// What an agent and the coordinator of a quota tell each other, without any protocol. Each may
// come late, again or never. Who the agent is, the transport says.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::bucket {

// Another size of the lease on one pool.
struct Offer {
  std::string pool;
  std::uint64_t epoch = 0;  // rises with each offer for this pool, within a start of the agent
  QuotaSize size;
  MilliTokens reserve = 0;
  MilliTokens credit = 0;  // tokens that come with the offer
  // The burst of the whole pool: a cost above it can never be paid for.
  MilliTokens pool_burst = kMilliTokensMax;
  bool shadow = false;  // what the balance does not pay for is let through
  bool operator==(const Offer&) const = default;
};

// The offer that an agent has applied last, and the tokens that did not fit into it.
struct Acknowledged {
  std::string pool;
  std::uint64_t epoch = 0;
  MilliTokens cut = 0;
  bool operator==(const Acknowledged&) const = default;
};

// What was asked of a pool, in milli-tokens for a second: since the last renewal or within the last
// moment, whichever is more. A pool that is not named was asked for nothing.
struct Demand {
  std::string pool;
  MilliTokens asked = 0;    // admitted or not
  MilliTokens refused = 0;  // of that, what the balance did not pay for
  MilliTokens largest =
      0;  // the largest single cost that was above the agent's burst and waits, or 0
  bool operator==(const Demand&) const = default;
};

struct Renew {
  std::uint64_t start = 0;  // of the agent: the first renewal of a start ends the older ones
  std::uint64_t seq = 0;    // from 1 in each start
  std::vector<Acknowledged> acknowledged;  // what no answer has confirmed yet
  std::vector<Demand> demand;
  std::vector<std::string> idle{};  // pools that it has a lease of, and that nobody asks for
  bool operator==(const Renew&) const = default;
};

struct Answer {
  std::uint64_t start = 0;
  std::uint64_t seq = 0;
  Duration valid_for{};  // from the first sending of the renewal
  std::vector<Offer> offers;
  // Pools that were asked for in vain: they do not exist, or have no region of this agent.
  std::vector<std::string> unknown{};
  std::vector<std::string> elsewhere{};
  bool over = false;  // this start is over: the agent has to begin another one
};

struct Offers {
  std::uint64_t start = 0;
  std::vector<Offer> offers;
};

struct Balance {
  std::string pool;
  MilliTokens tokens = 0;
  bool operator==(const Balance&) const = default;
};

// The agent admits nothing more.
struct Farewell {
  std::uint64_t start = 0;
  std::vector<Balance> balances;
};

}  // namespace holdfast::bucket
