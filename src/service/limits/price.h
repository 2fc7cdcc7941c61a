// What the fronts of a server and of an agent have in common for rate limits: the request, the
// decision, and the interface that makes it. The same types serve leased, central and local limits.
// Amounts are thousandths of a token.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/central/messages.h"

namespace holdfast::limits {

// A front must reject a request with more prices.
inline constexpr std::size_t kPricesMax = core::kTakeGroupLinesMax;

enum class Mode : std::uint8_t { kLeased, kCentral, kLocal };
// Returns "leased", "central" or "local".
const char* ModeName(Mode mode);
// The error names `field`.
Result<Mode> ParseMode(std::string_view text, const std::string& field);

// A limit that the request itself defines, such as that of an Envoy rule or of CL.THROTTLE.
struct Definition {
  Mode mode = Mode::kCentral;  // It is never kLeased.
  core::LimitSpec spec;
};

// What a request does to one bucket.
struct Price {
  std::string pool;
  std::string key{};  // The result of core::NormalizeLimitKey(), or empty for no key.
  MilliTokens cost = kOneToken;
  core::TakeAction action = core::TakeAction::kTake;
  // If this is set, the pool is created on demand, and its name must begin with
  // core::kOnDemandPrefix. A later definition changes the limit and keeps the buckets, so the name
  // must contain whatever core::FindImmutableChange() compares.
  std::shared_ptr<const Definition> definition{};
  // These three have the meaning that they have in core::TakeLine. All prices of a request must
  // have the same wait.
  bool is_override = false;
  Duration wait{};
  std::optional<std::int64_t> window{};
};

// Validates a caller's input, and normalizes the key. The error names the field.
Result<Price> MakePrice(std::string_view pool, std::string_view key, MilliTokens cost,
                        core::TakeAction action);
// The same for a cost and an action as text. An empty one has its default.
Result<Price> ParsePrice(std::string_view pool, std::string_view key, std::string_view cost,
                         std::string_view action);
// Validates the two fields that a front sets after MakePrice().
Status CheckWaitAndWindow(const Price& price);
// Parses a cost of 0 to 10^12 tokens, so "2.5" and "25e-1" give 2500. It is rounded to the nearest
// thousandth, but a cost above 0 never becomes 0.
Result<MilliTokens> ParseCost(std::string_view text);
// Parses "take", "check", "charge", "refund" or "reset", in any case.
Result<core::TakeAction> ParseAction(std::string_view text);

// Why a bucket did not pay.
enum class Reason : std::uint8_t {
  kNone,
  kEmpty,        // It lacks the tokens, or is in debt.
  kAboveBurst,   // The cost exceeds the agent's lease, and a larger one has been requested.
  kNoLease,      // The agent has no lease of the pool, or does not know its mode yet.
  kKeyLimit,     // The key is new, and the central pool has no room for it.
  kUnavailable,  // The service has not decided in time.
  kOverloaded,   // Too many requests are waiting for the service.
  // The remaining reasons are mistakes of the caller, which a retry cannot fix.
  kAboveLimit,  // The cost is more than the whole pool holds.
  kNoPool,
  kWrongRegion,  // The leased pool does not list the agent's region.
  kKeyMissing,
  kKeyUnexpected,
  kRefundForbidden,
  kWaitForbidden,  // The request has a wait, but a leased pool or no token bucket.
};
// Returns the name that the APIs use, such as "KEY_LIMIT".
const char* ReasonName(Reason reason);
constexpr bool IsMistake(Reason reason) {
  return reason >= Reason::kAboveLimit;
}

// The result for one price.
struct Decision {
  // Whether this price lets the request pass. The request passes if all its prices do, and only
  // then has anything been taken. It can be true together with a reason: in shadow mode, or if the
  // pool admits requests while the service is unavailable.
  bool admitted = false;
  Reason reason = Reason::kNone;
  Mode mode = Mode::kLeased;
  MilliTokens remaining = 0;
  MilliTokens debt = 0;
  Duration retry_after{};  // For a refusal that is no mistake: when a retry can pass.
  Duration reset_after{};  // When the bucket is full again, or when its window ends.
  // The limit that applies. For a leased pool it is the agent's share, with a period of one second.
  // Its Capacity() is 0 if no limit is known, and `remaining` then means nothing.
  core::LimitSpec limit{};
  // These have the meaning that they have in core::TakeResult. A leased pool has none of them.
  Duration turn_after{};
  MilliTokens used = 0;
  core::WindowSpan window{};
  MilliTokens capped = 0;
};

// These convert to and from the command that a central pool needs.
core::TakeLine ToTakeLine(const Price& price);
Decision ToDecision(const core::TakeResult& result, Mode mode);

// Returns the error for a decision whose reason is a mistake. It names the field.
Error MistakeError(const Price& price, const Decision& decision);

// Rounds a delay up to whole seconds, at least 1. `jitter`, from 0 to 1, adds up to 10 % and at
// most 5 s, so that callers that were refused together do not retry together.
std::int64_t RetryAfterSeconds(Duration retry_after, double jitter);

// Decides requests in any mode. The agent implements it, and tests of fronts fake it.
class Limiter {
 public:
  // Receives one decision for each price. An error concerns the whole request, such as a
  // namespace that the caller may not use.
  using Callback = std::function<void(Result<std::vector<Decision>>)>;

  virtual ~Limiter() = default;

  // Decides 1 to kPricesMax prices as one request. Prices for the same bucket are added up. The
  // method is thread-safe and never blocks. It calls `done` exactly once: before it returns if the
  // decision comes from memory, and otherwise on another thread, no later than `deadline`. `done`
  // must not block, but may call Decide() again.
  virtual void Decide(std::vector<Price> prices, BootTime deadline, Callback done) = 0;
};

}  // namespace holdfast::limits
