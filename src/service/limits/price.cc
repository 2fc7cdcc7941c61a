// Parses and validates prices, and converts between decisions and the core's results.
#include "service/limits/price.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "common/base/check.h"
#include "common/base/text.h"
#include "service/core/checks.h"

namespace holdfast::limits {
namespace {

constexpr std::size_t kCostDecimals = 3;

Reason ReasonOf(core::TakeVerdict verdict) {
  constexpr std::array kReasons{
      Reason::kNone,          Reason::kEmpty,           Reason::kKeyLimit,
      Reason::kAboveLimit,    Reason::kNoPool,          Reason::kKeyMissing,
      Reason::kKeyUnexpected, Reason::kRefundForbidden, Reason::kWaitForbidden};
  return kReasons.at(static_cast<std::size_t>(verdict));
}

Error CostError() {
  return InvalidArgument("cost", "0 to 1000000000000 tokens, with at most three decimals",
                         "the cost is not a valid number of tokens");
}

Error WaitError(const std::string& pool, const Decision& decision) {
  if (decision.mode == Mode::kLeased) {
    return InvalidArgument(
        "wait", "only for central or local token buckets",
        pool + " is leased, so it cannot reserve a turn: create a pool with --mode central");
  }
  return InvalidArgument(
      "wait", "only for token buckets that have the same key, or none",
      decision.limit.window == core::WindowKind::kNone
          ? "a request cannot wait for the token buckets of different keys"
          : pool + " has windows, so it cannot reserve a turn: create a pool with --rate");
}

}  // namespace

const char* ModeName(Mode mode) {
  constexpr std::array kNames{"leased", "central", "local"};
  return kNames.at(static_cast<std::size_t>(mode));
}

Result<Mode> ParseMode(std::string_view text, const std::string& field) {
  for (const Mode mode : {Mode::kLeased, Mode::kCentral, Mode::kLocal}) {
    if (Lower(text) == ModeName(mode)) {
      return mode;
    }
  }
  return InvalidArgument(field, "leased, central or local", core::Quoted(text) + " is not a mode");
}

Result<Price> MakePrice(std::string_view pool, std::string_view key, MilliTokens cost,
                        core::TakeAction action) {
  if (const Status valid = core::ValidateResource(pool); !valid.ok()) {
    return InvalidArgument("pool", valid.error().limit, "the pool name is not valid");
  }
  if (cost > kMilliTokensMax) {
    return CostError();
  }
  return Price{std::string(pool), core::NormalizeLimitKey(key), cost, action};
}

Result<MilliTokens> ParseCost(std::string_view text) {
  const std::size_t point = std::min(text.find('.'), text.size());
  std::string_view decimals = text.substr(std::min(point + 1, text.size()));
  decimals = decimals.substr(0, decimals.find_last_not_of('0') + 1);
  if (point == 0 || decimals.size() > kCostDecimals) {
    return CostError();
  }
  std::string digits(text.substr(0, point));
  digits.append(decimals).append(kCostDecimals - decimals.size(), '0');
  MilliTokens cost = 0;
  const char* const end = digits.data() + digits.size();
  const auto [read_to, error] = std::from_chars(digits.data(), end, cost);
  if (error != std::errc() || read_to != end || cost > kMilliTokensMax) {
    return CostError();
  }
  return cost;
}

Result<core::TakeAction> ParseAction(std::string_view text) {
  using core::TakeAction;
  for (const TakeAction action : {TakeAction::kTake, TakeAction::kCheck, TakeAction::kCharge,
                                  TakeAction::kRefund, TakeAction::kReset}) {
    if (Lower(text) == core::TakeActionName(action)) {
      return action;
    }
  }
  return InvalidArgument("action", "take, check, charge, refund or reset",
                         core::Quoted(text) + " is not an action");
}

const char* ReasonName(Reason reason) {
  constexpr std::array kNames{
      "NONE",        "EMPTY",          "ABOVE_BURST",      "NO_LEASE",      "KEY_LIMIT",
      "UNAVAILABLE", "OVERLOADED",     "ABOVE_LIMIT",      "NO_POOL",       "WRONG_REGION",
      "KEY_MISSING", "KEY_UNEXPECTED", "REFUND_FORBIDDEN", "WAIT_FORBIDDEN"};
  return kNames.at(static_cast<std::size_t>(reason));
}

core::TakeLine ToTakeLine(const Price& price) {
  core::TakeLine line{.pool = price.pool,
                      .key = price.key,
                      .cost = price.cost,
                      .action = price.action,
                      .is_override = price.is_override,
                      .wait = price.wait,
                      .window = price.window};
  if (price.definition != nullptr) {
    line.definition = price.definition->spec;
  }
  return line;
}

Decision ToDecision(const core::TakeResult& result, Mode mode) {
  return {.admitted = result.verdict == core::TakeVerdict::kOk ||
                      (result.spec.shadow && core::IsWaivedInShadowMode(result.verdict)),
          .reason = ReasonOf(result.verdict),
          .mode = mode,
          .remaining = result.remaining,
          .debt = result.debt,
          .retry_after = result.retry_after,
          .reset_after = result.reset_after,
          .limit = result.spec,
          .turn_after = result.turn_after,
          .used = result.used,
          .window = result.window};
}

Error MistakeError(const Price& price, const Decision& decision) {
  HF_CHECK(IsMistake(decision.reason), "the decision is not about a mistake");
  const std::string pool = "the pool " + price.pool;
  switch (decision.reason) {
    case Reason::kNoPool:
      return {ErrorCode::kNotFound,
              "there is no pool " + price.pool + ": create it with `holdfast quota create`", "pool",
              "an existing pool"};
    case Reason::kWrongRegion:
      return {ErrorCode::kNotFound,
              pool + " does not include this agent's region: `holdfast quota get " + price.pool +
                  "` lists its regions",
              "region", "a region of the pool"};
    case Reason::kKeyMissing:
      return InvalidArgument("key", "at least one byte",
                             pool + " is per key, but the request has no key");
    case Reason::kKeyUnexpected:
      return InvalidArgument("key", "none", pool + " is not per key, but the request has a key");
    case Reason::kRefundForbidden:
      return InvalidArgument("action", "take, check or charge",
                             pool + (decision.mode == Mode::kLeased
                                         ? " is leased, so it has no refunds or resets"
                                         : " does not allow refunds or resets: set allow_refund"));
    case Reason::kWaitForbidden:
      return WaitError(pool, decision);
    case Reason::kAboveLimit:
    case Reason::kNone:
    case Reason::kEmpty:
    case Reason::kAboveBurst:
    case Reason::kNoLease:
    case Reason::kKeyLimit:
    case Reason::kUnavailable:
    case Reason::kOverloaded:
      break;
  }
  const std::string most =
      decision.limit.window == core::WindowKind::kNone ? "the burst of " : "the limit of ";
  return InvalidArgument(
      "cost", "at most " + most + "the pool",
      "the cost exceeds " + most + pool + ", so the request can never be admitted");
}

std::int64_t RetryAfterSeconds(Duration retry_after, double jitter) {
  const double seconds = static_cast<double>(retry_after.count()) / 1e9;
  const double later = seconds + jitter * std::min(seconds / 10, 5.0);
  return std::max<std::int64_t>(static_cast<std::int64_t>(std::ceil(later)), 1);
}

}  // namespace holdfast::limits
