// Parses and validates prices, and converts between decisions and the core's results.
#include "service/limits/price.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <optional>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/base/text.h"
#include "service/core/central/mistakes.h"
#include "service/core/checks.h"

namespace holdfast::limits {
namespace {

constexpr std::int64_t kCostDecimals = 3;

// The reason for each verdict of the core.
constexpr std::array kReasons{
    Reason::kNone,          Reason::kEmpty,           Reason::kKeyLimit,
    Reason::kAboveLimit,    Reason::kNoPool,          Reason::kKeyMissing,
    Reason::kKeyUnexpected, Reason::kRefundForbidden, Reason::kWaitForbidden};

Reason ReasonOf(core::TakeVerdict verdict) {
  return kReasons.at(static_cast<std::size_t>(verdict));
}

Error CostError() {
  return InvalidArgument("cost", "0 to 1000000000000 tokens",
                         "the cost is not a valid number of tokens");
}

// Parses what follows the "e" of a number.
std::optional<int> ParseExponent(std::string_view text) {
  if (text.starts_with('+') && !text.starts_with("+-")) {
    text.remove_prefix(1);
  }
  int exponent = 0;
  const char* const end = text.data() + text.size();
  const auto [read_to, error] = std::from_chars(text.data(), end, exponent);
  return error == std::errc() && read_to == end ? std::optional(exponent) : std::nullopt;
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

Result<Price> ParsePrice(std::string_view pool, std::string_view key, std::string_view cost,
                         std::string_view action) {
  HF_ASSIGN_OR_RETURN(Price price, MakePrice(pool, key, kOneToken, core::TakeAction::kTake));
  HF_ASSIGN_OR_RETURN(price.cost, cost.empty() ? kOneToken : ParseCost(cost));
  HF_ASSIGN_OR_RETURN(price.action, action.empty() ? core::TakeAction::kTake : ParseAction(action));
  return price;
}

Status CheckWaitAndWindow(const Price& price) {
  return price.wait == Duration::zero() && !price.window.has_value()
             ? Status()
             : core::Check(ToTakeLine(price));
}

// The digits are read as text, because a double cannot hold every cost.
Result<MilliTokens> ParseCost(std::string_view text) {
  const std::size_t mark = text.find_first_of("eE");
  const std::optional<int> exponent =
      mark == std::string_view::npos ? 0 : ParseExponent(text.substr(mark + 1));
  std::string_view decimals = text.substr(0, mark);
  const std::string_view whole = CutAt(decimals, '.');
  if (whole.empty() || !exponent.has_value()) {
    return CostError();
  }
  // This many more digits count whole thousandths. The digit after them decides the rounding.
  std::int64_t places = static_cast<std::int64_t>(whole.size()) + *exponent + kCostDecimals;
  MilliTokens cost = 0;
  bool is_positive = false;
  for (const std::string_view digits : {whole, decimals}) {
    for (const char digit : digits) {
      if (digit < '0' || digit > '9' || cost > kMilliTokensMax) {
        return CostError();
      }
      if (places > 0) {
        cost = cost * 10 + static_cast<MilliTokens>(digit - '0');
      } else if (places == 0 && digit >= '5') {
        ++cost;
      }
      is_positive = is_positive || digit != '0';
      --places;
    }
  }
  for (; places > 0 && cost > 0 && cost <= kMilliTokensMax; --places) {
    cost *= 10;
  }
  if (cost > kMilliTokensMax) {
    return CostError();
  }
  return is_positive ? std::max<MilliTokens>(cost, 1) : 0;
}

Result<core::TakeAction> ParseAction(std::string_view text) {
  using core::TakeAction;
  const std::string name = Lower(text);
  for (const TakeAction action : {TakeAction::kTake, TakeAction::kCheck, TakeAction::kCharge,
                                  TakeAction::kRefund, TakeAction::kReset}) {
    if (name == core::TakeActionName(action)) {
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
          .window = result.window,
          .capped = result.capped};
}

Error MistakeError(const Price& price, const Decision& decision) {
  HF_CHECK(IsMistake(decision.reason), "the decision is not about a mistake");
  const std::string pool = "the pool " + price.pool;
  if (decision.reason == Reason::kNoPool) {
    return {ErrorCode::kNotFound,
            "there is no pool " + price.pool + ": create it with `holdfast quota create`", "pool",
            "an existing pool"};
  }
  if (decision.reason == Reason::kWrongRegion) {
    return {ErrorCode::kNotFound,
            pool + " does not include this agent's region: `holdfast quota get " + price.pool +
                "` lists its regions",
            "region", "a region of the pool"};
  }
  if (decision.mode == Mode::kLeased && decision.reason == Reason::kRefundForbidden) {
    return InvalidArgument("action", "take, check or charge",
                           pool + " is leased, so it has no refunds or resets");
  }
  if (decision.mode == Mode::kLeased && decision.reason == Reason::kWaitForbidden) {
    return InvalidArgument(
        "wait", "only for central or local token buckets",
        pool + " is leased, so it cannot reserve a turn: create a pool with --mode central");
  }
  const auto verdict = std::ranges::find(kReasons, decision.reason) - kReasons.begin();
  return core::TakeMistakeError(static_cast<core::TakeVerdict>(verdict), price.pool,
                                decision.limit);
}

std::int64_t RetryAfterSeconds(Duration retry_after, double jitter) {
  const double seconds = static_cast<double>(retry_after.count()) / 1e9;
  const double later = seconds + jitter * std::min(seconds / 10, 5.0);
  return std::max<std::int64_t>(static_cast<std::int64_t>(std::ceil(later)), 1);
}

}  // namespace holdfast::limits
