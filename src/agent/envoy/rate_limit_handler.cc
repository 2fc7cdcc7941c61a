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

std::uint32_t Told(std::uint64_t number) {
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>(number, std::numeric_limits<std::uint32_t>::max()));
}

Duration TimeToEarn(MilliTokens tokens, MilliTokens rate) {
  const double nanoseconds =
      std::ceil(static_cast<double>(tokens) * kNanos / static_cast<double>(rate));
  return Duration(static_cast<std::int64_t>(
      std::min(nanoseconds, static_cast<double>(bucket::kRetryMax.count()))));
}

// One descriptor of the request.
struct Wish {
  const Rule* rule = nullptr;        // null: nothing limits it
  MilliTokens cost = 0;              // 0: only looks
  std::optional<std::size_t> place;  // of its pool in the bill; nothing: there is no pool to ask
  agent::Taken taken{};
  bool over = false;

  bool Asks(bool shadow) const { return place.has_value() && rule->shadow == shadow; }
};

class Trial {
 public:
  Trial(const rls::RateLimitRequest& request, const Rules& rules, const agent::Take& take)
      : take_(take) {
    std::set<std::string_view> replaced;
    std::vector<std::vector<Entry>> entries;
    for (const rls::RateLimitDescriptor& descriptor : request.descriptors()) {
      auto& steps = entries.emplace_back();
      for (const auto& entry : descriptor.entries()) {
        steps.push_back({entry.key(), entry.value()});
      }
      Wish& wish = wishes_.emplace_back();
      wish.rule = rules.Find(request.domain(), steps);
      if (wish.rule != nullptr) {
        replaced.insert(wish.rule->replaces.begin(), wish.rule->replaces.end());
      }
    }
    for (std::size_t i = 0; i < wishes_.size(); ++i) {
      Wish& wish = wishes_[i];
      if (wish.rule != nullptr && replaced.contains(wish.rule->name)) {
        wish.rule = nullptr;
      }
      if (wish.rule != nullptr && wish.rule->kind != Rule::Kind::kUnlimited) {
        const rls::RateLimitDescriptor& descriptor = request.descriptors(static_cast<int>(i));
        Add(wish, entries[i],
            descriptor.has_hits_addend() ? descriptor.hits_addend().value()
                                         : std::max<std::uint64_t>(request.hits_addend(), 1));
      }
    }
  }

  Status Run() {
    // What is refused anyway and what only looks comes first, so that nobody pays in vain.
    const bool looks = std::any_of(wishes_.begin(), wishes_.end(), [](const Wish& wish) {
      return wish.over || (wish.cost == 0 && wish.Asks(/*shadow=*/false));
    });
    if (looks) {
      if (Status looked = Look(); !looked.ok()) {
        return looked;
      }
    }
    if (!IsOver()) {
      if (Status charged = Charge(); !charged.ok()) {
        return charged;
      }
    }
    return AskInShadow();
  }

  void Tell(double chance, rls::RateLimitResponse& response) const {
    std::optional<Duration> retry_after = Duration{};
    for (const Wish& wish : wishes_) {
      auto& status = *response.add_statuses();
      status.set_code(wish.over ? rls::RateLimitResponse::OVER_LIMIT : rls::RateLimitResponse::OK);
      if (wish.rule == nullptr) {
        continue;
      }
      const std::optional<Duration> reset = TellLimit(wish, status);
      if (wish.over) {
        retry_after =
            reset && retry_after ? std::optional(std::max(*reset, *retry_after)) : std::nullopt;
      }
    }
    response.set_overall_code(IsOver() ? rls::RateLimitResponse::OVER_LIMIT
                                       : rls::RateLimitResponse::OK);
    if (IsOver() && retry_after) {
      auto& header = *response.add_response_headers_to_add();
      header.set_key("retry-after");
      header.set_value(std::to_string(agent::RetryAfterSeconds(*retry_after, chance)));
    }
  }

 private:
  void Add(Wish& wish, const std::vector<Entry>& entries, std::uint64_t hits) {
    const Rule& rule = *wish.rule;
    std::string pool = rule.kind == Rule::Kind::kPool ? rule.pool.For(entries) : std::string();
    if (pool.empty()) {
      wish.over = !rule.shadow;
      return;
    }
    wish.cost = hits > agent::Bill::kCostMax / rule.cost ? agent::Bill::kCostMax : hits * rule.cost;
    wish.place = (rule.shadow ? shadow_bill_ : bill_).Add(std::move(pool), wish.cost);
  }

  bool IsOver() const {
    return std::any_of(wishes_.begin(), wishes_.end(), [](const Wish& wish) { return wish.over; });
  }

