// Renews an agent's quota leases, and applies and acknowledges the service's offers.
//
// An offer is a new size for one lease. ApplyOffers() resizes the bucket once per offer epoch and
// notes that an acknowledgement is due. MakeRenewal() puts it into each renewal until OnRenewed()
// sees that the service has committed it. The service handles it in
// service/core/quota/acknowledge_offer.cc.
#include "client/bucket/lease_manager.h"

#include <algorithm>
#include <utility>

#include "client/bucket/foreign_bucket_adapter.h"
#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::bucket {
namespace {

// How often demand is sampled, unless SampleInterval() is shorter.
constexpr Duration kSampleInterval = Millis(500);
// The shortest interval between renewals for a surge, and before one for other changes of demand.
constexpr Duration kDemandRenewalInterval = Seconds(1);
// Renewals for offers are sent at once, up to this burst, and then at OfferRenewalInterval().
constexpr int kOfferRenewalBurst = 20;
// The first interval at which an urgent request polls, in case no notification arrives. It doubles
// each time.
constexpr Duration kUrgentInterval = Millis(10);
// The same for the first seconds of an incarnation that replaces an expired one.
constexpr Duration kOutagePollInterval = Millis(25);
constexpr Duration kMinSendInterval = Millis(10);
// A response holds at most this many offers (core::kOffersPerResponse), so a full one may be
// followed by more.
constexpr std::size_t kFullResponse = 1000;

// Each renewal reports new demand for every pool, which can cause further offers. This interval
// bounds that loop, and is longer for an agent with many pools.
Duration OfferRenewalInterval(std::size_t pools) {
  constexpr Duration kPerPool = std::chrono::microseconds(20);
  return std::clamp<Duration>(static_cast<std::int64_t>(pools) * kPerPool, Millis(50), Millis(100));
}

// An agent that has only a part of a pool's burst must notice a surge before that part is spent.
// Each sample visits all pools, so the interval is longer for an agent with many.
Duration SampleInterval(std::size_t pools, bool has_partial_burst) {
  constexpr Duration kPerPool = std::chrono::microseconds(100);
  const Duration shortest = has_partial_burst ? Millis(50) : kSampleInterval;
  return std::clamp(static_cast<std::int64_t>(pools) * kPerPool, shortest, kSampleInterval);
}

}  // namespace

void LeaseManager::BeginIncarnation(std::uint64_t start, BootTime now) {
  HF_CHECK(start > start_, "incarnation numbers must rise");
  if (state_ == State::kNotStarted) {
    validity_.Start(now);
  } else {
    // After an outage, the stream of notifications may take seconds to come back.
    poll_until_ = now + kUrgentFor;
    urgent_interval_ = kOutagePollInterval;
  }
  start_ = start;
  forgotten_epoch_ = 0;
  seq_ = 0;
  state_ = State::kServing;
  pending_renewal_.reset();
  urgency_ = Urgency::kNone;
  offer_in_flight_ = false;
  expects_first_offer_ = false;
  sampled_at_ = now;
  next_sample_ = now + kSampleInterval;
  validity_.EndLeases();
  for (auto& [pool, lease] : leases_) {
    // The service may have given the old size to other agents, so wait for a new offer.
    lease.applied.epoch = 0;
    lease.applied.size = {};
    lease.applied.credit = 0;
    lease.bucket->Resize(lease.applied, now);
    lease.cut = 0;
    lease.acknowledgement_due = false;
    lease.demand_reported = false;
  }
  SendNextAt(now);
}

LeaseManager::Lease::Lease(const LeaseValidity& validity) {
  auto created = std::make_shared<Bucket>(validity);
  built_in = created.get();
  bucket = std::move(created);
}

LeaseManager::Lease& LeaseManager::FindOrCreateLease(const std::string& pool) {
  return leases_.try_emplace(pool, validity_).first->second;
}

