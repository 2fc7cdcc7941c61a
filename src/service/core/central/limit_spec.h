// The definition of a central pool or of a local limit, and the result of a request against one.
// Amounts are in thousandths of a token (common/base/quota_size.h). R1 to R15 and D1 to D4 refer to
// the rules in docs/internals/protocols/quota-modes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::core {

inline constexpr std::size_t kLimitKeyBytesMax = 255;
// The longest period or fixed window, which is about 31 years.
inline constexpr std::uint64_t kLimitPeriodSecondsMax = 1'000'000'000;
// The keys that may have state at once, in one pool by default and in the whole service.
inline constexpr std::uint64_t kPoolKeysDefault = 2'000'000;
inline constexpr std::uint64_t kServiceKeysMax = 8'000'000;
// The keys that are kept only for the previous window, and those with a plan, in the whole service.
inline constexpr std::uint64_t kPreviousKeysMax = 8'000'000;
inline constexpr std::uint64_t kPlansMax = 1'000'000;
inline constexpr Duration kTurnWaitMax = std::chrono::hours(24);

// The feature level of plans, overrides, usage and turns (R10 to R13).
inline constexpr std::uint32_t kPlansLevel = 6;
// The feature level of closed periods (R15), and of the rules for debts in R3 and D1.
inline constexpr std::uint32_t kPeriodsLevel = 7;
// The feature level that stores when closed periods began.
inline constexpr std::uint32_t kBilledMarkLevel = 8;
// The closed periods that a key keeps. The service may keep this many times kPreviousKeysMax keys.
inline constexpr std::uint32_t kClosedPeriodsKept = 3;

inline constexpr std::int64_t kSecondsPerDay = 86'400;
// Up to this offset, a calendar window is simply shifted. Beyond it, a month that is too short
// begins on its last day.
inline constexpr std::int64_t kPlainOffsetMax = 28 * kSecondsPerDay;

enum class WindowKind : std::uint8_t {
  kNone = 0,   // The limit is a token bucket.
  kFixed = 1,  // Windows of `period` seconds, counted from the Unix epoch.
  kMonth = 2,
  kYear = 3,
};
constexpr bool EnumInRange(WindowKind kind) {
  return kind <= WindowKind::kYear;
}

struct LimitSpec {
  // A token bucket gains `tokens` in `period` seconds. A window admits `tokens`.
  MilliTokens tokens = 0;
  std::uint64_t period = 0;  // It is 0 for calendar windows.
  MilliTokens burst = 0;     // It is 0 for windows, and if `tokens` is 0.
  WindowKind window = WindowKind::kNone;
  // Windows begin this many seconds later than they would in UTC. It may be negative.
  std::int64_t window_offset = 0;
  bool per_key = false;
  std::uint64_t max_keys = kPoolKeysDefault;
  // How far charges may overdraw a bucket. The default is Capacity().
  std::optional<MilliTokens> max_debt{};
  bool allow_refund = false;
  bool shadow = false;  // Requests that the bucket cannot pay for are admitted and counted.
  // What an agent does if the service has not responded within `timeout` (R6).
  bool allow_when_unavailable = false;
  Duration timeout = Millis(500);

  // Returns what a full bucket holds.
  MilliTokens Capacity() const { return window == WindowKind::kNone ? burst : tokens; }
  // Whether this is a limit of 0, which refuses every cost. A LimitSpec without any values, which
  // stands for an unknown limit, is not one.
  bool IsZero() const {
    return tokens == 0 && burst == 0 && (period > 0 || window != WindowKind::kNone);
  }
  // Whether its windows last a day or more. Shorter ones limit a rate, and nobody bills them.
  bool HasBillingPeriods() const {
    return window != WindowKind::kNone &&
           (window != WindowKind::kFixed || period >= static_cast<std::uint64_t>(kSecondsPerDay));
  }
  // Whether the releases before kPlansLevel reject this definition.
  bool NeedsPlansLevel() const {
    return IsZero() || (window == WindowKind::kMonth && window_offset > kPlainOffsetMax);
  }
  bool operator==(const LimitSpec&) const = default;
};

// What differs for one key from the definition of its pool (R10).
struct KeyPlan {
  // These have the meaning that they have in LimitSpec. Without `tokens`, the key has the limit of
  // its pool.
  std::optional<MilliTokens> tokens{};
  std::uint64_t period = 0;  // It is 0 for all windows, whose length is that of the pool.
  MilliTokens burst = 0;
  // The day, from 1 to 31, on which the key's months begin, or 0 for the windows of the pool.
  std::uint32_t start_day = 0;

  bool operator==(const KeyPlan&) const = default;
};

// Validates a plan on its own, and then against the definition of its pool. The error names the
// field as the API spells it.
Status Check(const KeyPlan& plan);
Status CheckPlanFits(const KeyPlan& plan, const LimitSpec& pool);
// Returns the pool's definition with the limit of a plan that fits it.
LimitSpec ApplyPlan(const KeyPlan& plan, LimitSpec pool);

