#include "tools/quota_sim/simulated_agent.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "service/quota/fair_share.h"
#include "tools/quota_sim/message_conversion.h"
#include "tools/quota_sim/simulated_service.h"

namespace holdfast::rehearsal {
namespace {

using quota::Wide;

// Requests that come close together ask as one for the tokens of all, as long as these are a small
// part of the burst.
constexpr MilliTokens kPartOfBurst = 8;
constexpr std::uint64_t kGroupsMost = 256;
constexpr std::uint64_t kNanosPerSecond = 1'000'000'000;
constexpr std::uint64_t kApart = kNanosPerSecond / 200;
// A bucket need not hear of more refusals to report more demand than any pool has.
constexpr int kRefusalsMost = 64;
constexpr Duration kTryAgainAtLeast = Millis(20);

}  // namespace

Agent::Agent(std::string name, std::int32_t clock_error, std::uint64_t seed, BootTime truth)
    : name_(std::move(name)), clock_(Seconds(1000), clock_error), seed_(seed) {
  Begin(truth);
}

void Agent::Begin(BootTime truth) {
  keeper_ = std::make_unique<bucket::Keeper>(bucket::KeeperOptions{.seed = seed_});
  bucket_ = &keeper_->Add(kPool);
  clock_.Set(truth);
  keeper_->Begin(++start_, clock_.Now());
}

void Agent::Kill(BootTime truth) {
  Begin(truth);
}

void Agent::SetLoad(MilliTokens per_second, MilliTokens cost) {
  HF_CHECK(cost > 0, "a request costs something");
  load_ = per_second;
  cost_ = cost;
}

MilliTokens Agent::Serve(BootTime from, BootTime to, std::uint64_t part) {
  const auto passed = static_cast<std::uint64_t>((to - from).count());
  arrived_ += Wide{load_} * passed * part / 100;
  const Wide one = Wide{cost_} * kNanosPerSecond;
  const auto requests = static_cast<std::uint64_t>(arrived_ / one);
  arrived_ -= requests * one;
  if (requests == 0) {
    return TryAgain(to);
  }
  const QuotaSize size = Size(to);
  const MilliTokens burst = std::max(size.burst, cost_);
  const Wide at_once = Wide{requests} * cost_ * kPartOfBurst / burst;
  // What comes in while a bucket is full is lost, so there it counts when each request comes.
  const MilliTokens refill = quota::Portion(size.rate, passed, kNanosPerSecond);
  const std::uint64_t apart = Balance(from) + refill >= burst ? passed / kApart : 0;
  const std::uint64_t groups = std::min(
      {std::max(static_cast<std::uint64_t>(std::min<Wide>(at_once, kGroupsMost)), apart) + 1,
       requests, kGroupsMost});
  MilliTokens admitted = 0;
  for (std::uint64_t i = 0; i < groups; ++i) {
    const std::uint64_t group = requests / groups + (i < requests % groups ? 1 : 0);
    admitted += ServeAt(
        from + (to - from) * static_cast<std::int64_t>(i + 1) / static_cast<std::int64_t>(groups),
        group);
  }
  return admitted + TryAgain(to);
}

MilliTokens Agent::ServeAt(BootTime truth, std::uint64_t requests) {
  clock_.Set(truth);
  counts_.asked += requests * cost_;
  const std::uint64_t paid = std::min(requests, bucket_->TryTake(0, clock_).left / cost_);
  MilliTokens admitted = 0;
  if (paid > 0) {
    const bucket::Decision decision = bucket_->TryTake(paid * cost_, clock_);
    HF_CHECK(decision.admitted, "nobody else takes tokens");
    admitted = paid * cost_;
    counts_.of_reserve += decision.verdict == bucket::Verdict::kPaidByReserve ? admitted : 0;
  }
  const bucket::Offer* offer = keeper_->Applied(kPool);
  const std::uint64_t together = std::max<std::uint64_t>(offer->size.burst / cost_, 1);
  std::uint64_t refused = requests - paid;
  for (int i = 0; i < kRefusalsMost && refused > 0; ++i) {
    const std::uint64_t group = std::min(refused, together);
    bucket_->TryTake(group * cost_, clock_);
    refused -= group;
  }
  counts_.admitted += admitted;
  return admitted;
}

MilliTokens Agent::TryAgain(BootTime truth) {
  if (asked_ == 0 || truth < ask_at_) {
    return 0;
  }
  clock_.Set(truth);
  const bucket::Decision decision = bucket_->TryTake(asked_, clock_);
  if (!decision.admitted) {
    ask_at_ = truth + std::max(decision.retry_after, kTryAgainAtLeast);
    return 0;
  }
  counts_.asked += asked_;
  counts_.admitted += asked_;
  return std::exchange(asked_, 0);
}

std::optional<bucket::Renew> Agent::Poll(BootTime truth) {
  clock_.Set(truth);
  if (keeper_->over()) {
    reserve_until_ = keeper_->validity().ReservesUntil();
    keeper_->Begin(++start_, clock_.Now());
  }
  return keeper_->Poll(clock_.Now());
}

BootTime Agent::NextWake() const {
  return keeper_->over() ? BootTime{} : clock_.WhenItShows(keeper_->NextWake());
}

// As client/library/lease_messages.h writes it: also of a pool that nobody asks for.
std::vector<quota::DemandReport> Agent::Report(const bucket::Renew& renew, BootTime truth) {
  if (renew.idle.empty() && renew.demand.empty()) {
    return {};
  }
  const bucket::Demand demand =
      renew.demand.empty() ? bucket::Demand{.pool = kPool} : renew.demand.front();
  clock_.Set(truth);
  return {ReportOf(demand, bucket_->TryTake(0, clock_).left)};
}

void Agent::Take(const bucket::Answer& answer, BootTime truth) {
  clock_.Set(truth);
  keeper_->Take(answer, clock_.Now());
}

QuotaSize Agent::Size(BootTime truth) const {
  return clock_.At(truth) < keeper_->validity().LeasesUntil() ? keeper_->Applied(kPool)->size
                                                              : QuotaSize{};
}

MilliTokens Agent::Reserve(BootTime truth) const {
  const bucket::Offer& offer = *keeper_->Applied(kPool);
  const BootTime until = offer.epoch == 0 ? reserve_until_ : keeper_->validity().ReservesUntil();
  return clock_.At(truth) < until ? offer.reserve : 0;
}

MilliTokens Agent::Balance(BootTime truth) {
  clock_.Set(truth);
  return bucket_->TryTake(0, clock_).left;
}

}  // namespace holdfast::rehearsal
