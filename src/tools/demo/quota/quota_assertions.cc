#include "tools/demo/quota/quota_assertions.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/cmdline/output.h"
#include "common/cmdline/quota_text.h"

namespace holdfast::cli {
namespace {

// People do not read the rest.
MilliTokens Whole(MilliTokens tokens) {
  return (tokens + kOneToken / 2) / kOneToken * kOneToken;
}
std::string Rounded(Duration time) {
  const Duration unit = time < Seconds(1) ? Millis(10) : Millis(100);
  return ShowDuration((time + unit / 2) / unit * unit);
}

std::string Rate(MilliTokens rate) {
  return ShowTokens(Whole(rate)) + "/s";
}

std::string EachRate(const QuotaRecord& record, const std::vector<MilliTokens>& rates) {
  std::string text;
  for (std::size_t i = 0; i < rates.size(); ++i) {
    text += fmt::format("{}{} {}", i == 0 ? "" : ", ", record.regions()[i], Rate(rates[i]));
  }
  return text;
}

// What each region had leased at last.
std::vector<MilliTokens> LeasedNow(const QuotaRecord& record) {
  std::vector<MilliTokens> leased(record.regions().size());
  for (const QuotaAnswer& answer : record.answers()) {
    leased[answer.region] = answer.leased;
  }
  return leased;
}

}  // namespace

std::optional<Duration> WhenLeased(const QuotaRecord& record, const std::vector<MilliTokens>& rates,
                                   Duration since) {
  std::vector<MilliTokens> leased(rates.size());
  for (const QuotaAnswer& answer : record.answers()) {
    leased[answer.region] = answer.leased;
    const bool all =
        std::equal(leased.begin(), leased.end(), rates.begin(),
                   [](MilliTokens has, MilliTokens wanted) { return has >= wanted / 10 * 9; });
    if (all && answer.answered >= since) {
      return answer.answered;
    }
  }
  return std::nullopt;
}

Claim LeasesFollow(const QuotaRecord& record, const std::vector<MilliTokens>& rates,
                   Duration since) {
  const std::optional<Duration> when = WhenLeased(record, rates, since);
  const std::string leased = EachRate(record, LeasedNow(record));
  return when.has_value()
             ? Claim{true, fmt::format("lease {} after {}", leased, Rounded(*when - since))}
             : Claim{false, fmt::format("lease {} instead of {}", leased, EachRate(record, rates))};
}

Claim SpendTheLimit(const QuotaRecord& record, MilliTokens rate, Duration begin, Duration end) {
  QuotaFlow all;
  for (std::size_t region = 0; region < record.regions().size(); ++region) {
    const QuotaFlow flow = record.Flow(region, begin, end);
    all.offered += flow.offered;
    all.admitted += flow.admitted;
  }
  return {all.admitted > 0 && all.admitted >= std::min(all.offered, rate) / 10 * 8,
          fmt::format("together admit {} of {}{}", Rate(all.admitted), Rate(all.offered),
                      all.admitted > rate + rate / 50 ? ", saved tokens included" : "")};
}

Duration LastAdmitted(const QuotaRecord& record, std::size_t region) {
  Duration last{};
  for (const QuotaAnswer& answer : record.answers()) {
    last = answer.region == region && answer.admitted ? answer.asked : last;
  }
  return last;
}

Claim StopsWithItsLease(const QuotaRecord& record, std::size_t region, Duration cut,
                        Duration lease) {
  const Duration last = LastAdmitted(record, region);
  const auto refused =
      std::count_if(record.answers().begin(), record.answers().end(), [&](const auto& answer) {
        return answer.region == region && answer.asked > std::max(last, cut);
      });
  const bool on_its_lease = last > cut && last <= cut + lease;
  return {
      on_its_lease && refused > 0,
      fmt::format("admits for {} more, on a lease of {}, and has refused {} requests since",
                  Rounded(std::max(last - cut, Duration::zero())), ShowDuration(lease), refused)};
}

std::vector<MilliTokens> Admitted(const QuotaRecord& record, Duration begin, Duration end) {
  std::vector<MilliTokens> admitted;
  for (std::size_t region = 0; region < record.regions().size(); ++region) {
    admitted.push_back(record.Flow(region, begin, end).admitted);
  }
  return admitted;
}

Claim GoOn(const QuotaRecord& record, const std::vector<MilliTokens>& usual, Duration begin,
           Duration end) {
  const std::vector<MilliTokens> admitted = Admitted(record, begin, end);
  const bool all =
      std::equal(admitted.begin(), admitted.end(), usual.begin(),
                 [](MilliTokens now, MilliTokens before) { return now > 0 && now >= before / 2; });
  return {all, fmt::format("admit {}", EachRate(record, admitted))};
}

Claim KeepTheBound(const QuotaRecord& record) {
  const BoundUse bound = record.Bound();
  if (bound.holds()) {
    return {true, fmt::format("every interval so far is at least {} tokens below R t + B",
                              ShowTokens(Whole(bound.allowed - bound.most)))};
  }
  return {false, fmt::format("{} tokens above R t + B within {}, from {} on",
                             ShowTokens(bound.most - bound.allowed),
                             ShowDuration(bound.end - bound.begin), ShowDuration(bound.begin))};
}

}  // namespace holdfast::cli
