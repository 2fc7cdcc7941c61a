// Decides the demand of one bucket and one second at a time, so that the cost of a replay depends
// on the number of rows and not on the number of requests.
#include "programs/holdfast/limit_replay.h"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <unordered_map>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/core/central/limit_meter.h"

namespace holdfast::cli {
namespace {

using quota_sim::Demand;
// The product of two amounts does not fit into 64 bits.
__extension__ using AmountProduct = unsigned __int128;

// A WallTime ends in the year 2262.
constexpr std::int64_t kUnixSecondsMax = 8'000'000'000;

class MeterPlayer {
 public:
  MeterPlayer(const SimulatedLimit& limit, const Demand& demand)
      : limit_(limit), demand_(demand), meter_(WithRoomForDebt(limit.spec), Timestamp{}) {}

  // Returns the admitted tokens of each row of the demand.
  std::vector<MilliTokens> Run() {
    const std::vector<Demand::Row>& rows = demand_.rows;
    std::vector<MilliTokens> admitted(rows.size());
    for (std::size_t begin = 0, end = 0; begin < rows.size(); begin = end) {
      MilliTokens asked = 0;
      for (; end < rows.size() && rows[end].second == rows[begin].second &&
             BucketOf(rows[end]) == BucketOf(rows[begin]);
           ++end) {
        asked += rows[end].requests;
      }
      MilliTokens left = Admit(rows[begin], asked);
      // Regions that share a bucket get its tokens in proportion to their demand.
      for (std::size_t i = begin; i < end && asked > 0; ++i) {
        admitted[i] = static_cast<MilliTokens>(AmountProduct{left} * rows[i].requests / asked);
        left -= admitted[i];
        asked -= rows[i].requests;
      }
    }
    return admitted;
  }

 private:
  using Buckets = std::unordered_map<std::uint64_t, core::FineTokens>;

  // A second's requests are charged at its start, so they borrow what is refilled within it.
  static core::LimitSpec WithRoomForDebt(core::LimitSpec spec) {
    spec.max_debt = kMilliTokensMax;
    return spec;
  }

  std::uint64_t BucketOf(const Demand::Row& row) const {
    return std::uint64_t{row.key} << 32U | (limit_.per_region ? row.region : 0);
  }

  // Returns what is refilled between the first and the last request of a second.
  MilliTokens RefillDuring(MilliTokens asked) const {
    const core::LimitSpec& spec = limit_.spec;
    if (spec.window != core::WindowKind::kNone || asked <= kOneToken) {
      return 0;
    }
    return static_cast<MilliTokens>(AmountProduct{spec.tokens} * (asked - kOneToken) /
                                    (AmountProduct{asked} * spec.period));
  }

  MilliTokens Admit(const Demand::Row& row, MilliTokens asked) {
    const bool has_window = limit_.spec.window != core::WindowKind::kNone;
    const WallTime wall(Seconds(has_window ? demand_.first + row.second : 0));
    if (meter_.Advance(Timestamp{} + Seconds(row.second), wall)) {
      full_at_ = Buckets();  // Unlike clear(), this does not depend on the largest earlier size.
    }
    core::FineTokens& full_at = full_at_[BucketOf(row)];
    const MilliTokens available =
        meter_.Describe(full_at, core::TakeVerdict::kOk, {}).remaining + RefillDuring(asked);
    const MilliTokens admitted = asked <= available ? asked : available / kOneToken * kOneToken;
    const auto decision = meter_.Decide(full_at, limit_.spec.per_key, {.charge = admitted});
    HF_CHECK(decision.verdict == core::TakeVerdict::kOk, "a charge is never refused");
    full_at = decision.full_at;
    return admitted;
  }

