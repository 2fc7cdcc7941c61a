// Turns a steady load into calls to the bucket. Requests are batched where that cannot change the
// result, so that high rates simulate quickly.
#include "tools/quota_sim/simulated_agent.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "service/quota/fair_share.h"
#include "tools/quota_sim/message_conversion.h"
#include "tools/quota_sim/simulated_service.h"

namespace holdfast::quota_sim {
namespace {

using quota::Wide;

// Requests that arrive close together are batched into one take, up to 1/N of the burst.
constexpr MilliTokens kPartOfBurst = 8;
constexpr std::uint64_t kGroupsMax = 256;
constexpr std::uint64_t kNanosPerSecond = 1'000'000'000;
constexpr std::uint64_t kGroupSpacingNanos = kNanosPerSecond / 200;
// This many refused batches already report more demand than any pool can serve.
constexpr int kRefusalsMax = 64;
constexpr Duration kMinRetryDelay = Millis(20);

}  // namespace

SimulatedAgent::SimulatedAgent(std::string name, std::int32_t clock_error,
                               const bucket::LeaseManagerOptions& options, BootTime true_time)
    : name_(std::move(name)), clock_(Seconds(1000), clock_error), options_(options) {
  StartProcess(true_time);
}

void SimulatedAgent::StartProcess(BootTime true_time) {
  manager_ = std::make_unique<bucket::LeaseManager>(options_);
  unpaid_ = 0;
  clock_.Set(true_time);
  manager_->BeginIncarnation(++start_, clock_.Now());
}

void SimulatedAgent::Kill(BootTime true_time) {
  StartProcess(true_time);
}

bucket::AnyBucket& SimulatedAgent::UseBucket() {
  return *manager_->Share(kPool, bucket::Pin::kUntilIdle);
}

bucket::Offer SimulatedAgent::AppliedOffer() const {
  const bucket::Offer* offer = manager_->FindAppliedOffer(kPool);
  return offer == nullptr ? bucket::Offer{} : *offer;
}

void SimulatedAgent::RequestLease(MilliTokens cost, BootTime true_time) {
  UseBucket();
  manager_->RequestLease(kPool, cost, clock_.At(true_time));
}

void SimulatedAgent::Charge(MilliTokens cost, BootTime true_time) {
  clock_.Set(true_time);
  unpaid_ += cost - UseBucket().Charge(cost, clock_).dropped;
}

MilliTokens SimulatedAgent::Debt(BootTime true_time) {
  clock_.Set(true_time);
  const bucket::AnyBucket* bucket = manager_->Find(kPool);
  return bucket == nullptr ? 0 : bucket->Debt(clock_);
}

MilliTokens SimulatedAgent::TakePaidCharges(BootTime true_time) {
  const MilliTokens paid = unpaid_ == 0 ? 0 : unpaid_ - std::min(unpaid_, Debt(true_time));
  unpaid_ -= paid;
  return paid;
}

void SimulatedAgent::SetLoad(MilliTokens per_second, MilliTokens cost) {
  HF_CHECK(cost > 0, "the cost must be positive");
  load_ = per_second;
  cost_ = cost;
}

MilliTokens SimulatedAgent::Serve(BootTime from, BootTime to, std::uint64_t load_percent) {
  const auto passed = static_cast<std::uint64_t>((to - from).count());
  arrived_ += Wide{load_} * passed * load_percent / 100;
  const Wide one = Wide{cost_} * kNanosPerSecond;
  const auto requests = static_cast<std::uint64_t>(arrived_ / one);
  arrived_ -= requests * one;
  if (requests == 0) {
    return RetryPendingRequest(to);
  }
  const QuotaSize size = Size(to);
  const MilliTokens burst = std::max(size.burst, cost_);
  const Wide at_once = Wide{requests} * cost_ * kPartOfBurst / burst;
  // A full bucket loses its refill, so the arrival time of each request matters there.
  const MilliTokens refill = quota::Portion(size.rate, passed, kNanosPerSecond);
  const std::uint64_t apart = Balance(from) + refill >= burst ? passed / kGroupSpacingNanos : 0;
  const std::uint64_t groups = std::min(
      {std::max(static_cast<std::uint64_t>(std::min<Wide>(at_once, kGroupsMax)), apart) + 1,
       requests, kGroupsMax});
  MilliTokens admitted = 0;
  for (std::uint64_t i = 0; i < groups; ++i) {
    const std::uint64_t group = requests / groups + (i < requests % groups ? 1 : 0);
    admitted += ServeAt(
        from + (to - from) * static_cast<std::int64_t>(i + 1) / static_cast<std::int64_t>(groups),
        group);
  }
  return admitted + RetryPendingRequest(to);
}

MilliTokens SimulatedAgent::ServeAt(BootTime true_time, std::uint64_t requests) {
  clock_.Set(true_time);
  counts_.asked += requests * cost_;
  bucket::AnyBucket& bucket = UseBucket();
  const std::uint64_t paid = std::min(requests, bucket.TryTake(0, clock_).left / cost_);
  MilliTokens admitted = 0;
  if (paid > 0) {
    const bucket::Decision decision = bucket.TryTake(paid * cost_, clock_);
    HF_CHECK(decision.admitted, "the bucket refused tokens that it had");
    admitted = paid * cost_;
    counts_.from_reserve += decision.verdict == bucket::Verdict::kPaidByReserve ? admitted : 0;
  }
  const std::uint64_t together = std::max<std::uint64_t>(AppliedOffer().size.burst / cost_, 1);
  std::uint64_t refused = requests - paid;
  for (int i = 0; i < kRefusalsMax && refused > 0; ++i) {
    const std::uint64_t group = std::min(refused, together);
    bucket.TryTake(group * cost_, clock_);
    refused -= group;
  }
  counts_.admitted += admitted;
  return admitted;
}

MilliTokens SimulatedAgent::RetryPendingRequest(BootTime true_time) {
  if (pending_cost_ == 0 || true_time < retry_at_) {
    return 0;
  }
  clock_.Set(true_time);
  const bucket::Decision decision = UseBucket().TryTake(pending_cost_, clock_);
  if (!decision.admitted) {
    retry_at_ = true_time + std::max(decision.retry_after, kMinRetryDelay);
    return 0;
  }
  counts_.asked += pending_cost_;
  counts_.admitted += pending_cost_;
  return std::exchange(pending_cost_, 0);
}

std::optional<bucket::RenewRequest> SimulatedAgent::Poll(BootTime true_time) {
  clock_.Set(true_time);
  if (manager_->expired()) {
    reserve_until_ = manager_->validity().ReservesUntil();
    manager_->BeginIncarnation(++start_, clock_.Now());
  }
  return manager_->Poll(clock_.Now());
}

BootTime SimulatedAgent::NextWake() const {
  return manager_->expired() ? BootTime{} : clock_.TrueTimeOf(manager_->NextWake());
}

// Like client/library/quota_messages.cc, this reports an idle pool too.
std::vector<quota::DemandReport> SimulatedAgent::MakeDemandReport(const bucket::RenewRequest& renew,
                                                                  BootTime true_time) {
  if (!renew.returned.empty()) {
    return {{.pool = kPool, .balance = Balance(true_time), .returned = true}};
  }
  if (renew.idle.empty() && renew.demand.empty()) {
    return {};
  }
  const bucket::Demand demand =
      renew.demand.empty() ? bucket::Demand{.pool = kPool} : renew.demand.front();
  return {ReportOf(demand, Balance(true_time))};
}

void SimulatedAgent::OnResponse(const bucket::RenewResponse& response, BootTime true_time) {
  clock_.Set(true_time);
  const MilliTokens debt = Debt(true_time);
  const std::uint64_t epoch = AppliedOffer().epoch;
  times_forgotten_ += manager_->OnResponse(response, clock_.Now()).size();
  // The part of a debt that exceeds the pool's burst is dropped and not paid.
  if (const bucket::Offer offer = AppliedOffer(); offer.epoch != epoch && debt > offer.pool_burst) {
    unpaid_ -= std::min(unpaid_, debt - offer.pool_burst);
  }
}

QuotaSize SimulatedAgent::Size(BootTime true_time) const {
  return clock_.At(true_time) < manager_->validity().LeasesUntil() ? AppliedOffer().size
                                                                   : QuotaSize{};
}

MilliTokens SimulatedAgent::Reserve(BootTime true_time) const {
  const bucket::Offer offer = AppliedOffer();
  const BootTime until = offer.epoch == 0 ? reserve_until_ : manager_->validity().ReservesUntil();
  return clock_.At(true_time) < until ? offer.reserve : 0;
}

MilliTokens SimulatedAgent::Balance(BootTime true_time) {
  clock_.Set(true_time);
  bucket::AnyBucket* bucket = manager_->Find(kPool);
  return bucket == nullptr ? 0 : bucket->TryTake(0, clock_).left;
}

}  // namespace holdfast::quota_sim
