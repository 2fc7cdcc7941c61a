// The messages between a quota agent and the service, independent of any wire format. Each may
// arrive late, twice or never. The transport adds the agent's identity. Each run of an agent is an
// "incarnation", numbered by `start`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::bucket {

// A new size for the agent's lease in one pool.
struct Offer {
  std::string pool;
  std::uint64_t epoch = 0;  // Rises with each offer for this pool within an incarnation.
  QuotaSize size;
  MilliTokens reserve = 0;
  MilliTokens credit = 0;  // The tokens to add to the bucket.
  // The burst of the whole pool. A request that costs more can never be admitted.
  MilliTokens pool_burst = kMilliTokensMax;
  bool shadow = false;  // Requests are admitted even if the balance does not cover them.
  bool operator==(const Offer&) const = default;
};

// Confirms that the agent has applied an offer. `cut` is the tokens that did not fit into the new
// size.
struct Acknowledgement {
  std::string pool;
  std::uint64_t epoch = 0;
  MilliTokens cut = 0;
  bool operator==(const Acknowledgement&) const = default;
};

// The demand for a pool in thousandths of a token per second, as RateEstimator measures it. A
// pool that a renewal omits has no demand.
struct Demand {
  std::string pool;
  MilliTokens requested = 0;  // Includes refused requests.
  MilliTokens refused = 0;    // The part that the balance did not cover.
  MilliTokens largest = 0;    // The largest cost that is waiting for a larger burst, or 0.
  bool operator==(const Demand&) const = default;
};

struct RenewRequest {
  std::uint64_t start = 0;  // An incarnation's first renewal ends the older incarnations.
  std::uint64_t seq = 0;    // Starts at 1 in each incarnation.
  std::vector<Acknowledgement> acknowledged;  // Repeated until a response confirms them.
  std::vector<Demand> demand;
  std::vector<std::string> idle{};      // The pools that have a lease but no demand.
  std::vector<std::string> returned{};  // The pools whose lease the agent no longer wants (Q15).
  bool operator==(const RenewRequest&) const = default;
};

struct RenewResponse {
  std::uint64_t start = 0;
  std::uint64_t seq = 0;
  Duration valid_for{};  // The lease duration, counted from when the renewal was first sent.
  std::vector<Offer> offers;
  // The requested pools that do not exist.
  std::vector<std::string> unknown_pools{};
  // The requested pools that do not list this agent's region.
  std::vector<std::string> pools_without_region{};
  bool expired = false;  // This incarnation has ended, and the agent must begin another.
};

// Offers that are delivered outside of a renewal's response.
struct Offers {
  std::uint64_t start = 0;
  std::vector<Offer> offers;
};

struct Balance {
  std::string pool;
  MilliTokens tokens = 0;
  bool operator==(const Balance&) const = default;
};

// Reports that the agent has stopped admitting requests, and returns its tokens.
struct LeaveRequest {
  std::uint64_t start = 0;
  std::vector<Balance> balances;
};

}  // namespace holdfast::bucket
