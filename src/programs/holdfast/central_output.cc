// Builds the output objects for central pools, and puts their bounds and refusals into words.
#include "programs/holdfast/central_output.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <iterator>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/cmdline/quota_text.h"
#include "programs/holdfast/quota_explain.h"

namespace holdfast::cli {
namespace {

using client::LimitSpec;
using client::LimitWindow;

constexpr std::uint64_t kWeekSeconds = 604'800;

void AppendFields(Object& to, Object more) {
  std::move(more.begin(), more.end(), std::back_inserter(to));
}

const char* WindowName(LimitWindow window) {
  switch (window) {
    case LimitWindow::kNone:
      return "none";
    case LimitWindow::kFixed:
      return "fixed";
    case LimitWindow::kMonth:
      return "month";
    case LimitWindow::kYear:
      return "year";
  }
  return "unknown";
}

MilliTokens CapacityOf(const LimitSpec& spec) {
  return spec.window == LimitWindow::kNone ? spec.burst : spec.tokens;
}

LimitSpec WithPlan(LimitSpec spec, const client::KeyPlan& plan) {
  spec.tokens = plan.tokens.value_or(spec.tokens);
  if (plan.period_seconds != 0) {
    spec.period_seconds = plan.period_seconds;
    spec.burst = plan.burst;
  }
  return spec;
}

// Returns the limit of the bucket that was asked about.
LimitSpec AppliedSpec(const client::CentralPool& pool) {
  return pool.usage.has_value() && pool.usage->plan.has_value()
             ? WithPlan(pool.spec, *pool.usage->plan)
             : pool.spec;
}

// Rounds up, so that a caller who waits this long is not early.
std::int64_t ToMillisRoundedUp(Duration time) {
  return std::chrono::ceil<std::chrono::milliseconds>(time).count();
}

Field MeasuredRateField(Format format, const std::string& name, double per_second) {
  const std::uint64_t rate = ToMilliRate(per_second);
  return format == Format::kJson ? Field{name + "_rate_milli", rate}
                                 : Field{name, FormatMeasuredRate(rate)};
}

std::string WindowInWords(const LimitSpec& spec) {
  const bool fixed = spec.window == LimitWindow::kFixed;
  std::string words = fixed ? "fixed window of " + ShowPeriod(spec.period_seconds)
                            : fmt::format("calendar {}", WindowName(spec.window));
  // The Unix epoch was a Thursday, which nobody expects of a week.
  words += fixed && spec.period_seconds == kWeekSeconds ? " (from Thursday 00:00 UTC" : " (UTC";
  if (const std::int64_t offset = spec.window_offset_seconds; offset != 0) {
    words +=
        fmt::format(", shifted {} {}", ShowPeriod(static_cast<std::uint64_t>(std::abs(offset))),
                    offset < 0 ? "earlier" : "later");
  }
  return words + ")";
}

std::string WhyRefused(const client::CentralPool& pool) {
  const bool at_key_limit = pool.spec.per_key && pool.keys >= pool.spec.max_keys;
  if (pool.bucket.has_value() ? pool.bucket->refusal == client::TakeRefusal::kKeyLimit
                              : at_key_limit) {
    return at_key_limit ? fmt::format(
                              "new keys are refused, because all {} keys that --max-keys "
                              "allows are in use",
                              pool.spec.max_keys)
                        : "new keys are refused, because the service has no room for more keys, or "
                          "the namespace has used up its policy quota_share_percent";
  }
  if (!pool.bucket.has_value()) {
    return "each key has its own bucket: name a key to see whether it is refused";
  }
  const LimitSpec applied = AppliedSpec(pool);
  if (applied.tokens == 0) {
    return "the limit is 0, so nothing is admitted until it is raised";
  }
  if (pool.bucket->debt > 0) {
    return fmt::format("{} have left a debt of {}, and a bucket in debt admits nothing",
                       applied.window == LimitWindow::kNone ? "charges or reserved turns"
                                                            : "charges or a lowered limit",
                       ShowTokens(pool.bucket->debt));
  }
  if (pool.bucket->refusal == client::TakeRefusal::kNone) {
    return fmt::format("a request would be admitted now: {} of {} tokens are left",
                       ShowTokens(pool.bucket->remaining), ShowTokens(CapacityOf(applied)));
  }
  return pool.spec.window == LimitWindow::kNone ? "the tokens were spent faster than they refill"
                                                : "the tokens of this window were spent";
}

Field AdmitsField(const LimitSpec& spec) {
  return {"admits",
          (spec.shadow ? "everything, because the pool is in shadow mode; otherwise " : "") +
              BoundInWords(spec)};
}

Object StateFields(Format format, const client::CentralPool& pool, const std::string& key) {
  Object fields;
  if (pool.spec.per_key) {
    AppendFields(fields,
                 {{"keys", pool.keys}, {"plans", pool.plans}, {"store_keys", pool.store_keys}});
  }
  fields.push_back(MeasuredRateField(format, "asked", pool.rates.requests));
  fields.push_back(MeasuredRateField(format, "refused", pool.rates.refused));
  if (!key.empty()) {
    fields.push_back({"key", key});
  }
  if (pool.usage.has_value() && pool.usage->plan.has_value()) {
    fields.push_back(PlanField(format, *pool.usage->plan, pool.spec));
  }
  if (pool.bucket.has_value()) {
    AppendFields(fields, BucketFields(format, *pool.bucket));
  }
  return fields;
}

}  // namespace

std::string ShowWait(Duration time) {
  const std::int64_t hours = std::chrono::floor<std::chrono::hours>(time).count();
  return hours < 48 ? ShowDuration(Millis(ToMillisRoundedUp(time)))
                    : fmt::format("{}d {}h", hours / 24, hours % 24);
}

Field WaitField(Format format, const std::string& name, Duration time) {
  return format == Format::kJson ? Field{name + "_ms", ToMillisRoundedUp(time)}
                                 : Field{name, ShowWait(time)};
}

std::string PlanInWords(const client::KeyPlan& plan, const LimitSpec& pool) {
  std::string words =
      plan.tokens.has_value() ? ShowLimit(WithPlan(pool, plan)) : "the pool's limit";
  if (plan.burst != 0) {
    words += ", burst " + ShowTokens(plan.burst);
  }
  return plan.start_day == 0 ? words : fmt::format("{}, from day {}", words, plan.start_day);
}

Field PlanField(Format format, const client::KeyPlan& plan, const LimitSpec& pool) {
  if (format != Format::kJson) {
    return {"plan", PlanInWords(plan, pool)};
  }
  Object fields;
  if (plan.tokens.has_value()) {
    fields.push_back({"tokens_milli", *plan.tokens});
  }
  if (plan.period_seconds != 0) {
    AppendFields(fields, {{"period_ms", plan.period_seconds * 1000}, {"burst_milli", plan.burst}});
  }
  if (plan.start_day != 0) {
    fields.push_back({"start_day", plan.start_day});
  }
  return {"plan", std::move(fields)};
}

std::string ShowLimit(const LimitSpec& spec) {
  return spec.period_seconds == 0
             ? fmt::format("{}/{}", ShowTokens(spec.tokens), WindowName(spec.window))
             : ShowExactRate({spec.tokens, spec.period_seconds});
}

std::string BoundInWords(const LimitSpec& spec) {
  const char* scope = spec.per_key ? " per key" : "";
  if (spec.tokens == 0) {
    return spec.per_key ? "nothing, except for keys with a plan" : "nothing";
  }
  if (spec.window != LimitWindow::kNone) {
    return fmt::format("up to {}{} in each {}", ShowTokens(spec.tokens), scope,
                       WindowInWords(spec));
  }
  return fmt::format("up to {}{} at once, and up to {} in any {}", ShowTokens(spec.burst), scope,
                     ShowTokens(spec.burst + spec.tokens), ShowPeriod(spec.period_seconds));
}

Object LimitFields(const LimitSpec& spec) {
  Object fields = {{"per_key", spec.per_key},
                   {"window", WindowName(spec.window)},
                   {"tokens_milli", spec.tokens}};
  if (spec.period_seconds != 0) {
    fields.push_back({"period_ms", spec.period_seconds * 1000});
  }
  fields.push_back(spec.window == LimitWindow::kNone
                       ? Field{"burst_milli", spec.burst}
                       : Field{"window_offset_ms", spec.window_offset_seconds * 1000});
  return fields;
}

Object CentralSummary(Format format, const std::string& name, const LimitSpec& spec) {
  Object output = {{"pool", name}, {"mode", "central"}};
  if (format == Format::kJson) {
    AppendFields(output, LimitFields(spec));
  } else if (spec.window == LimitWindow::kNone) {
    AppendFields(output,
                 {{"rate", ShowLimit(spec)}, {"burst_milli", spec.burst}, AdmitsField(spec)});
  } else {
    AppendFields(output, {{"limit", ShowLimit(spec)}, AdmitsField(spec)});
  }
  if (spec.per_key) {
    output.push_back({"max_keys", spec.max_keys});
  }
  AppendFields(output, {{"max_debt_milli", spec.max_debt.value_or(CapacityOf(spec))},
                        {"allow_refund", spec.allow_refund},
                        {"shadow", spec.shadow},
                        {"on_unavailable", spec.allow_when_unavailable ? "allow" : "deny"},
                        {"decision_timeout_ms", ToMillis(spec.timeout)}});
  return output;
}

Object CentralWithState(Format format, const client::CentralPool& pool, const std::string& key) {
  Object output = CentralSummary(format, pool.name, pool.spec);
  output.push_back({"on_demand", pool.on_demand});
  AppendFields(output, StateFields(format, pool, key));
  return output;
}

Object CentralRow(Format format, const client::CentralPool& pool) {
  const LimitSpec& spec = pool.spec;
  if (format == Format::kJson) {
    return CentralWithState(format, pool, {});
  }
  // These columns are shared with the rows of leased pools as far as possible.
  const bool is_window = spec.window != LimitWindow::kNone;
  return {{"pool", pool.name},
          {"mode", "central"},
          {"rate", ShowLimit(spec)},
          {"burst", is_window ? "-" : ShowTokens(spec.burst)},
          {"shadow", spec.shadow},
          {"window", is_window ? WindowName(spec.window) : "-"},
          {"keys", spec.per_key ? std::to_string(pool.keys) : "-"}};
}

Object BucketFields(Format format, const client::PriceResult& bucket) {
  Object fields;
  if (bucket.limit.has_value()) {
    // Text would call it "limit", which is also the label of the pool's definition.
    fields.push_back({.key = "limit_milli", .value = *bucket.limit, .json_only = true});
  }
  if (bucket.used.has_value()) {
    fields.push_back({"used_milli", *bucket.used});
  }
  fields.push_back({"remaining_milli", bucket.remaining});
  if (format == Format::kJson || bucket.debt > 0) {
    fields.push_back({"debt_milli", bucket.debt});
  }
  if (bucket.capped > 0) {
    fields.push_back({"capped_milli", bucket.capped});
  }
  if (bucket.refusal != client::TakeRefusal::kNone) {
    fields.push_back({"reason", Name(bucket.refusal)});
    fields.push_back(WaitField(format, "retry_after", bucket.retry_after));
  }
  fields.push_back(WaitField(format, "reset_after", bucket.reset_after));
  if (bucket.window.has_value()) {
    fields.push_back({"window_start", *bucket.window});
  }
  return fields;
}

Object ExplainCentral(Format format, const client::CentralPool& pool, const std::string& key) {
  Object output = {{"pool", pool.name}, {"mode", "central"}, {"why", WhyRefused(pool)}};
  const LimitSpec applied = AppliedSpec(pool);
  if (pool.bucket.has_value() && pool.bucket->refusal == client::TakeRefusal::kEmpty &&
      applied.tokens > 0) {
    const char* event = pool.spec.window == LimitWindow::kNone ? "one token is available in "
                                                               : "the next window begins in ";
    output.push_back({"next", event + ShowWait(pool.bucket->retry_after)});
  }
  // The windows of a key with its own start day are not those of the pool, and its plan says so.
  if (!pool.usage.has_value() || !pool.usage->plan.has_value()) {
    output.push_back(AdmitsField(pool.spec));
  }
  AppendFields(output, StateFields(format, pool, key));
  return output;
}

Object CentralUsageRow(Format format, const client::CentralPool& pool) {
  const Field asked = MeasuredRateField(format, "asked", pool.rates.requests);
  const Field refused = MeasuredRateField(format, "refused", pool.rates.refused);
  if (format == Format::kJson) {
    Object row = {{"pool", pool.name}, {"mode", "central"}, asked, refused, {"keys", pool.keys}};
    AppendFields(row, LimitFields(pool.spec));
    return row;
  }
  return {asked,
          refused,
          {"leased", "-"},
          {"limit", ShowLimit(pool.spec) + (pool.spec.per_key ? " per key" : "")},
          {"agents", "-"},
          {"mode", "central"},
          {"pool", pool.name}};
}

Object BusiestKeys(Format format, const client::CentralPool& pool, std::uint64_t limit) {
  std::vector<Object> rows;
  for (const client::BusyKey& busy : pool.busiest_keys) {
    if (limit == 0 || rows.size() < limit) {
      rows.push_back({MeasuredRateField(format, "asked", busy.rates.requests),
                      MeasuredRateField(format, "refused", busy.rates.refused),
                      {"key", busy.key}});
    }
  }
  return {{"pool", pool.name}, {"keys", std::move(rows)}};
}

std::uint64_t ToMilliRate(double per_second) {
  return per_second > 0 ? static_cast<std::uint64_t>(std::ceil(std::min(per_second, 1e12) * 1000))
                        : 0;
}

}  // namespace holdfast::cli