Bucket& LeaseManager::Add(const std::string& pool) {
  Lease& lease = FindOrCreateLease(pool);
  HF_CHECK(lease.built_in != nullptr, "the pool uses a bucket of the application");
  Share(pool, Pin::kForever);
  return *lease.built_in;
}

std::shared_ptr<AnyBucket> LeaseManager::Share(const std::string& pool, Pin pin) {
  Lease& lease = FindOrCreateLease(pool);
  lease.in_use = true;
  lease.pinned = lease.pinned || pin == Pin::kForever;
  lease.abandoned = false;
  lease.demand.MarkActive();
  return lease.bucket;
}

AnyBucket* LeaseManager::Adopt(const std::string& pool, std::shared_ptr<ForeignBucket> bucket,
                               BootTime now) {
  Lease& lease = FindOrCreateLease(pool);
  if (std::exchange(lease.in_use, true)) {
    return nullptr;
  }
  // The pool may already have a lease. Its tokens move to the new bucket.
  Offer offer = lease.applied;
  offer.credit = now < validity_.LeasesUntil() ? lease.bucket->TakeAll(now) : 0;
  lease.bucket = std::make_shared<ForeignBucketAdapter>(validity_, std::move(bucket));
  lease.built_in = nullptr;
  lease.pinned = true;
  lease.bucket->Resize(offer, now);
  return lease.bucket.get();
}

AnyBucket* LeaseManager::Find(std::string_view pool) {
  const auto found = leases_.find(pool);
  return found == leases_.end() ? nullptr : found->second.bucket.get();
}

const Offer* LeaseManager::FindAppliedOffer(std::string_view pool) const {
  const auto found = leases_.find(pool);
  return found == leases_.end() ? nullptr : &found->second.applied;
}

void LeaseManager::Abandon(std::string_view pool) {
  if (const auto found = leases_.find(pool); found != leases_.end()) {
    found->second.pinned = false;
    found->second.requested = false;
    found->second.abandoned = true;
    urgent_.erase(found->first);
  }
}

void LeaseManager::AssumeShadow(std::string_view pool, bool shadow, BootTime now) {
  const auto found = leases_.find(pool);
  if (found == leases_.end() || found->second.applied.size != QuotaSize{}) {
    return;
  }
  Lease& lease = found->second;
  if (std::exchange(lease.applied.shadow, shadow) != shadow) {
    lease.bucket->Resize(lease.applied, now);
  }
}

bool LeaseManager::Covers(const Lease& lease, MilliTokens cost) {
  const Offer& offer = lease.applied;
  return offer.size.burst > 0 && (cost <= offer.size.burst || cost > offer.pool_burst);
}

void LeaseManager::RequestLease(std::string_view pool, MilliTokens cost, BootTime now) {
  const auto found = leases_.find(pool);
  if (found == leases_.end() || state_ == State::kLeft) {
    return;
  }
  Lease& lease = found->second;
  const bool first = !std::exchange(lease.requested, true);
  if (Covers(lease, cost) && now < validity_.LeasesUntil()) {
    return;
  }
  lease.demand.AwaitCost(std::min(cost, kMilliTokensMax));
  const auto [request, is_new] =
      urgent_.try_emplace(found->first, UrgentRequest{cost, now + kUrgentFor, first});
  if (!is_new && cost <= request->second.cost) {
    return;
  }
  request->second.cost = cost;
  if (request->second.first) {
    urgent_at_ = now;
    urgent_interval_ = kUrgentInterval;
  } else {
    // Agents that take turns at a small pool (Q14) lose and request its lease all the time.
    RenewSoon();
  }
}

void LeaseManager::RepeatRenewalNow(BootTime now) {
  if (pending_renewal_ && now < next_send_) {
    SendNextAt(now);
  }
}

bool LeaseManager::HasFirstRequest() const {
  return std::ranges::any_of(urgent_, [](const auto& request) { return request.second.first; });
}