  // Takes nothing. Whoever only looks wants to know whether one hit would pass.
  Status Look() {
    std::vector<agent::Price> prices = bill_.prices();
    for (agent::Price& price : prices) {
      price.cost = 0;
    }
    const auto taken = take_(prices);
    if (!taken.ok()) {
      return taken.error();
    }
    for (Wish& wish : wishes_) {
      if (!wish.Asks(/*shadow=*/false)) {
        continue;
      }
      wish.taken = (*taken)[*wish.place];
      const bucket::Decision& decision = wish.taken.decision;
      if (wish.cost > 0) {
        continue;
      }
      if (!decision.admitted || wish.taken.lease.burst == 0) {
        // Only what somebody wants to spend brings a lease. Without one this takes nothing.
        wish.over = !AskOne(wish, wish.rule->cost);
      } else if (decision.left < wish.rule->cost) {
        // Only a pool in shadow mode admits what no pool can hold, and nothing counts that.
        wish.over = !AskOne(wish, agent::Bill::kCostMax);
      }
    }
    return {};
  }

  bool AskOne(const Wish& wish, MilliTokens cost) const {
    const auto taken = take_({{bill_.prices()[*wish.place].pool, cost}});
    return taken.ok() && taken->front().decision.admitted;
  }

  Status Charge() {
    if (bill_.prices().empty()) {
      return {};
    }
    const auto taken = take_(bill_.prices());
    if (!taken.ok()) {
      return taken.error();
    }
    for (Wish& wish : wishes_) {
      if (wish.Asks(/*shadow=*/false)) {
        wish.taken = (*taken)[*wish.place];
        wish.over = !wish.taken.decision.admitted;
      }
    }
    return {};
  }

  // Each by itself: what one of them refuses is let through, and the others are charged.
  Status AskInShadow() {
    std::vector<agent::Taken> answers;
    for (agent::Price price : shadow_bill_.prices()) {
      price.cost = IsOver() ? 0 : price.cost;
      const auto taken = take_({price});
      if (!taken.ok()) {
        return taken.error();
      }
      answers.push_back(taken->front());
    }
    for (Wish& wish : wishes_) {
      if (wish.Asks(/*shadow=*/true)) {
        wish.taken = answers[*wish.place];
      }
    }
    return {};
  }

  // When there is enough again, or for who was admitted, one hit more. Nothing if that is unknown.
  static std::optional<Duration> TellLimit(const Wish& wish,
                                           rls::RateLimitResponse::DescriptorStatus& status) {
    const Rule& rule = *wish.rule;
    const QuotaSize& lease = wish.taken.lease;
    const bucket::Decision& decision = wish.taken.decision;
    if (rule.kind == Rule::Kind::kUnlimited) {
      status.set_limit_remaining(std::numeric_limits<std::uint32_t>::max());
      return std::nullopt;
    }
    RateLimit& limit = *status.mutable_current_limit();
    limit.set_name(rule.name);
    limit.set_unit(rule.limit ? static_cast<RateLimit::Unit>(rule.limit->unit) : RateLimit::MINUTE);
    limit.set_requests_per_unit(rule.limit ? rule.limit->requests
                                           : Told(lease.rate * kMinute / rule.cost));
    if (!wish.place) {
      return std::nullopt;
    }
    status.set_limit_remaining(Told(decision.left / rule.cost));
    std::optional<Duration> reset;
    if (!decision.admitted) {
      reset = decision.retry_after;
    } else if (lease.rate > 0) {
      reset = TimeToEarn(wish.over ? rule.cost - decision.left : rule.cost, lease.rate);
    }
    if (!reset || *reset == Duration{}) {
      return std::nullopt;
    }
    status.mutable_duration_until_reset()->set_seconds(reset->count() / kNanos);
    status.mutable_duration_until_reset()->set_nanos(
        static_cast<std::int32_t>(reset->count() % kNanos));
    return reset;
  }

  const agent::Take& take_;
  std::vector<Wish> wishes_;
  agent::Bill bill_;
  agent::Bill shadow_bill_;
};

}  // namespace

Status Answer(const rls::RateLimitRequest& request, const Rules& rules, const agent::Take& take,
              double chance, rls::RateLimitResponse& response) {
  if (request.domain().empty()) {
    return InvalidArgument("domain", "not empty", "the domain is missing");
  }
  const auto count = static_cast<std::size_t>(request.descriptors_size());
  if (count == 0 || count > agent::Bill::kLinesMax) {
    return InvalidArgument("descriptors", "1 to " + std::to_string(agent::Bill::kLinesMax),
                           std::to_string(count) + " descriptors");
  }
  Trial trial(request, rules, take);
  if (Status run = trial.Run(); !run.ok()) {
    return run;
  }
  trial.Tell(chance, response);
  return {};
}

}  // namespace holdfast::envoy
