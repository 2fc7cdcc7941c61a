// Evaluates one rate limit request: matches rules, checks what is refused without a charge, charges
// the pools, and then consults the rules that are in shadow mode.
#include "agent/envoy/rate_limit_handler.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "agent/quota/limit_response.h"
#include "envoy/service/ratelimit/v3/rls.pb.h"

namespace holdfast::envoy {

namespace rls = ::envoy::service::ratelimit::v3;

namespace {
using RateLimit = rls::RateLimitResponse::RateLimit;

constexpr std::int64_t kNanos = 1'000'000'000;
constexpr std::uint64_t kMinute = 60;

std::uint32_t ClampToUint32(std::uint64_t number) {
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>(number, std::numeric_limits<std::uint32_t>::max()));
}

Duration TimeToEarn(MilliTokens tokens, MilliTokens rate) {
  const double nanoseconds =
      std::ceil(static_cast<double>(tokens) * kNanos / static_cast<double>(rate));
  return Duration(static_cast<std::int64_t>(
      std::min(nanoseconds, static_cast<double>(bucket::kRetryMax.count()))));
}

// One descriptor of the request, with its rule and its result.
struct DescriptorState {
  const Rule* rule = nullptr;  // Null if no rule limits the descriptor.
  MilliTokens cost = 0;        // 0 only checks whether a hit would pass.
  // The index of its pool in the price list, if it has a pool.
  std::optional<std::size_t> price_index;
  agent::TakeResult taken{};
  bool over_limit = false;

  bool UsesPool(bool shadow) const { return price_index.has_value() && rule->shadow == shadow; }
};

class RequestEvaluator {
 public:
  RequestEvaluator(const rls::RateLimitRequest& request, const Rules& rules,
                   const agent::TakeFunction& take)
      : take_(take) {
    std::set<std::string_view> replaced;
    std::vector<std::vector<Entry>> entries;
    for (const rls::RateLimitDescriptor& descriptor : request.descriptors()) {
      auto& steps = entries.emplace_back();
      for (const auto& entry : descriptor.entries()) {
        steps.push_back({entry.key(), entry.value()});
      }
      DescriptorState& state = states_.emplace_back();
      state.rule = rules.Find(request.domain(), steps);
      if (state.rule != nullptr) {
        replaced.insert(state.rule->replaces.begin(), state.rule->replaces.end());
      }
    }
    for (std::size_t i = 0; i < states_.size(); ++i) {
      DescriptorState& state = states_[i];
      if (state.rule != nullptr && replaced.contains(state.rule->name)) {
        state.rule = nullptr;
      }
      if (state.rule != nullptr && state.rule->kind != Rule::Kind::kUnlimited) {
        const rls::RateLimitDescriptor& descriptor = request.descriptors(static_cast<int>(i));
        Add(state, entries[i],
            descriptor.has_hits_addend() ? descriptor.hits_addend().value()
                                         : std::max<std::uint64_t>(request.hits_addend(), 1));
      }
    }
  }

  Status Run() {
    // First handle the descriptors that are refused outright or only check, so that no pool is
    // charged for a request that fails anyway.
    const bool needs_inspection =
        std::any_of(states_.begin(), states_.end(), [](const DescriptorState& state) {
          return state.over_limit || (state.cost == 0 && state.UsesPool(/*shadow=*/false));
        });
    if (needs_inspection) {
      if (Status inspected = Inspect(); !inspected.ok()) {
        return inspected;
      }
    }
    if (!IsOverLimit()) {
      if (Status charged = Charge(); !charged.ok()) {
        return charged;
      }
    }
    return ChargeShadowRules();
  }

  void WriteResponse(double jitter, rls::RateLimitResponse& response) const {
    std::optional<Duration> retry_after = Duration{};
    for (const DescriptorState& state : states_) {
      auto& status = *response.add_statuses();
      status.set_code(state.over_limit ? rls::RateLimitResponse::OVER_LIMIT
                                       : rls::RateLimitResponse::OK);
      if (state.rule == nullptr) {
        continue;
      }
      const std::optional<Duration> reset = WriteLimit(state, status);
      if (state.over_limit) {
        retry_after =
            reset && retry_after ? std::optional(std::max(*reset, *retry_after)) : std::nullopt;
      }
    }
    response.set_overall_code(IsOverLimit() ? rls::RateLimitResponse::OVER_LIMIT
                                            : rls::RateLimitResponse::OK);
    if (IsOverLimit() && retry_after) {
      auto& header = *response.add_response_headers_to_add();
      header.set_key("retry-after");
      header.set_value(std::to_string(agent::RetryAfterSeconds(*retry_after, jitter)));
    }
  }

 private:
  void Add(DescriptorState& state, const std::vector<Entry>& entries, std::uint64_t hits) {
    const Rule& rule = *state.rule;
    std::string pool = rule.kind == Rule::Kind::kPool ? rule.pool.Expand(entries) : std::string();
    if (pool.empty()) {
      state.over_limit = !rule.shadow;
      return;
    }
    state.cost = hits > agent::PriceList::kCostMax / rule.cost ? agent::PriceList::kCostMax
                                                               : hits * rule.cost;
    state.price_index = (rule.shadow ? shadow_prices_ : prices_).Add(std::move(pool), state.cost);
  }

