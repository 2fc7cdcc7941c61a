#include "tools/demo/quota/quota_assertions.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/cmdline/output.h"
#include "common/cmdline/quota_text.h"

namespace holdfast::demo {
namespace {

// Measurements are rounded, so that the report is easy to read.
MilliTokens RoundToTokens(MilliTokens tokens) {
  return (tokens + kOneToken / 2) / kOneToken * kOneToken;
}
std::string FormatRounded(Duration time) {
  const Duration unit = time < Seconds(1) ? Millis(10) : Millis(100);
  return cli::ShowDuration((time + unit / 2) / unit * unit);
}

std::string FormatRate(MilliTokens rate) {
  return cli::ShowTokens(RoundToTokens(rate)) + "/s";
}

std::string FormatRates(const QuotaRecord& record, const std::vector<MilliTokens>& rates) {
  std::string text;
  for (std::size_t i = 0; i < rates.size(); ++i) {
    text += fmt::format("{}{} {}", i == 0 ? "" : ", ", record.regions()[i], FormatRate(rates[i]));
  }
  return text;
}

// Returns the leased rate that each region has reported last.
std::vector<MilliTokens> FindLatestLeases(const QuotaRecord& record) {
  std::vector<MilliTokens> leased(record.regions().size());
  for (const QuotaResponse& response : record.responses()) {
    leased[response.region] = response.leased;
  }
  return leased;
}

}  // namespace

std::optional<Duration> FindTimeWhenLeased(const QuotaRecord& record,
                                           const std::vector<MilliTokens>& rates, Duration since) {
  HF_CHECK(rates.size() == record.regions().size(), "there is one rate for each region");
  std::vector<MilliTokens> leased(rates.size());
  for (const QuotaResponse& response : record.responses()) {
    leased[response.region] = response.leased;
    const bool all =
        std::equal(leased.begin(), leased.end(), rates.begin(),
                   [](MilliTokens has, MilliTokens wanted) { return has >= wanted / 10 * 9; });
    if (all && response.received >= since) {
      return response.received;
    }
  }
  return std::nullopt;
}

Assertion CheckLeasesFollowDemand(const QuotaRecord& record, const std::vector<MilliTokens>& rates,
                                  Duration since) {
  const std::optional<Duration> when = FindTimeWhenLeased(record, rates, since);
  const std::string leased = FormatRates(record, FindLatestLeases(record));
  return when.has_value() ? Assertion{true, fmt::format("hold leases of {} after {}", leased,
                                                        FormatRounded(*when - since))}
                          : Assertion{false, fmt::format("hold leases of {} instead of {}", leased,
                                                         FormatRates(record, rates))};
}

Assertion CheckLimitIsUsed(const QuotaRecord& record, MilliTokens rate, Duration begin,
                           Duration end) {
  QuotaRates all;
  for (std::size_t region = 0; region < record.regions().size(); ++region) {
    const QuotaRates measured = record.MeasureRates(region, begin, end);
    all.offered += measured.offered;
    all.admitted += measured.admitted;
  }
  return {
      all.admitted > 0 && all.admitted >= std::min(all.offered, rate) / 10 * 8,
      fmt::format("together admit {} of {}{}", FormatRate(all.admitted), FormatRate(all.offered),
                  all.admitted > rate + rate / 50 ? ", including saved-up tokens" : "")};
}

Duration FindLastAdmission(const QuotaRecord& record, std::size_t region) {
  Duration last{};
  for (const QuotaResponse& response : record.responses()) {
    last = response.region == region && response.admitted ? response.sent : last;
  }
  return last;
}

Assertion CheckStopsAtLeaseEnd(const QuotaRecord& record, std::size_t region, Duration cut,
                               Duration lease) {
  const Duration last = FindLastAdmission(record, region);
  const auto refused = std::count_if(
      record.responses().begin(), record.responses().end(), [&](const auto& response) {
        return response.region == region && response.sent > std::max(last, cut);
      });
  const bool on_its_lease = last > cut && last <= cut + lease;
  return {on_its_lease && refused > 0,
          fmt::format("keeps admitting for {} on a lease of {}, and has rejected {} requests since",
                      FormatRounded(std::max(last - cut, Duration::zero())),
                      cli::ShowDuration(lease), refused)};
}

std::vector<MilliTokens> MeasureAdmittedRates(const QuotaRecord& record, Duration begin,
                                              Duration end) {
  std::vector<MilliTokens> admitted;
  for (std::size_t region = 0; region < record.regions().size(); ++region) {
    admitted.push_back(record.MeasureRates(region, begin, end).admitted);
  }
  return admitted;
}

Assertion CheckKeepsAdmitting(const QuotaRecord& record, const std::vector<MilliTokens>& usual,
                              Duration begin, Duration end) {
  HF_CHECK(usual.size() == record.regions().size(), "there is one rate for each region");
  const std::vector<MilliTokens> admitted = MeasureAdmittedRates(record, begin, end);
  const bool all =
      std::equal(admitted.begin(), admitted.end(), usual.begin(),
                 [](MilliTokens now, MilliTokens before) { return now > 0 && now >= before / 2; });
  return {all, fmt::format("admit {}", FormatRates(record, admitted))};
}

Assertion CheckBoundHolds(const QuotaRecord& record) {
  const WorstInterval worst = record.CheckBound();
  if (worst.holds()) {
    return {true,
            fmt::format("every interval so far is at least {} tokens below rate * time + burst",
                        cli::ShowTokens(RoundToTokens(worst.burst - worst.above_refill)))};
  }
  return {false,
          fmt::format("{} tokens above rate * time + burst within {}, from {} on",
                      cli::ShowTokens(worst.above_refill - worst.burst),
                      cli::ShowDuration(worst.end - worst.begin), cli::ShowDuration(worst.begin))};
}

}  // namespace holdfast::demo
