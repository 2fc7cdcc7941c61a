#include "tools/demo/quota/quota_record.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::cli {
namespace {

MilliTokens PerSecond(MilliTokens tokens, Duration time) {
  return static_cast<MilliTokens>(static_cast<double>(tokens) /
                                  std::chrono::duration<double>(time).count());
}

Object LimitRow(const LimitInForce& limit) {
  return {{"since_ms", ToMillis(limit.since)},
          {"rate_milli", limit.size.rate},
          {"burst_milli", limit.size.burst}};
}

}  // namespace

QuotaRecord::QuotaRecord(std::vector<std::string> regions, QuotaSize limit)
    : regions_(std::move(regions)), limits_{{Duration::zero(), limit}} {}

void QuotaRecord::Add(const std::vector<QuotaAnswer>& answers) {
  answers_.insert(answers_.end(), answers.begin(), answers.end());
}

QuotaFlow QuotaRecord::Flow(std::size_t region, Duration begin, Duration end) const {
  HF_CHECK(begin < end, "a flow takes time");
  QuotaFlow sum;
  for (const QuotaAnswer& answer : answers_) {
    if (answer.region == region && answer.answered >= begin && answer.answered < end) {
      sum.offered += answer.cost;
      sum.admitted += answer.admitted ? answer.cost : 0;
    }
  }
  return {PerSecond(sum.offered, end - begin), PerSecond(sum.admitted, end - begin)};
}

BoundUse QuotaRecord::Bound() const {
  std::vector<Admission> admissions;
  for (const QuotaAnswer& answer : answers_) {
    if (answer.admitted) {
      admissions.push_back({answer.asked, answer.answered, answer.cost});
    }
  }
  return JudgeBound(admissions, limits_);
}

QuotaCurves QuotaRecord::Curves(Duration step) const {
  const Duration end = answers_.empty() ? Duration::zero() : answers_.back().answered;
  const auto steps = static_cast<std::size_t>(end / step);
  QuotaCurves curves{.title = {},
                     .step = step,
                     .limit = std::vector<MilliTokens>(steps),
                     .regions = {},
                     .marks = marks_};
  for (const LimitInForce& limit : limits_) {
    const auto first = std::min(static_cast<std::size_t>(limit.since / step), steps);
    std::fill(curves.limit.begin() + static_cast<std::ptrdiff_t>(first), curves.limit.end(),
              limit.size.rate);
  }
  for (const std::string& name : regions_) {
    curves.regions.push_back({name, std::vector<MilliTokens>(steps),
                              std::vector<MilliTokens>(steps), std::vector<MilliTokens>(steps)});
  }
  for (const QuotaAnswer& answer : answers_) {
    QuotaCurves::Region& region = curves.regions[answer.region];
    const auto at = static_cast<std::size_t>(answer.answered / step);
    if (at >= steps) {
      break;
    }
    region.offered[at] += PerSecond(answer.cost, step);
    region.admitted[at] += answer.admitted ? PerSecond(answer.cost, step) : 0;
    // Until another answer says something else.
    std::fill(region.leased.begin() + static_cast<std::ptrdiff_t>(at), region.leased.end(),
              answer.leased);
  }
  return curves;
}

Object QuotaRecord::ToObject(Duration step) const {
  const BoundUse bound = Bound();
  const QuotaCurves curves = Curves(step);
  std::vector<Object> limits;
  for (const LimitInForce& limit : limits_) {
    limits.push_back(LimitRow(limit));
  }
  std::vector<Object> samples;
  for (std::size_t i = 0; i < curves.limit.size(); ++i) {
    for (const QuotaCurves::Region& region : curves.regions) {
      samples.push_back({{"at_ms", ToMillis(step) * static_cast<std::int64_t>(i)},
                         {"region", region.name},
                         {"offered_rate_milli", region.offered[i]},
                         {"admitted_rate_milli", region.admitted[i]},
                         {"leased_rate_milli", region.leased[i]}});
    }
  }
  return {{"requests", answers_.size()},
          {"bound", Object{{"holds", bound.holds()},
                           {"most_milli", bound.most},
                           {"allowed_milli", bound.allowed},
                           {"begin_ms", ToMillis(bound.begin)},
                           {"end_ms", ToMillis(bound.end)}}},
          {"limits", std::move(limits)},
          {"samples", std::move(samples)}};
}

}  // namespace holdfast::cli