  const SimulatedLimit& limit_;
  const Demand& demand_;
  core::LimitMeter meter_;
  Buckets full_at_;
};

// Adds the rows of the second that begins at `begin` to the replay, and returns where it ends.
std::size_t AddSecondToReplay(const Demand& demand, const std::vector<MilliTokens>& admitted,
                              std::size_t begin, quota_sim::Replay& replay) {
  const std::uint32_t second = demand.rows[begin].second;
  std::vector<quota_sim::Point> regions(demand.regions.size());
  std::size_t end = begin;
  for (; end < demand.rows.size() && demand.rows[end].second == second; ++end) {
    regions[demand.rows[end].region].asked += demand.rows[end].requests;
    regions[demand.rows[end].region].admitted += admitted[end];
  }
  quota_sim::Point all;
  for (std::size_t i = 0; i < regions.size(); ++i) {
    replay.regions[i].AddSecond(second, regions[i].asked, regions[i].admitted);
    for (quota_sim::Point* sum : {&all, &replay.points[i][second / replay.point_seconds]}) {
      sum->asked += regions[i].asked;
      sum->admitted += regions[i].admitted;
    }
  }
  replay.all.AddSecond(second, all.asked, all.admitted);
  return end;
}

// Returns all whole numbers of tokens with at most three significant digits, in rising order.
std::vector<MilliTokens> RoundAmounts() {
  std::vector<MilliTokens> amounts;
  for (MilliTokens tokens = kOneToken, step = kOneToken; tokens <= kMilliTokensMax;
       tokens += step) {
    amounts.push_back(tokens);
    step *= tokens == 1000 * step ? 10 : 1;
  }
  return amounts;
}

}  // namespace

Status CheckTimes(const SimulatedLimit& limit, const Demand& demand) {
  if (limit.spec.window == core::WindowKind::kNone || std::abs(demand.first) < kUnixSecondsMax) {
    return {};
  }
  return InvalidArgument("second", "a time between the years 1717 and 2222",
                         "the first second is out of the range of a window's clock");
}

LimitReplay PlayLimit(const SimulatedLimit& limit, const Demand& demand) {
  const std::vector<MilliTokens> admitted = MeterPlayer(limit, demand).Run();
  LimitReplay result{.replay = quota_sim::Replay(demand.regions.size(), demand.seconds),
                     .refused_keys = std::vector<KeyTotals>(demand.keys.size())};
  for (std::size_t row = 0; row < demand.rows.size();) {
    row = AddSecondToReplay(demand, admitted, row, result.replay);
  }
  std::vector<KeyTotals>& keys = result.refused_keys;
  for (std::size_t i = 0; i < demand.rows.size(); ++i) {
    const Demand::Row& row = demand.rows[i];
    keys[row.key].key = row.key;
    keys[row.key].asked += row.requests;
    keys[row.key].refused += row.requests - admitted[i];
  }
  std::erase_if(keys, [](const KeyTotals& totals) { return totals.refused == 0; });
  std::stable_sort(keys.begin(), keys.end(),
                   [](const KeyTotals& a, const KeyTotals& b) { return a.refused > b.refused; });
  return result;
}

std::optional<MilliTokens> FindTokens(const SimulatedLimit& limit, const Demand& demand,
                                      std::uint32_t thousandths) {
  const auto refuses_too_much = [&](MilliTokens tokens) {
    SimulatedLimit other = limit;
    other.spec.tokens = tokens;
    const std::vector<MilliTokens> admitted = MeterPlayer(other, demand).Run();
    MilliTokens asked = 0;
    MilliTokens refused = 0;
    for (std::size_t i = 0; i < admitted.size(); ++i) {
      asked += demand.rows[i].requests;
      refused += demand.rows[i].requests - admitted[i];
    }
    return refused > asked / 1000 * thousandths;
  };
  const std::vector<MilliTokens> amounts = RoundAmounts();
  const auto enough = std::partition_point(amounts.begin(), amounts.end(), refuses_too_much);
  return enough == amounts.end() ? std::nullopt : std::optional(*enough);
}

}  // namespace holdfast::cli