std::optional<RenewRequest> LeaseManager::Poll(BootTime now) {
  std::erase_if(urgent_, [now](const auto& request) { return now >= request.second.until; });
  if (state_ != State::kServing) {
    return std::nullopt;
  }
  if (now >= next_sample_) {
    SampleDemand(now);
  }
  if (now < std::min(next_send_, SendEarlyAt())) {
    return std::nullopt;
  }
  if (!pending_renewal_) {
    if (offer_in_flight_ && !HasFirstRequest() && now < urgent_at_) {
      offer_limit_until_ = std::max(offer_limit_until_, now) + OfferRenewalInterval(leases_.size());
    }
    if (urgency_ == Urgency::kNow && now >= surge_limit_until_) {
      surge_limit_until_ = now + kDemandRenewalInterval;
    }
    pending_renewal_ = MakeRenewal();
    first_sent_ = now;
  }
  SendNextAt(now + Jittered(valid_for_ / 10));
  return pending_renewal_;
}

BootTime LeaseManager::NextWake() const {
  if (state_ != State::kServing) {
    return BootTime::max();
  }
  return std::min({next_send_, SendEarlyAt(), next_sample_});
}

BootTime LeaseManager::SendEarlyAt() const {
  if (pending_renewal_) {
    return BootTime::max();
  }
  BootTime at = urgency_ == Urgency::kNone ? BootTime::max() : first_sent_ + kDemandRenewalInterval;
  if (urgency_ == Urgency::kNow) {
    at = std::max(sampled_at_, surge_limit_until_);
  }
  if (offer_in_flight_) {
    const BootTime allowed =
        offer_limit_until_ - (kOfferRenewalBurst - 1) * OfferRenewalInterval(leases_.size());
    at = std::min(at, HasFirstRequest() ? first_sent_ : std::max(first_sent_, allowed));
  }
  return std::min(at, urgent_at_);
}

// A bucket that is still filling is kept, since at a server of 0.4.0 the pot may not go on
// filling in its place.
bool LeaseManager::IsIdle(const Lease& lease) const {
  return lease.abandoned || (!lease.pinned && lease.applied.reserve == 0 && !lease.refilling &&
                             lease.demand.idle_for() >= options_.idle_after);
}

void LeaseManager::SampleDemand(BootTime now) {
  bool has_partial_burst = false;
  for (auto& [pool, lease] : leases_) {
    const Usage usage = lease.bucket->Refresh(now);
    lease.refilling = lease.applied.size.rate > 0 && usage.balance < lease.applied.size.burst;
    urgency_ =
        std::max(urgency_, lease.demand.Sample(usage, lease.applied.size, now - sampled_at_));
    const Offer& offer = lease.applied;
    has_partial_burst =
        has_partial_burst || (offer.epoch > 0 && offer.size.burst < offer.pool_burst);
  }
  sampled_at_ = now;
  next_sample_ = now + SampleInterval(leases_.size(), has_partial_burst);
}

RenewRequest LeaseManager::MakeRenewal() {
  RenewRequest renew{.start = start_, .seq = ++seq_, .acknowledged = {}, .demand = {}};
  for (auto& [pool, lease] : leases_) {
    if (lease.acknowledgement_due) {
      renew.acknowledged.push_back({pool, lease.applied.epoch, lease.cut});
    }
    Demand demand = lease.demand.TakeReport();
    if (IsIdle(lease)) {
      renew.returned.push_back(pool);
    } else if (demand.requested > 0 || demand.largest > 0) {
      // Renew early only once, since an unknown pool never gets an offer.
      expects_first_offer_ =
          expects_first_offer_ || (lease.applied.epoch == 0 && !lease.demand_reported);
      lease.demand_reported = true;
      demand.pool = pool;
      renew.demand.push_back(std::move(demand));
    } else if (lease.applied.epoch > 0 || (lease.requested && lease.pinned) || IsUrgent(pool)) {
      renew.idle.push_back(pool);
    }
  }
  urgency_ = Urgency::kNone;
  offer_in_flight_ = false;
  urgent_at_ = BootTime::max();
  return renew;
}