  bool IsOverLimit() const {
    return std::any_of(states_.begin(), states_.end(),
                       [](const DescriptorState& state) { return state.over_limit; });
  }

  // Inspects the pools without charging them. A descriptor with 0 hits asks whether one hit would
  // pass.
  Status Inspect() {
    std::vector<agent::Price> prices = prices_.prices();
    for (agent::Price& price : prices) {
      price.cost = 0;
    }
    const auto taken = take_(prices);
    if (!taken.ok()) {
      return taken.error();
    }
    for (DescriptorState& state : states_) {
      if (!state.UsesPool(/*shadow=*/false)) {
        continue;
      }
      state.taken = (*taken)[*state.price_index];
      const bucket::Decision& decision = state.taken.decision;
      if (state.cost > 0) {
        continue;
      }
      if (!decision.admitted || state.taken.lease.burst == 0) {
        // Only real demand gets the agent a lease. Without a lease this takes nothing.
        state.over_limit = !TryOne(state, state.rule->cost);
      } else if (decision.left < state.rule->cost) {
        // Only a pool in shadow mode admits a cost that no pool can hold, and such a cost is not
        // counted.
        state.over_limit = !TryOne(state, agent::PriceList::kCostMax);
      }
    }
    return {};
  }

  bool TryOne(const DescriptorState& state, MilliTokens cost) const {
    const auto taken = take_({{prices_.prices()[*state.price_index].pool, cost}});
    return taken.ok() && taken->front().decision.admitted;
  }

  Status Charge() {
    if (prices_.prices().empty()) {
      return {};
    }
    const auto taken = take_(prices_.prices());
    if (!taken.ok()) {
      return taken.error();
    }
    for (DescriptorState& state : states_) {
      if (state.UsesPool(/*shadow=*/false)) {
        state.taken = (*taken)[*state.price_index];
        state.over_limit = !state.taken.decision.admitted;
      }
    }
    return {};
  }

  // Charges each shadow rule's pool separately. A refusal is ignored and does not affect the
  // others.
  Status ChargeShadowRules() {
    std::vector<agent::TakeResult> results;
    for (agent::Price price : shadow_prices_.prices()) {
      price.cost = IsOverLimit() ? 0 : price.cost;
      const auto taken = take_({price});
      if (!taken.ok()) {
        return taken.error();
      }
      results.push_back(taken->front());
    }
    for (DescriptorState& state : states_) {
      if (state.UsesPool(/*shadow=*/true)) {
        state.taken = results[*state.price_index];
      }
    }
    return {};
  }

  // Writes the limit into `status`. Returns the time until a refused descriptor would pass, or
  // until an admitted one gains another hit, if that is known.
  static std::optional<Duration> WriteLimit(const DescriptorState& state,
                                            rls::RateLimitResponse::DescriptorStatus& status) {
    const Rule& rule = *state.rule;
    const QuotaSize& lease = state.taken.lease;
    const bucket::Decision& decision = state.taken.decision;
    if (rule.kind == Rule::Kind::kUnlimited) {
      status.set_limit_remaining(std::numeric_limits<std::uint32_t>::max());
      return std::nullopt;
    }
    RateLimit& limit = *status.mutable_current_limit();
    limit.set_name(rule.name);
    limit.set_unit(rule.limit ? static_cast<RateLimit::Unit>(rule.limit->unit) : RateLimit::MINUTE);
    limit.set_requests_per_unit(rule.limit ? rule.limit->requests
                                           : ClampToUint32(lease.rate * kMinute / rule.cost));
    if (!state.price_index) {
      return std::nullopt;
    }
    status.set_limit_remaining(ClampToUint32(decision.left / rule.cost));
    std::optional<Duration> reset;
    if (!decision.admitted) {
      reset = decision.retry_after;
    } else if (lease.rate > 0) {
      reset = TimeToEarn(state.over_limit ? rule.cost - decision.left : rule.cost, lease.rate);
    }
    if (!reset || *reset == Duration{}) {
      return std::nullopt;
    }
    status.mutable_duration_until_reset()->set_seconds(reset->count() / kNanos);
    status.mutable_duration_until_reset()->set_nanos(
        static_cast<std::int32_t>(reset->count() % kNanos));
    return reset;
  }

  const agent::TakeFunction& take_;
  std::vector<DescriptorState> states_;
  agent::PriceList prices_;
  agent::PriceList shadow_prices_;
};

}  // namespace

Status HandleRateLimitRequest(const rls::RateLimitRequest& request, const Rules& rules,
                              const agent::TakeFunction& take, double jitter,
                              rls::RateLimitResponse& response) {
  if (request.domain().empty()) {
    return InvalidArgument("domain", "not empty", "the domain is missing");
  }
  const auto count = static_cast<std::size_t>(request.descriptors_size());
  if (count == 0 || count > agent::PriceList::kEntriesMax) {
    return InvalidArgument("descriptors", "1 to " + std::to_string(agent::PriceList::kEntriesMax),
                           std::to_string(count) + " descriptors");
  }
  RequestEvaluator evaluator(request, rules, take);
  if (Status run = evaluator.Run(); !run.ok()) {
    return run;
  }
  evaluator.WriteResponse(jitter, response);
  return {};
}

}  // namespace holdfast::envoy
