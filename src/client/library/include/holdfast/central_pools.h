// Central pools, whose every request is decided by the service, and the types of a rate limit
// request in any mode. Every amount is in thousandths of a token.
#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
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
  // A token bucket gains `tokens` in `period_seconds`. A window admits `tokens`. A limit of 0
  // refuses every cost. It needs a `burst` of 0.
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
  // For a refund, the `window` of the result that took the cost. The default is the current one.
  std::optional<std::int64_t> window{};
  bool hash_key = false;  // Sends HashLimitKey(key) instead of the key.
};

// Returns the key under which the service knows a key that proxies or callers hash, so that a
// secret is never stored. An empty key stays empty.
HOLDFAST_API std::string HashLimitKey(std::string_view key);

// What a request does if no endpoint decides it. Except with kRetry, the answer comes at once if no
// endpoint accepts a connection, or if an earlier request has found the service to be away.
enum class OnUnavailable {
  // It is an error. A cluster that elects a leader is waited for. So is a server that has responded
  // to this client before, for the first 2 seconds after it went away.
  kFail = 0,
  kAllow = 1,  // It is admitted, unless it has a refund or a reset. Each endpoint is tried once.
  kDeny = 2,   // It is refused. Each endpoint is tried once.
  kRetry = 3,  // It is an error, but only after the whole timeout.
};

struct TakeOptions {
  // If the token buckets cannot pay now, the call reserves the next free turn and sleeps until it,
  // unless it is further away than this. At most 24 hours.
  Duration wait{};
  // Replaces ClientOptions::timeout for this request. It does not cover the sleep.
  std::optional<Duration> timeout{};
  OnUnavailable on_unavailable = OnUnavailable::kFail;
  std::stop_token stop{};  // Ends the call or the sleep at once.
};

// Why a bucket did not pay. Later releases may add values.
enum class TakeRefusal {
  kNone = 0,
  kEmpty = 1,        // The bucket lacks the tokens, or is in debt.
  kAboveBurst = 2,   // The cost exceeds the agent's lease, or the whole of a shadow pool.
  kNoLease = 3,      // The agent has no lease of the pool, or does not know its mode yet.
  kKeyLimit = 4,     // The key is new, and the pool has no room for it.
  kUnavailable = 5,  // The service has not responded in time.
  kOverloaded = 6,   // Too many requests are waiting for the service.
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
  // The part of a charge that exceeded `max_debt` and is not owed. A leased pool has none.
  std::uint64_t capped = 0;
  Duration retry_after{};  // After a refusal: when this bucket can pay.
  Duration reset_after{};  // When the bucket is full again, or when its window ends.
  // What a full bucket holds for this key, or in this agent's lease. It is absent if that is not
  // known, as in an outage, and `remaining` then means nothing.
  std::optional<std::uint64_t> limit{};
  // The count of the window, or what has not been refilled yet. A leased pool has none.
  std::optional<std::uint64_t> used{};
  // The first second of the window, counted from the Unix epoch. Give it back in a refund.
  std::optional<std::int64_t> window{};
};

struct TakeResult {
  bool admitted = false;            // Whether the request was carried out.
  Duration retry_after{};           // If it was not: when all buckets can pay.
  std::vector<PriceResult> prices;  // One for each price, in their order.
  // The refusing price with the longest retry time, or else the one with the fewest requests left.
  PriceResult binding{};
  Duration waited{};  // How long the call slept until its turn.
  // It is false if the answer does not come from the buckets, as in an outage.
  bool counted = true;
  // TakeOptions::stop ended the request, so it is not admitted. Its tokens may have been spent.
  bool cancelled = false;
  // RateLimit, RateLimit-Policy and Retry-After as /v1/allow sends them, as far as they apply.
  std::vector<std::pair<std::string, std::string>> headers{};
};

// What differs for one key from the definition of its pool.
struct KeyPlan {
  // What the key's window admits, or what its token bucket gains in `period_seconds`. It may be 0.
  // Without it, the key has the limit of its pool, which must then have monthly windows.
  std::optional<std::uint64_t> tokens{};
  std::uint64_t period_seconds = 0;  // A token bucket requires it, and a window has none.
  std::uint64_t burst = 0;           // A token bucket requires it, unless `tokens` is 0.
  // The day, from 1 to 31, on which the key's months begin, or 0 for the windows of the pool.
  std::uint32_t start_day = 0;

  bool operator==(const KeyPlan&) const = default;
};

struct KeyPlanChange {
  std::string key;
  std::optional<KeyPlan> plan{};  // It replaces the key's whole plan. Without it, that is removed.
};

struct SetKeyPlansResult {
  bool accepted = false;
  std::string limit;  // If it is not accepted, the exceeded limit and its value.
  // The keys whose plans were added, replaced by different ones, and removed.
  std::uint32_t added = 0;
  std::uint32_t changed = 0;
  std::uint32_t removed = 0;
};

// What a key has used in one window. For a token bucket, it is what has not been refilled yet.
struct WindowUsage {
  std::uint64_t used = 0;  // It can exceed the limit: through charges, or in shadow mode.
  std::uint64_t limit = 0;
  std::uint64_t remaining = 0;
  // The window's first second and that of the next, counted from the Unix epoch. Both are 0 for a
  // token bucket.
  std::int64_t start = 0;
  std::int64_t end = 0;
  // The refunds for earlier periods that arrived during this one, as a negative amount.
  std::int64_t adjustment = 0;
  // Whether this closed period was the key's previous window when an upgrade began to keep closed
  // periods. A job that billed `previous` may have billed it already.
  bool maybe_billed = false;
};

struct KeyUsage {
  std::string key;
  // If the pool has not stored the text of the key, `key` is empty, and this has the first 30
  // hexadecimal digits of its SHA-256.
  std::string key_hash;
  std::optional<KeyPlan> plan;
  WindowUsage current;
  std::optional<WindowUsage> previous;  // It is absent if the pool does not know that window.
  Duration reset_after{};               // When the bucket is full, or its window ends.
  // The key's last periods that had usage, oldest first. They never change or overlap.
  std::vector<WindowUsage> closed{};
};

struct ListKeyUsageRequest {
  std::string pool;
  bool only_plans = false;       // Lists only the keys that have a plan.
  std::uint32_t page_size = 0;   // At most 1,000. The default is 100.
  std::string page_token{};      // It is empty for the first page.
  std::string namespace_name{};  // The default is the client's own.
  // Also lists the keys whose only usage is in older closed periods. The pool must have
  // `has_closed_periods`.
  bool closed = false;
};

struct KeyUsagePage {
  std::vector<KeyUsage> keys;
  std::string next_page_token;  // It is empty on the last page.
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
  std::optional<KeyUsage> usage{};    // Of the same bucket as `bucket`.
  std::uint64_t plans = 0;            // The keys that have a plan. They are not among `keys`.
  bool store_keys = false;            // Whether the pool stores the text of long keys.
  // Whether KeyUsage has `closed`. That needs windows of a day or more.
  bool has_closed_periods = false;
  bool has_lost_periods = false;  // A closed period is missing, because there was no room for it.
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