std::vector<std::string> LeaseManager::OnResponse(const RenewResponse& response, BootTime now) {
  if (state_ != State::kServing || response.start != start_) {
    return {};
  }
  const bool is_awaited = pending_renewal_ && response.seq == pending_renewal_->seq;
  if (response.expired || (is_awaited && MayBeForgotten(now))) {
    state_ = State::kExpired;
    validity_.EndLeases();
    return {};
  }
  if (!is_awaited) {
    // Its offers may be stale, and a forgotten pool has no epoch to tell (Q15). The service repeats
    // those that are still pending.
    if (Planted(Bug::kLateOfferRevivesPool)) {
      ApplyOffersOfForgottenPools(response.offers, now);
    }
    return {};
  }
  std::vector<std::string> returned = std::move(pending_renewal_->returned);
  OnRenewed(response.valid_for, now);
  ApplyOffers(response.offers, now);
  if (response.offers.size() < kFullResponse) {
    DropUnconfirmedReserves(now);
  }
  SettleUrgentRequests(response, now);
  return ForgetReturnedPools(std::move(returned), now);
}

void LeaseManager::SettleUrgentRequests(const RenewResponse& response, BootTime now) {
  for (const auto* pools : {&response.unknown_pools, &response.pools_without_region}) {
    for (const std::string& pool : *pools) {
      urgent_.erase(pool);
    }
  }
  std::erase_if(urgent_, [this](const auto& request) {
    return Covers(leases_.at(request.first), request.second.cost);
  });
  if (HasFirstRequest() || (now < poll_until_ && !leases_.empty())) {
    urgent_at_ = std::min(urgent_at_, now + urgent_interval_);
    urgent_interval_ = std::min(2 * urgent_interval_, kUrgentFor);
  }
}

// The service has committed the receipt for a pool's last offer by now, so no response to a later
// renewal can contain that offer or an older one.
std::vector<std::string> LeaseManager::ForgetReturnedPools(std::vector<std::string> returned,
                                                           BootTime now) {
  std::erase_if(returned, [&](const std::string& pool) {
    Lease& lease = leases_.at(pool);
    return !IsIdle(lease) || lease.acknowledgement_due || lease.applied.size != QuotaSize{} ||
           lease.applied.reserve > 0 ||
           (!lease.abandoned && lease.demand.HasChanged(lease.bucket->Refresh(now)));
  });
  for (const std::string& pool : returned) {
    forgotten_epoch_ = std::max(forgotten_epoch_, leases_.at(pool).applied.epoch);
    leases_.erase(pool);
    urgent_.erase(pool);
  }
  return returned;
}

// Only the planted bug calls this.
void LeaseManager::ApplyOffersOfForgottenPools(const std::vector<Offer>& offers, BootTime now) {
  for (const Offer& offer : offers) {
    if (offer.epoch <= forgotten_epoch_) {
      ApplyOffers({offer}, now);
    }
  }
}

// Once the leases have expired, the service may forget this agent and lease its sizes to others. A
// late copy of the first renewal then registers the same incarnation again without them. So a
// successful renewal no longer proves that the service counts them.
bool LeaseManager::MayBeForgotten(BootTime now) const {
  return now >= validity_.LeasesUntil() &&
         std::ranges::any_of(leases_, [](const auto& any) { return any.second.applied.epoch > 0; });
}

// The first responses of an incarnation offer every reserve that the service counts. After a
// restore the service may not know a reserve, and renewals must not keep that one alive.
void LeaseManager::DropUnconfirmedReserves(BootTime now) {
  for (auto& [pool, lease] : leases_) {
    if (lease.applied.epoch == 0 && lease.applied.reserve > 0) {
      lease.applied.reserve = 0;
      lease.bucket->Resize(lease.applied, now);
    }
  }
}

