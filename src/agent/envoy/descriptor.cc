// Matches the descriptors of a request to rules, and describes their limits in Envoy's terms.
#include "agent/envoy/descriptor.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <limits>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "agent/envoy/on_demand.h"
#include "common/base/escape.h"
#include "common/base/log.h"
#include "common/base/log_throttle.h"
#include "envoy/service/ratelimit/v3/rls.pb.h"
#include "service/core/central/limit_meter.h"

namespace holdfast::envoy {
namespace {

using core::TakeAction;
using limits::Mode;
using WireLimit = rls::RateLimitResponse::RateLimit;

// Applies the limit that a descriptor carries. It cannot change a pool that an administrator has
// created, so it is ignored for leased rules and for rules with a pool.
Status ApplyOverride(const rls::RateLimitRequest& request, const rls::RateLimitDescriptor& wire,
                     const std::vector<Entry>& entries, const Rules& rules,
                     Descriptor& descriptor) {
  const auto domain = rules.domains.find(request.domain());
  const Rule* const matched = descriptor.rule;
  if (domain == rules.domains.end() || entries.empty() ||
      (matched != nullptr && matched->kind == Rule::Kind::kPool)) {
    return {};
  }
  const RuleSettings& settings = matched != nullptr ? matched->settings : domain->second;
  if (settings.mode == Mode::kLeased) {
    return {};
  }
  const WireLimit::Unit unit = wire.limit().unit();
  if (unit == WireLimit::UNKNOWN || !WireLimit::Unit_IsValid(unit)) {
    return InvalidArgument("limit.unit", "SECOND, MINUTE, HOUR, DAY, WEEK, MONTH or YEAR",
                           "the limit of a descriptor has no valid unit");
  }
  const Limit limit{wire.limit().requests_per_unit(), static_cast<Unit>(unit)};
  descriptor.override_rule = std::make_unique<const Rule>(
      MakeOverrideRule(request.domain(), entries, limit, matched, settings));
  descriptor.rule = descriptor.override_rule.get();
  return {};
}

// Identifies the quota of a descriptor as envoyproxy/ratelimit does: by its backend and model if it
// names either, and otherwise by all its entries.
std::string QuotaOf(const std::vector<Entry>& entries) {
  std::string backend;
  std::string model;
  std::string all = "entries ";
  for (const Entry& entry : entries) {
    if (entry.key == "backend_name") {
      backend = entry.value;
    } else if (entry.key == "model_name_override") {
      model = entry.value;
    }
    absl::StrAppend(&all, entry.key.size(), ":", std::string(entry.key), entry.value.size(), ":",
                    std::string(entry.value));
  }
  return backend.empty() && model.empty()
             ? all
             : absl::StrCat("model ", backend.size(), ":", backend, model);
}

// Envoy checks with 0 hits if it reports the cost after the response.
void WarnOfCheckWithoutCharge(const Rule& rule) {
  static log::Throttle throttle;
  if (throttle.Allow()) {
    log::Warning(
        "a rule without `charge: true` got a check with 0 hits, so costs that do not fit are not "
        "counted and its budget may never run out; add `charge: true`{} rule=\"{}\"",
        rule.kind == Rule::Kind::kOnDemand ? ", or use --rules-counting ratelimit" : "",
        EscapeLine(rule.where.empty() ? rule.pool.ToString() : rule.where));
  }
}

void SetPrice(const rls::RateLimitRequest& request, const rls::RateLimitDescriptor& wire,
              const std::vector<Entry>& entries, Descriptor& descriptor) {
  const Rule& rule = *descriptor.rule;
  // The pool's name is empty if it is too long for such a pool to exist.
  std::string pool = rule.HasPool() ? rule.pool.Expand(entries) : std::string();
  if (pool.empty()) {
    descriptor.over_limit = !rule.shadow && !wire.is_negative_hits();
    return;
  }
  const bool has_hits = wire.has_hits_addend() || request.hits_addend() != 0;
  const std::uint64_t hits =
      wire.has_hits_addend() ? wire.hits_addend().value() : std::max(request.hits_addend(), 1U);
  limits::Price price{.pool = std::move(pool),
                      .key = rule.key.ExpandKey(entries),
                      .cost = std::min(hits, kMilliTokensMax / rule.cost) * rule.cost,
                      .definition = rule.definition,
                      .is_override = descriptor.override_rule != nullptr};
  if (wire.is_negative_hits()) {
    price.action = TakeAction::kRefund;
  } else if (rule.CountsRefused()) {
    price.action = hits == 0 ? TakeAction::kCheck : TakeAction::kCharge;
  } else if (hits == 0) {
    if (!rule.charge) {
      WarnOfCheckWithoutCharge(rule);
    }
    price.action = TakeAction::kCheck;
    price.cost = rule.cost;
  } else if (rule.charge && has_hits) {
    // A request that states no hits stays an ordinary take. Otherwise the rule would never refuse.
    price.action = TakeAction::kCharge;
  }
  descriptor.price = std::move(price);
}

std::uint32_t ClampToUint32(core::FineTokens number) {
  return static_cast<std::uint32_t>(
      std::min<core::FineTokens>(number, std::numeric_limits<std::uint32_t>::max()));
}

// Expresses the limit of a central pool or of a named local limit in one of Envoy's units. It is
// the shortest unit that covers the period and gives a whole number of hits, or else the year.
Limit InEnvoyUnits(const core::LimitSpec& spec, MilliTokens cost) {
  if (spec.period == 0) {
    return {ClampToUint32(spec.tokens / cost),
            spec.window == core::WindowKind::kMonth ? Unit::kMonth : Unit::kYear};
  }
  const core::FineTokens divisor = core::FineTokens{spec.period} * cost;
  Limit limit;
  for (const UnitLength& length : kUnitLengths) {
    const core::FineTokens tokens = core::FineTokens{spec.tokens} * length.seconds;
    limit = {ClampToUint32(tokens / divisor), length.unit};
    const bool is_own_window =
        spec.window == core::WindowKind::kFixed && length.seconds == spec.period;
    if (is_own_window || (length.seconds >= spec.period && tokens % divisor == 0)) {
      break;
    }
  }
  return limit;
}

// Returns the limit to report, or nothing if it or the remainder is unknown.
std::optional<Limit> ReportedLimit(const Descriptor& descriptor) {
  const Rule& rule = *descriptor.rule;
  if (!descriptor.price) {
    return rule.limit;
  }
  if (!descriptor.decision) {
    return std::nullopt;
  }
  const limits::Decision& decision = *descriptor.decision;
  if (decision.mode == Mode::kLeased) {
    // The agent knows only its own share of the pool, as a rate per second.
    const core::FineTokens per_minute = core::FineTokens{decision.limit.tokens} * 60;
    return rule.limit.value_or(Limit{ClampToUint32(per_minute / rule.cost), Unit::kMinute});
  }
  if ((decision.limit.Capacity() == 0 && !decision.limit.IsZero()) ||
      decision.reason == limits::Reason::kUnavailable ||
      decision.reason == limits::Reason::kOverloaded) {
    return std::nullopt;
  }
  return InEnvoyUnits(decision.limit, rule.cost);
}

// Returns when a refused descriptor can pass. For an admitted one it returns when its window ends
// or its bucket is full, or in a leased pool when it gains another hit. Zero means unknown.
Duration TimeUntilReset(const Descriptor& descriptor) {
  const limits::Decision& decision = *descriptor.decision;
  if (descriptor.over_limit && limits::IsMistake(decision.reason)) {
    return {};
  }
  if (decision.mode != Mode::kLeased) {
    // Envoy's headers drop the fraction of a second, which would make clients retry too early.
    return std::chrono::ceil<std::chrono::seconds>(descriptor.over_limit ? decision.retry_after
                                                                         : decision.reset_after);
  }
  if (descriptor.over_limit || decision.limit.tokens == 0) {
    return decision.retry_after;
  }
  const MilliTokens needed = descriptor.rule->cost + decision.debt;
  constexpr double kNanosecondsMax = 1e18;
  const double nanoseconds =
      std::ceil(static_cast<double>(needed) * 1e9 / static_cast<double>(decision.limit.tokens));
  return Duration(static_cast<std::int64_t>(std::min(nanoseconds, kNanosecondsMax)));
}

}  // namespace

bool Descriptor::IsAdjustment() const {
  return price && (price->action == TakeAction::kRefund ||
                   (price->action == TakeAction::kCharge && !rule->CountsRefused()));
}

Result<std::vector<Descriptor>> MatchDescriptors(const rls::RateLimitRequest& request,
                                                 const Rules& rules) {
  if (request.domain().empty()) {
    return InvalidArgument("domain", "not empty", "the domain is missing");
  }
  const auto count = static_cast<std::size_t>(request.descriptors_size());
  if (count == 0 || count > limits::kPricesMax) {
    return InvalidArgument("descriptors", "1 to " + std::to_string(limits::kPricesMax),
                           std::to_string(count) + " descriptors");
  }
  std::vector<Descriptor> descriptors(count);
  std::vector<std::vector<Entry>> entries(count);
  std::set<std::string_view> replaced;
  for (std::size_t i = 0; i < count; ++i) {
    const rls::RateLimitDescriptor& wire = request.descriptors(static_cast<int>(i));
    for (const auto& entry : wire.entries()) {
      entries[i].push_back({entry.key(), entry.value()});
    }
    Descriptor& descriptor = descriptors[i];
    descriptor.rule = rules.Find(request.domain(), entries[i]);
    if (wire.has_limit()) {
      if (Status valid = ApplyOverride(request, wire, entries[i], rules, descriptor); !valid.ok()) {
        return valid.error();
      }
    }
    if (descriptor.rule != nullptr) {
      replaced.insert(descriptor.rule->replaces.begin(), descriptor.rule->replaces.end());
    }
  }
  for (std::size_t i = 0; i < count; ++i) {
    Descriptor& descriptor = descriptors[i];
    if (descriptor.rule == nullptr || descriptor.rule->kind == Rule::Kind::kUnlimited) {
      continue;
    }
    if (replaced.contains(descriptor.rule->name)) {
      descriptor.rule = nullptr;
      continue;
    }
    SetPrice(request, request.descriptors(static_cast<int>(i)), entries[i], descriptor);
    descriptor.quota = descriptor.rule->quota_mode ? QuotaOf(entries[i]) : "";
  }
  return descriptors;
}

void WriteStatus(const Descriptor& descriptor, rls::RateLimitResponse::DescriptorStatus& status) {
  status.set_code(descriptor.over_limit ? rls::RateLimitResponse::OVER_LIMIT
                                        : rls::RateLimitResponse::OK);
  if (descriptor.rule == nullptr) {
    return;
  }
  const Rule& rule = *descriptor.rule;
  if (rule.kind == Rule::Kind::kUnlimited) {
    status.set_limit_remaining(std::numeric_limits<std::uint32_t>::max());
    return;
  }
  const std::optional<Limit> limit = ReportedLimit(descriptor);
  if (limit) {
    status.mutable_current_limit()->set_name(rule.name);
    status.mutable_current_limit()->set_unit(static_cast<WireLimit::Unit>(limit->unit));
    status.mutable_current_limit()->set_requests_per_unit(limit->requests);
  }
  if (!descriptor.decision) {
    return;
  }
  // As in envoyproxy/ratelimit, nothing is left if the hits do not fit, also in shadow mode.
  const bool fits = descriptor.decision->reason == limits::Reason::kNone && !descriptor.over_limit;
  status.set_limit_remaining(
      limit && fits ? ClampToUint32(descriptor.decision->remaining / rule.cost) : 0);
  if (const Duration reset = TimeUntilReset(descriptor); reset > Duration{}) {
    const auto seconds = std::chrono::floor<std::chrono::seconds>(reset);
    status.mutable_duration_until_reset()->set_seconds(seconds.count());
    status.mutable_duration_until_reset()->set_nanos(
        static_cast<std::int32_t>((reset - seconds).count()));
  }
}

std::optional<Duration> RetryAfter(const Descriptor& descriptor) {
  if (!descriptor.decision || limits::IsMistake(descriptor.decision->reason)) {
    return std::nullopt;
  }
  return descriptor.decision->retry_after;
}

}  // namespace holdfast::envoy