// A window as its first second and that of the next one, counted from the Unix epoch. A token
// bucket has an empty span.
struct WindowSpan {
  std::int64_t start = 0;
  std::int64_t end = 0;

  bool empty() const { return start == end; }
  bool operator==(const WindowSpan&) const = default;
};

// What a key has used in a period that has ended (R15). Only `refunded` ever changes.
struct ClosedPeriod {
  WindowSpan span{};
  MilliTokens limit = 0;  // The highest that applied while the period had usage.
  MilliTokens used = 0;
  MilliTokens credited = 0;  // The refunds for earlier periods that arrived during this one.
  MilliTokens refunded = 0;  // The refunds for this period that arrived during later ones.

  bool operator==(const ClosedPeriod&) const = default;
};

// Returns whether a change from one token bucket to another can leave a debt that the new limit
// would take long to repay (R3). A limit of 0 repays nothing, so only the change after it does.
bool IsDowngrade(const LimitSpec& from, const LimitSpec& to);

// Validates a definition. The error names the field as the API spells it.
Status Check(const LimitSpec& spec);

// Returns the name of a field that differs between the two definitions although it may never
// change, or null. Buckets keep their meaning only if there is no such field.
const char* FindImmutableChange(const LimitSpec& from, const LimitSpec& to);

// Returns a key that is UTF-8 and at most kLimitKeyBytesMax long. Any other key is replaced by a
// hash of it. Every front must pass callers' keys through this function (R7).
std::string NormalizeLimitKey(std::string_view key);

// What a request does to a bucket.
enum class TakeAction : std::uint8_t {
  kTake = 0,    // Takes the cost, or is refused. A cost of 0 only reads the bucket.
  kCheck = 1,   // Is refused like kTake, but takes nothing.
  kCharge = 2,  // Takes the cost even if that leaves a debt (D1).
  kRefund = 3,  // Returns the cost to the bucket (D4).
  kReset = 4,   // Fills the bucket (D4). The cost is ignored.
};
constexpr bool EnumInRange(TakeAction action) {
  return action <= TakeAction::kReset;
}
// Returns the name in lower case, such as "charge".
const char* TakeActionName(TakeAction action);

enum class TakeVerdict : std::uint8_t {
  kOk = 0,
  kEmpty = 1,     // The bucket lacks the tokens, or is in debt.
  kKeyLimit = 2,  // The key is new, and there is no room for it.
  // The remaining verdicts are mistakes of the caller, which a retry cannot fix.
  kAboveLimit = 3,  // The cost is more than a full bucket holds.
  kNoPool = 4,      // No central pool has this name.
  kKeyMissing = 5,
  kKeyUnexpected = 6,
  kRefundForbidden = 7,
  kWaitForbidden = 8,  // The group waits for no token bucket, or for those of different keys.
};
constexpr bool EnumInRange(TakeVerdict verdict) {
  return verdict <= TakeVerdict::kWaitForbidden;
}
// Whether a pool in shadow mode admits a request despite this verdict.
constexpr bool IsWaivedInShadowMode(TakeVerdict verdict) {
  return verdict == TakeVerdict::kEmpty || verdict == TakeVerdict::kKeyLimit ||
         verdict == TakeVerdict::kAboveLimit;
}
// Returns the name that the API uses, such as "KEY_LIMIT".
const char* TakeVerdictName(TakeVerdict verdict);

// The result for one bucket of a request.
struct TakeResult {
  // This bucket's own verdict. It is kOk if only another bucket of the request has refused.
  TakeVerdict verdict = TakeVerdict::kOk;
  // Whether the whole request was carried out. A pool in shadow mode does not prevent that.
  bool admitted = false;
  MilliTokens remaining = 0;  // The tokens in the bucket afterwards.
  MilliTokens debt = 0;
  MilliTokens capped = 0;  // The part of a charge that exceeded max_debt and is not owed.
  Duration retry_after{};  // For kEmpty and kKeyLimit: when the same request can pass.
  Duration reset_after{};  // When the bucket is full again, or when its window ends.
  // The limit that was applied, which is the pool's definition unless the key has a plan or the
  // request an override. It is empty for kNoPool.
  LimitSpec spec{};
  // The pool's own definition, if that differs from `spec`.
  std::optional<LimitSpec> pool_spec{};
  Duration turn_after{};  // When the turn comes that an admitted group has reserved (R13).
  MilliTokens used = 0;   // The count of the window, or what has not been refilled yet (R12).
  WindowSpan window{};
  // Whether the namespace's quota_share_percent is the cause of kKeyLimit or kNoPool.
  bool is_over_share = false;
};

}  // namespace holdfast::core
