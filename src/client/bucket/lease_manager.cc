#include "client/bucket/lease_manager.h"

#include <algorithm>
#include <utility>

#include "client/bucket/foreign_bucket_adapter.h"
#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::bucket {
namespace {

// How often demand is measured.
constexpr Duration kLookEach = Millis(500);
constexpr Duration kUrgentEach = Seconds(1);
constexpr Duration kPromptEach = Millis(100);
constexpr Duration kSendEachAtLeast = Millis(10);
// The coordinator sends at most so many offers at once (core::kOffersPerAnswer), so more may
// follow.
constexpr std::size_t kFullResponse = 1000;

}  // namespace

void Keeper::Begin(std::uint64_t start, BootTime now) {
  HF_CHECK(start > start_, "the number of a start rises");
  start_ = start;
  seq_ = 0;
  state_ = State::kServing;
  unanswered_.reset();
  urgent_ = false;
  waited_for_ = false;
  expects_size_ = false;
  looked_ = now;
  validity_.EndLeases();
  for (auto& [pool, lease] : leases_) {
    // The coordinator may have leased to others what is not offered again.
    lease.applied.epoch = 0;
    lease.applied.size = {};
    lease.applied.credit = 0;
    lease.bucket->Resize(lease.applied, now);
    lease.cut = 0;
    lease.owes_receipt = false;
    lease.asked_for = false;
  }
  SendNextAt(now);
}

Keeper::Lease::Lease(const Validity& validity) {
  auto made = std::make_unique<Bucket>(validity);
  own = made.get();
  bucket = std::move(made);
}

Keeper::Lease& Keeper::LeaseOf(const std::string& pool) {
  return leases_.try_emplace(pool, validity_).first->second;
}

Bucket& Keeper::Add(const std::string& pool) {
  Lease& lease = LeaseOf(pool);
  HF_CHECK(lease.own != nullptr, "the pool has a bucket of the program");
  lease.in_use = true;
  return *lease.own;
}

AnyBucket* Keeper::Adopt(const std::string& pool, std::shared_ptr<ForeignBucket> bucket,
                         BootTime now) {
  Lease& lease = LeaseOf(pool);
  if (std::exchange(lease.in_use, true)) {
    return nullptr;
  }
  // It may have been offered something before: the tokens move with it.
  Offer offer = lease.applied;
  offer.credit = now < validity_.LeasesUntil() ? lease.bucket->TakeAll(now) : 0;
  lease.bucket = std::make_unique<AdoptedBucket>(validity_, std::move(bucket));
  lease.own = nullptr;
  lease.bucket->Resize(offer, now);
  return lease.bucket.get();
}

AnyBucket* Keeper::Find(std::string_view pool) {
  const auto found = leases_.find(pool);
  return found == leases_.end() ? nullptr : found->second.bucket.get();
}

const Offer* Keeper::Applied(std::string_view pool) const {
  const auto found = leases_.find(pool);
  return found == leases_.end() ? nullptr : &found->second.applied;
}

std::optional<Renew> Keeper::Poll(BootTime now) {
  if (state_ != State::kServing) {
    return std::nullopt;
  }
  if (now >= looked_ + kLookEach) {
    Look(now);
  }
  if (now < std::min(next_send_, SendEarlyAt())) {
    return std::nullopt;
  }
  if (!unanswered_) {
    unanswered_ = NextRenewal();
    first_sent_ = now;
  }
  SendNextAt(now + Jittered(valid_for_ / 10));
  return unanswered_;
}

BootTime Keeper::NextWake() const {
  if (state_ != State::kServing) {
    return BootTime::max();
  }
  return std::min({next_send_, SendEarlyAt(), looked_ + kLookEach});
}

BootTime Keeper::SendEarlyAt() const {
  if (unanswered_ || !(urgent_ || waited_for_)) {
    return BootTime::max();
  }
  return first_sent_ + (waited_for_ ? kPromptEach : kUrgentEach);
}

void Keeper::Look(BootTime now) {
  for (auto& [pool, lease] : leases_) {
    const Usage usage = lease.bucket->Tend(now);
    urgent_ = lease.demand.Look(usage, lease.applied.size, now - looked_) || urgent_;
  }
  looked_ = now;
}

Renew Keeper::NextRenewal() {
  Renew renew{.start = start_, .seq = ++seq_, .acknowledged = {}, .demand = {}};
  for (auto& [pool, lease] : leases_) {
    if (lease.owes_receipt) {
      renew.acknowledged.push_back({pool, lease.applied.epoch, lease.cut});
    }
    Demand demand = lease.demand.Tell();
    if (demand.asked > 0 || demand.largest > 0) {
      // Once: a pool that does not exist never gets one.
      expects_size_ = expects_size_ || (lease.applied.epoch == 0 && !lease.asked_for);
      lease.asked_for = true;
      demand.pool = pool;
      renew.demand.push_back(std::move(demand));
    } else if (lease.applied.epoch > 0) {
      renew.idle.push_back(pool);
    }
  }
  urgent_ = false;
  waited_for_ = false;
  return renew;
}

