// Chooses the mode of a pool, and validates the options against it.
#include "programs/holdfast/pool_plan.h"

#include <algorithm>
#include <initializer_list>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/cmdline/quota_text.h"

namespace holdfast::cli {
namespace {

using client::LimitMode;
using OptionNames = std::vector<std::string>;

// With fewer tokens than this for each region, agents often hold less than one whole request.
constexpr MilliTokens kLeasableBurstPerRegion = 5 * kOneToken;
// An agent that crashes loses its tokens, which hurts if they take longer than this to refill.
constexpr std::uint64_t kLeasableRefillSeconds = 3600;

OptionNames GivenOptions(std::initializer_list<std::pair<const char*, bool>> options) {
  OptionNames given;
  for (const auto& [name, is_given] : options) {
    if (is_given) {
      given.emplace_back(name);
    }
  }
  return given;
}

OptionNames GivenLeasedOptions(const PoolOptions& options) {
  return GivenOptions({{"--regions", !options.regions.empty()},
                       {"--lease", options.lease.has_value()},
                       {"--reserve", options.reserve.has_value()},
                       {"--unfunded", options.unfunded.has_value()},
                       {"--weight", !options.weights.empty()},
                       {"--floor", !options.floors.empty()},
                       {"--floor-burst", !options.burst_floors.empty()}});
}

OptionNames GivenCentralOptions(const PoolOptions& options) {
  return GivenOptions({{"--per-key", options.per_key},
                       {"--limit", options.limit.has_value()},
                       {"--window-offset", options.window_offset.has_value()},
                       {"--max-keys", options.max_keys.has_value()},
                       {"--max-debt", options.max_debt.has_value()},
                       {"--allow-refund", options.allow_refund.has_value()},
                       {"--store-keys", options.store_keys.has_value()},
                       {"--on-unavailable", options.on_unavailable.has_value()},
                       {"--decision-timeout", options.decision_timeout.has_value()}});
}

Status CheckOptionsOfMode(const PoolOptions& options, LimitMode mode) {
  const bool leased = mode == LimitMode::kLeased;
  const OptionNames wrong = leased ? GivenCentralOptions(options) : GivenLeasedOptions(options);
  if (wrong.empty()) {
    return {};
  }
  std::string field = wrong.front().substr(2);
  std::replace(field.begin(), field.end(), '-', '_');
  const char* needed = leased ? "central" : "leased";
  return InvalidArgument(
      field, fmt::format("only with --mode {}", needed),
      fmt::format("{} is for {} pools, but this one is {}", wrong.front(), needed, Name(mode)));
}

// Returns the share of the rate that a lease, which counts thousandths per second, cannot hold.
double ShareLostByLeasing(ExactRate rate) {
  return static_cast<double>(rate.tokens % rate.period) / static_cast<double>(rate.tokens);
}

bool NeedsCentralMode(ExactRate rate) {
  return rate.tokens % rate.period * 100 > rate.tokens;
}

std::string WarnAboutLeasing(const PoolOptions& options, const client::PoolSpec& spec) {
  const std::uint64_t regions = spec.regions.size();
  const auto lease_seconds = static_cast<std::uint64_t>(std::max<std::int64_t>(
      std::chrono::ceil<std::chrono::seconds>(std::min<Duration>(spec.lease, Seconds(3600)))
          .count(),
      1));
  const char* problem = nullptr;
  if (spec.limit.burst < regions * kLeasableBurstPerRegion) {
    problem = "the burst is too small to divide among agents, so some may get no tokens";
  } else if (spec.limit.rate * lease_seconds < regions * kOneToken ||
             spec.limit.burst > spec.limit.rate * kLeasableRefillSeconds ||
             (options.rate.has_value() && NeedsCentralMode(*options.rate))) {
    problem = "the rate is too slow for leasing, so tokens that an agent loses return late";
  }
  return problem == nullptr
             ? ""
             : fmt::format("{}; a pool created with --mode central is exact", problem);
}

Result<PoolPlan> PlanLeased(const PoolOptions& options, client::PoolSpec spec) {
  if (const Status valid = Apply(options, spec); !valid.ok()) {
    return valid.error();
  }
  PoolPlan plan{.leased = std::move(spec)};
  if (const auto& rate = options.rate; rate.has_value() && rate->tokens % rate->period != 0) {
    plan.note = fmt::format(
        "{} was rounded down by {:.2g} % to {}, because leases count thousandths of a token per "
        "second",
        ShowExactRate(*rate), 100 * ShareLostByLeasing(*rate),
        ShowExactRate({plan.leased.limit.rate * rate->period, rate->period}));
  }
  plan.warning = WarnAboutLeasing(options, plan.leased);
  return plan;
}

// Validates the definition as the service will, but names the options in its errors.
Result<PoolPlan> PlanLimit(const PoolOptions& options, LimitMode mode,
                           const client::LimitSpec& spec) {
  if (options.max_keys.has_value() && !spec.per_key) {
    return InvalidArgument("max_keys", "only with --per-key", "the pool is not per key");
  }
  if (options.store_keys.has_value() && !spec.per_key) {
    return InvalidArgument("store_keys", "only with --per-key", "the pool is not per key");
  }
  if (spec.window == client::LimitWindow::kNone && spec.tokens == 0 && spec.burst != 0) {
    return InvalidArgument("burst", "none with a rate of 0",
                           "a rate of 0 admits nothing, so it cannot have a burst");
  }
  const Status valid = core::Check(ToCoreSpec(spec));
  if (valid.ok()) {
    return PoolPlan{.mode = mode, .limit = spec};
  }
  Error error = valid.error();
  if (error.field == "tokens") {
    return InvalidArgument("limit", "0, or at least 1 token",
                           "a window must admit at least one whole token");
  }
  error.field = error.field == "timeout" ? "decision_timeout" : error.field;
  return error;
}

Status CheckOneKindOfLimit(const PoolOptions& options) {
  if (options.rate.has_value() && options.limit.has_value()) {
    return InvalidArgument("limit", "either --rate or --limit",
                           "a pool is either a token bucket (--rate) or a window (--limit)");
  }
  return {};
}

Error CannotChange(const std::string& field, const std::string& fact) {
  return InvalidArgument(field, "unchanged",
                         fact + ", which cannot be changed: delete the pool and create it again");
}

Status CheckChange(const PoolOptions& options, LimitMode mode) {
  if (options.mode.has_value() && *options.mode != Name(mode)) {
    return CannotChange("mode", fmt::format("the pool is {}", Name(mode)));
  }
  const Status valid = CheckOptionsOfMode(options, mode);
  return valid.ok() ? CheckOneKindOfLimit(options) : valid;
}

Result<PoolPlan> PlanNewLeased(const PoolOptions& options) {
  if (!options.burst.has_value() || options.regions.empty()) {
    return InvalidArgument(options.burst.has_value() ? "regions" : "burst",
                           "required for a leased pool",
                           "a leased pool needs --burst and --regions; with --mode central, it "
                           "needs neither");
  }
  return PlanLeased(options, {});
}

Result<PoolPlan> PlanNewLimit(const PoolOptions& options, LimitMode mode) {
  client::LimitSpec spec;
  Apply(options, spec);
  return PlanLimit(options, mode, spec);
}

// The options of leasing are ignored here, because the user could not know that they do not apply.
Result<PoolPlan> PlanTooSlowForLeasing(const PoolOptions& options) {
  Result<PoolPlan> plan = PlanNewLimit(options, LimitMode::kCentral);
  if (plan.ok()) {
    plan->note = fmt::format("the pool is central, because leasing would round {} down by {:.1f} %",
                             ShowExactRate(*options.rate), 100 * ShareLostByLeasing(*options.rate));
    if (const OptionNames ignored = GivenLeasedOptions(options); !ignored.empty()) {
      plan->note += fmt::format("; it serves all regions and ignores {}", fmt::join(ignored, ", "));
    }
  }
  return plan;
}

Result<PoolPlan> WithBurstWarning(Result<PoolPlan> plan, const PoolOptions& options,
                                  ExactRate before, MilliTokens burst) {
  if (plan.ok() && options.rate.has_value() && !options.burst.has_value()) {
    const std::string warning = WarnAboutKeptBurst(before, *options.rate, burst);
    plan->warning += (plan->warning.empty() || warning.empty() ? "" : "; ") + warning;
  }
  return plan;
}

bool DifferTwofold(double a, double b) {
  return a >= 2 * b || b >= 2 * a;
}

}  // namespace

std::vector<std::string> GivenWholePoolOptions(const PoolOptions& options) {
  OptionNames given = GivenOptions(
      {{"--mode", options.mode.has_value()}, {"--shadow", options.shadow.has_value()}});
  for (const OptionNames& more : {GivenCentralOptions(options), GivenLeasedOptions(options)}) {
    given.insert(given.end(), more.begin(), more.end());
  }
  std::erase(given, "--limit");
  return given;
}

// A burst that was the default is one that the user never chose. Any other one is in doubt only if
// the rate changes a lot, and it is not near the new default.
std::string WarnAboutKeptBurst(ExactRate before, ExactRate after, MilliTokens burst) {
  const MilliTokens usual = DefaultBurst(after);
  if (before.tokens == 0 || after.tokens == 0 || burst == usual) {
    return {};
  }
  const auto per_second = [](ExactRate rate) {
    return static_cast<double>(rate.tokens) / static_cast<double>(rate.period);
  };
  const bool is_implicit = burst == DefaultBurst(before) && before.period == after.period;
  const bool is_far_off = DifferTwofold(per_second(before), per_second(after)) &&
                          DifferTwofold(static_cast<double>(burst), static_cast<double>(usual));
  if (!is_implicit && !is_far_off) {
    return {};
  }
  return fmt::format(
      "the burst is still {}, so {} tokens can be spent at once; add --burst {} for the tokens of "
      "one period",
      ShowTokens(burst), burst < usual ? "only that many" : "that many", ShowTokens(usual));
}

void PoolPlan::AddRemarksTo(Object& output) const {
  if (!note.empty()) {
    output.push_back({"note", note});
  }
  if (!warning.empty()) {
    output.push_back({"warning", warning});
  }
}

Result<PoolPlan> PlanNewPool(const PoolOptions& options) {
  if (!options.rate.has_value() && !options.limit.has_value()) {
    return InvalidArgument("rate", "either --rate or --limit",
                           "a pool needs --rate, such as 100/min, or --limit, such as 1000/month");
  }
  if (const Status valid = CheckOneKindOfLimit(options); !valid.ok()) {
    return valid.error();
  }
  LimitMode mode = LimitMode::kLeased;
  if (options.mode.has_value()) {
    mode = *options.mode == "central" ? LimitMode::kCentral
           : *options.mode == "local" ? LimitMode::kLocal
                                      : LimitMode::kLeased;
  } else if (options.per_key || options.limit.has_value() ||
             (options.rate->tokens == 0 && GivenLeasedOptions(options).empty())) {
    mode = LimitMode::kCentral;
  } else if (NeedsCentralMode(*options.rate)) {
    return PlanTooSlowForLeasing(options);
  }
  if (const Status valid = CheckOptionsOfMode(options, mode); !valid.ok()) {
    return valid.error();
  }
  return mode == LimitMode::kLeased ? PlanNewLeased(options) : PlanNewLimit(options, mode);
}

Result<PoolPlan> PlanChange(const PoolOptions& options, const client::PoolSpec& present) {
  if (const Status valid = CheckChange(options, LimitMode::kLeased); !valid.ok()) {
    return valid.error();
  }
  return WithBurstWarning(PlanLeased(options, present), options, {present.limit.rate, 1},
                          present.limit.burst);
}

Result<PoolPlan> PlanChange(const PoolOptions& options, const client::LimitSpec& present) {
  if (const Status valid = CheckChange(options, LimitMode::kCentral); !valid.ok()) {
    return valid.error();
  }
  client::LimitSpec spec = present;
  Apply(options, spec);
  const char* changed = core::FindImmutableChange(ToCoreSpec(present), ToCoreSpec(spec));
  if (changed == nullptr) {
    return WithBurstWarning(PlanLimit(options, LimitMode::kCentral, spec), options,
                            {present.tokens, present.period_seconds}, present.burst);
  }
  if (spec.per_key != present.per_key) {
    return CannotChange(changed, "the pool is not per key");
  }
  if (present.window == client::LimitWindow::kNone) {
    return CannotChange(changed, "the pool is a token bucket (--rate)");
  }
  return CannotChange(changed, options.rate.has_value() ? "the pool has a window (--limit)"
                                                        : "the pool has a different window");
}

core::LimitSpec ToCoreSpec(const client::LimitSpec& spec) {
  return {.tokens = spec.tokens,
          .period = spec.period_seconds,
          .burst = spec.burst,
          .window = static_cast<core::WindowKind>(spec.window),
          .window_offset = spec.window_offset_seconds,
          .per_key = spec.per_key,
          .max_keys = spec.max_keys,
          .max_debt = spec.max_debt,
          .allow_refund = spec.allow_refund,
          .shadow = spec.shadow,
          .allow_when_unavailable = spec.allow_when_unavailable,
          .timeout = spec.timeout};
}

}  // namespace holdfast::cli