void LeaseManager::OnOffers(const Offers& offers, BootTime now) {
  if (state_ == State::kServing && offers.start == start_) {
    std::vector<Offer> recent = offers.offers;
    // An older offer may be for a forgotten pool. If it is pending, the next response repeats it.
    std::erase_if(recent, [this](const Offer& offer) { return offer.epoch <= forgotten_epoch_; });
    ApplyOffers(recent, now);
  }
}

void LeaseManager::OnRenewed(Duration valid_for, BootTime now) {
  HF_CHECK(pending_renewal_.has_value(), "no renewal is pending");
  // The service responds only after committing (Q10), so these acknowledgements need no retry.
  for (const Acknowledgement& receipt : pending_renewal_->acknowledged) {
    Lease& lease = FindOrCreateLease(receipt.pool);
    lease.acknowledgement_due = lease.acknowledgement_due && lease.applied.epoch != receipt.epoch;
  }
  pending_renewal_.reset();
  if (std::exchange(expects_first_offer_, false)) {
    urgency_ = std::max(urgency_, Urgency::kSoon);
  }
  valid_for_ = std::max(valid_for, 10 * kMinSendInterval);
  if (now >= validity_.LeasesUntil()) {
    // Discard the old balance before the leases become valid again, so that no thread spends it.
    for (auto& [pool, lease] : leases_) {
      lease.bucket->DiscardBalance(now);
    }
  }
  const BootTime from = Planted(Bug::kLeasesFromReceipt) ? now : first_sent_;
  validity_.Extend(from + valid_for, options_.reserve_longer);
  if (Planted(Bug::kRenewalRefills)) {
    for (auto& [pool, lease] : leases_) {
      Offer full = lease.applied;
      full.credit = full.size.burst;
      lease.bucket->Resize(full, now);
    }
  }
  SendNextAt(first_sent_ + Jittered(valid_for_ / 3));
}

void LeaseManager::ApplyOffers(const std::vector<Offer>& offers, BootTime now) {
  for (const Offer& offer : offers) {
    Lease& lease = FindOrCreateLease(offer.pool);
    if (offer.epoch < lease.applied.epoch) {
      continue;
    }
    // A repeated offer means that the service has not received the acknowledgement, so send it
    // again.
    lease.acknowledgement_due = true;
    if (offer.epoch == lease.applied.epoch) {
      continue;
    }
    lease.applied = offer;
    lease.cut = lease.bucket->Resize(offer, now);
    // Acknowledge soon. Until then, other agents cannot get what this offer frees, and this lease
    // cannot get another offer.
    offer_in_flight_ = true;
  }
}

void LeaseManager::SendNextAt(BootTime time) {
  next_send_ = time;
  validity_.ExpectRenewal(time);
}

LeaveRequest LeaseManager::Leave(BootTime now) {
  const bool valid = state_ == State::kServing && now < validity_.LeasesUntil();
  state_ = State::kLeft;
  urgent_.clear();
  validity_.EndLeases();
  validity_.EndReserves();
  LeaveRequest request{.start = start_, .balances = {}};
  for (auto& [pool, lease] : leases_) {
    if (valid && lease.applied.epoch > 0) {
      request.balances.push_back({pool, lease.bucket->TakeAll(now)});
    }
  }
  return request;
}

Duration LeaseManager::Jittered(Duration duration) {
  // This is the splitmix64 generator.
  std::uint64_t bits = (random_ += 0x9e3779b97f4a7c15U);
  bits = (bits ^ (bits >> 30U)) * 0xbf58476d1ce4e5b9U;
  bits = (bits ^ (bits >> 27U)) * 0x94d049bb133111ebU;
  const Duration most = duration / 10;
  return duration - Duration(static_cast<std::int64_t>(
                        (bits >> 32U) * static_cast<std::uint64_t>(most.count()) >> 32U));
}

}  // namespace holdfast::bucket
