// Central pools, whose every request is decided by the service, and the types of a rate limit
// request in any mode. Every amount is in thousandths of a token.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/export.h"
#include "holdfast/time.h"

namespace holdfast::client {

// Who decides the requests of a limit.
enum class LimitMode {
  kLeased = 0,   // The agent, from its lease of the pool.
  kCentral = 1,  // The service.
  kLocal = 2,    // The agent alone, from its rules file.
};
HOLDFAST_API const char* Name(LimitMode mode);  // "central"

enum class LimitWindow {
  kNone = 0,   // The limit is a token bucket.
  kFixed = 1,  // Windows of `period_seconds`, counted from the Unix epoch.
  kMonth = 2,  // Calendar months.
  kYear = 3,   // Calendar years.
};

// The definition of a central pool. The window, its length, its offset and `per_key` cannot be
// changed once the pool exists.
struct LimitSpec {
  // A token bucket gains `tokens` in `period_seconds`. A window admits `tokens`.
  std::uint64_t tokens = 0;
  std::uint64_t period_seconds = 0;  // It must be 0 for calendar windows.
  std::uint64_t burst = 0;           // What a full token bucket holds. It must be 0 for windows.
  LimitWindow window = LimitWindow::kNone;
  // Windows begin this much later than they would in UTC. It may be negative.
  std::int64_t window_offset_seconds = 0;
  bool per_key = false;                // The pool has one bucket for each key.
  std::uint64_t max_keys = 2'000'000;  // The keys whose buckets may be partly spent at once.
  // How far charges may overdraw a bucket. The default is what a full bucket holds.
  std::optional<std::uint64_t> max_debt{};
  bool allow_refund = false;  // Permits the actions kRefund and kReset.
  bool shadow = false;        // Requests that the bucket cannot pay for are admitted and counted.
  // Whether an agent admits a request if the service has not responded within `timeout`.
  bool allow_when_unavailable = false;
  Duration timeout = Millis(500);

  bool operator==(const LimitSpec&) const = default;
};

// What a request does to a bucket.
enum class TakeAction {
  kTake = 0,    // Takes the cost, or is refused. A cost of 0 only reads the bucket.
  kCheck = 1,   // Is refused like kTake, but takes nothing.
  kCharge = 2,  // Takes the cost even if that leaves a debt.
  kRefund = 3,  // Returns the cost to the bucket.
  kReset = 4,   // Fills the bucket.
};

// One bucket of a request, and what the request does to it.
struct Price {
  std::string pool;
  // A per-key pool requires a key, and any other pool refuses one. It may have any bytes and any
  // length.
  std::string key{};
  std::uint64_t cost = 1000;
  TakeAction action = TakeAction::kTake;
};

// Why a bucket did not pay. Later releases may add values.
enum class TakeRefusal {
  kNone = 0,
  kEmpty = 1,        // The bucket lacks the tokens, or is in debt.
  kAboveBurst = 2,   // The cost exceeds the agent's lease, or the whole of a shadow pool.
  kNoLease = 3,      // The agent has no lease of the pool, or does not know its mode yet.
  kKeyLimit = 4,     // The key is new, and the pool has no room for it.
  kUnavailable = 5,  // The service has not responded to the agent in time.
  kOverloaded = 6,   // Too many requests of the agent are waiting for the service.
  kOther = 7,        // The reason is not known to this release of the library.
};
HOLDFAST_API const char* Name(TakeRefusal refusal);  // "KEY_LIMIT"

// The state of one bucket after a request.
struct PriceResult {
  // It is kNone if only another bucket has refused the request. An admitted request can have a
  // refusal: in shadow mode, or if the pool admits requests while the service is unavailable.
  TakeRefusal refusal = TakeRefusal::kNone;
  LimitMode mode = LimitMode::kCentral;
  std::uint64_t remaining = 0;
  std::uint64_t debt = 0;
  // The part of a charge that exceeded `max_debt` and was dropped. Only Take() reports it.
  std::uint64_t capped = 0;
  Duration retry_after{};  // After a refusal: when this bucket can pay.
  Duration reset_after{};  // When the bucket is full again, or when its window ends.
};

struct TakeResult {
  bool admitted = false;            // Whether the request was carried out.
  Duration retry_after{};           // If it was not: when all buckets can pay.
  std::vector<PriceResult> prices;  // One for each price, in their order.
};

// Recent requests per second, as the node that responds has counted them.
struct RequestRates {
  double requests = 0;
  double refused = 0;  // Includes what a pool in shadow mode would have refused.
};

struct BusyKey {
  std::string key;
  RequestRates rates;
};

struct CentralPool {
  std::string name;
  bool exists = false;
  LimitSpec spec;
  bool on_demand = false;  // A request has created the pool, and it disappears with its last key.
  std::uint64_t keys = 0;  // The buckets that have state.
  // The only bucket of a plain pool, or that of the requested key, as a request for one token would
  // find it.
  std::optional<PriceResult> bucket;
  RequestRates rates;
  std::vector<BusyKey> busiest_keys;  // At most 20, busiest first. A list of pools omits them.
};

struct SetCentralPoolResult {
  bool accepted = false;
  std::string limit;  // If it is not accepted, the exceeded limit and its value.
};

struct CentralPoolPage {
  std::vector<CentralPool> pools;
  std::string next_page_token;  // It is empty on the last page.
};

}  // namespace holdfast::client
