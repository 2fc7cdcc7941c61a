// Combines the decisions for the prices of one request.
#include "service/limits/decisions.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::limits {
namespace {

enum class Rank : std::uint8_t { kRefused, kOutage, kAdmitted, kNoBalance };

// The price with the smallest result binds.
std::pair<Rank, std::int64_t> RankOf(const Price& price, const Decision& decision) {
  if (!decision.admitted) {
    const bool is_outage =
        decision.reason == Reason::kUnavailable || decision.reason == Reason::kNoLease;
    return {is_outage ? Rank::kOutage : Rank::kRefused, -decision.retry_after.count()};
  }
  if (!HasLimit(decision) || IsUndecided(decision)) {
    return {Rank::kNoBalance, 0};
  }
  const MilliTokens cost = price.cost > 0 ? price.cost : kOneToken;
  return {Rank::kAdmitted, static_cast<std::int64_t>(decision.remaining / cost)};
}

// The mistake with the smallest result is reported. A wait is forbidden for the whole request, and
// its windows are to blame only if it has nothing else.
int RankOfMistake(const Decision& decision) {
  if (decision.reason == Reason::kNoPool || decision.reason == Reason::kWrongRegion) {
    return 3;
  }
  if (decision.reason != Reason::kWaitForbidden || decision.mode == Mode::kLeased) {
    return 0;
  }
  return decision.limit.window == core::WindowKind::kNone ? 1 : 2;
}

}  // namespace

std::optional<std::size_t> FindMistakenPrice(std::span<const Decision> decisions) {
  std::optional<std::size_t> found;
  for (std::size_t i = 0; i < decisions.size(); ++i) {
    if (!decisions[i].admitted && IsMistake(decisions[i].reason) &&
        (!found.has_value() || RankOfMistake(decisions[i]) < RankOfMistake(decisions[*found]))) {
      found = i;
    }
  }
  return found;
}

std::size_t FindBindingPrice(std::span<const Price> prices, std::span<const Decision> decisions) {
  HF_CHECK(!prices.empty() && decisions.size() == prices.size(), "each price has a decision");
  std::size_t binding = 0;
  for (std::size_t i = 1; i < prices.size(); ++i) {
    if (RankOf(prices[i], decisions[i]) < RankOf(prices[binding], decisions[binding])) {
      binding = i;
    }
  }
  return binding;
}

Duration TurnAfter(std::span<const Decision> decisions) {
  Duration latest{};
  for (const Decision& decision : decisions) {
    latest = std::max(latest, decision.turn_after);
  }
  return latest;
}

}  // namespace holdfast::limits
