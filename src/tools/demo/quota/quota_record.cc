#include "tools/demo/quota/quota_record.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "tools/demo/demo_runner.h"

namespace holdfast::demo {
namespace {

MilliTokens PerSecond(MilliTokens tokens, Duration time) {
  return static_cast<MilliTokens>(static_cast<double>(tokens) / ToSeconds(time));
}

cli::Object LimitRow(const LimitInForce& limit) {
  return {{"since_ms", ToMillis(limit.since)},
          {"rate_milli", limit.size.rate},
          {"burst_milli", limit.size.burst}};
}

}  // namespace

QuotaRecord::QuotaRecord(std::vector<std::string> regions, QuotaSize limit)
    : regions_(std::move(regions)), limits_{{Duration::zero(), limit}} {}

void QuotaRecord::AddResponses(const std::vector<QuotaResponse>& responses) {
  responses_.insert(responses_.end(), responses.begin(), responses.end());
}

QuotaRates QuotaRecord::MeasureRates(std::size_t region, Duration begin, Duration end) const {
  HF_CHECK(begin < end, "a rate is measured over a positive time");
  QuotaRates sum;
  for (const QuotaResponse& response : responses_) {
    if (response.region == region && response.received >= begin && response.received < end) {
      sum.offered += response.cost;
      sum.admitted += response.admitted ? response.cost : 0;
    }
  }
  return {PerSecond(sum.offered, end - begin), PerSecond(sum.admitted, end - begin)};
}

WorstInterval QuotaRecord::CheckBound() const {
  std::vector<Admission> admissions;
  for (const QuotaResponse& response : responses_) {
    if (response.admitted) {
      admissions.push_back({response.sent, response.received, response.cost});
    }
  }
  return FindWorstInterval(admissions, limits_);
}

QuotaCurves QuotaRecord::ToCurves(Duration step) const {
  const Duration end = responses_.empty() ? Duration::zero() : responses_.back().received;
  const auto steps = static_cast<std::size_t>(end / step);
  QuotaCurves curves{.title = {},
                     .step = step,
                     .limit = std::vector<MilliTokens>(steps),
                     .regions = {},
                     .events = events_};
  for (const LimitInForce& limit : limits_) {
    const auto first = std::min(static_cast<std::size_t>(limit.since / step), steps);
    std::fill(curves.limit.begin() + static_cast<std::ptrdiff_t>(first), curves.limit.end(),
              limit.size.rate);
  }
  for (const std::string& name : regions_) {
    curves.regions.push_back({name, std::vector<MilliTokens>(steps),
                              std::vector<MilliTokens>(steps), std::vector<MilliTokens>(steps)});
  }
  for (const QuotaResponse& response : responses_) {
    QuotaCurves::Region& region = curves.regions[response.region];
    const auto at = static_cast<std::size_t>(response.received / step);
    if (at >= steps) {
      break;
    }
    region.offered[at] += PerSecond(response.cost, step);
    region.admitted[at] += response.admitted ? PerSecond(response.cost, step) : 0;
    // The lease stays the same until a later response reports another one.
    std::fill(region.leased.begin() + static_cast<std::ptrdiff_t>(at), region.leased.end(),
              response.leased);
  }
  return curves;
}

cli::Object QuotaRecord::ToObject(Duration step) const {
  const WorstInterval bound = CheckBound();
  const QuotaCurves curves = ToCurves(step);
  std::vector<cli::Object> limits;
  for (const LimitInForce& limit : limits_) {
    limits.push_back(LimitRow(limit));
  }
  std::vector<cli::Object> samples;
  for (std::size_t i = 0; i < curves.limit.size(); ++i) {
    for (const QuotaCurves::Region& region : curves.regions) {
      samples.push_back({{"at_ms", ToMillis(step) * static_cast<std::int64_t>(i)},
                         {"region", region.name},
                         {"offered_rate_milli", region.offered[i]},
                         {"admitted_rate_milli", region.admitted[i]},
                         {"leased_rate_milli", region.leased[i]}});
    }
  }
  return {{"requests", responses_.size()},
          {"bound", cli::Object{{"holds", bound.holds()},
                                {"most_milli", bound.above_refill},
                                {"allowed_milli", bound.burst},
                                {"begin_ms", ToMillis(bound.begin)},
                                {"end_ms", ToMillis(bound.end)}}},
          {"limits", std::move(limits)},
          {"samples", std::move(samples)}};
}

}  // namespace holdfast::demo