void Keeper::Take(const Answer& answer, BootTime now) {
  if (state_ != State::kServing || answer.start != start_) {
    return;
  }
  const bool is_awaited = unanswered_ && answer.seq == unanswered_->seq;
  if (answer.over || (is_awaited && MayBeForgotten(now))) {
    state_ = State::kOver;
    validity_.EndLeases();
    return;
  }
  if (!is_awaited) {
    return;  // Its offers may be from before this agent was forgotten. Open ones come again.
  }
  Renewed(answer.valid_for, now);
  Apply(answer.offers, now);
  if (answer.offers.size() < kFullResponse) {
    DropUnconfirmedReserves(now);
  }
}

// Once the leases have run out, the coordinator may forget this agent and lease its sizes to
// others. A late copy of the first renewal then registers the same start again, without them, so a
// successful renewal no longer proves that they are counted.
bool Keeper::MayBeForgotten(BootTime now) const {
  return now >= validity_.LeasesUntil() &&
         std::ranges::any_of(leases_, [](const auto& any) { return any.second.applied.epoch > 0; });
}

// The first responses of a start offer every reserve that the coordinator counts. After a restore
// it may not know one, and renewals must not keep that one alive.
void Keeper::DropUnconfirmedReserves(BootTime now) {
  for (auto& [pool, lease] : leases_) {
    if (lease.applied.epoch == 0 && lease.applied.reserve > 0) {
      lease.applied.reserve = 0;
      lease.bucket->Resize(lease.applied, now);
    }
  }
}

void Keeper::Take(const Offers& offers, BootTime now) {
  if (state_ == State::kServing && offers.start == start_) {
    Apply(offers.offers, now);
  }
}

void Keeper::Renewed(Duration valid_for, BootTime now) {
  // What is answered is in the log (Q10), so it need not be said again.
  for (const Acknowledged& receipt : unanswered_->acknowledged) {
    Lease& lease = LeaseOf(receipt.pool);
    lease.owes_receipt = lease.owes_receipt && lease.applied.epoch != receipt.epoch;
  }
  unanswered_.reset();
  urgent_ = std::exchange(expects_size_, false) || urgent_;
  valid_for_ = std::max(valid_for, 10 * kSendEachAtLeast);
  if (now >= validity_.LeasesUntil()) {
    // Before the leases count again, so that no thread finds the old balance.
    for (auto& [pool, lease] : leases_) {
      lease.bucket->Void(now);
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

void Keeper::Apply(const std::vector<Offer>& offers, BootTime now) {
  for (const Offer& offer : offers) {
    Lease& lease = LeaseOf(offer.pool);
    if (offer.epoch < lease.applied.epoch) {
      continue;
    }
    lease.owes_receipt = true;  // also if it comes again: then the receipt was not heard
    if (offer.epoch == lease.applied.epoch) {
      continue;
    }
    lease.applied = offer;
    lease.cut = lease.bucket->Resize(offer, now);
    // Until this is acknowledged others do not get what it frees, and this agent gets nothing else.
    waited_for_ = true;
  }
}

void Keeper::SendNextAt(BootTime time) {
  next_send_ = time;
  validity_.ExpectRenewal(time);
}

Farewell Keeper::End(BootTime now) {
  const bool valid = state_ == State::kServing && now < validity_.LeasesUntil();
  state_ = State::kEnded;
  validity_.EndLeases();
  validity_.EndReserves();
  Farewell farewell{.start = start_, .balances = {}};
  for (auto& [pool, lease] : leases_) {
    if (valid && lease.applied.epoch > 0) {
      farewell.balances.push_back({pool, lease.bucket->TakeAll(now)});
    }
  }
  return farewell;
}

Duration Keeper::Jittered(Duration duration) {
  // splitmix64
  std::uint64_t bits = (random_ += 0x9e3779b97f4a7c15U);
  bits = (bits ^ (bits >> 30U)) * 0xbf58476d1ce4e5b9U;
  bits = (bits ^ (bits >> 27U)) * 0x94d049bb133111ebU;
  const Duration most = duration / 10;
  return duration - Duration(static_cast<std::int64_t>(
                        (bits >> 32U) * static_cast<std::uint64_t>(most.count()) >> 32U));
}

}  // namespace holdfast::bucket
