#include "client/library/quota_leases.h"

#include <cstring>
#include <utility>

#include "common/base/id.h"

namespace holdfast::client {
namespace {

// The keeper sends again sooner than that: a lease of 10 s survives an endpoint that is silent.
constexpr Duration kAttemptTimeout = Seconds(2);
constexpr Duration kBeginAgainEach = Seconds(1);

std::uint64_t Seed() {
  const Id128 bits = RandomId();
  std::uint64_t seed = 0;
  std::memcpy(&seed, bits.data(), sizeof seed);
  return seed;
}

Error TooMany() {
  return MakeError(ErrorCode::kOverloaded, "this agent was asked for " +
                                               std::to_string(Leases::kPoolsMax) +
                                               " pools already, and takes no more");
}

}  // namespace

Leases::Leases(client::CallShared& shared, Starts& starts, Speaker speaker, LeaseListener& listener,
               BootTime now)
    : shared_(shared),
      starts_(starts),
      speaker_(std::move(speaker)),
      listener_(listener),
      keeper_({.seed = Seed()}) {
  keeper_.Begin(starts_.start(), now);
  begun_at_ = now;
}

Result<LeasedPool*> Leases::Find(std::string_view name) {
  {
    const std::shared_lock lock(pools_mutex_);
    if (const auto found = pools_.find(name); found != pools_.end()) {
      return &found->second;
    }
  }
  const std::lock_guard keeper_lock(keeper_mutex_);
  const std::unique_lock lock(pools_mutex_);
  if (const auto found = pools_.find(name); found != pools_.end()) {
    return &found->second;
  }
  if (IsFull()) {
    return TooMany();
  }
  const std::string key(name);
  return Keep(key, keeper_.Add(key));
}

Result<LeasedPool*> Leases::Adopt(const std::string& name,
                                  std::shared_ptr<bucket::ForeignBucket> bucket, BootTime now) {
  const std::lock_guard keeper_lock(keeper_mutex_);
  const std::unique_lock lock(pools_mutex_);
  if (IsFull()) {
    return TooMany();
  }
  bucket::AnyBucket* const adopted = keeper_.Adopt(name, std::move(bucket), now);
  if (adopted == nullptr) {
    return MakeError(ErrorCode::kAlreadyExists, "the pool " + name + " has a bucket already");
  }
  return Keep(name, *adopted);
}

std::size_t Leases::pools() const {
  const std::shared_lock lock(pools_mutex_);
  return pools_.size();
}

// With both mutexes.
LeasedPool* Leases::Keep(const std::string& name, bucket::AnyBucket& bucket) {
  LeasedPool& pool = pools_.try_emplace(name, pools_.size(), bucket).first->second;
  ShowSize(name, pool);
  return &pool;
}

void Leases::Nudge() {
  const std::lock_guard lock(keeper_mutex_);
  keeper_.Nudge();
}

client::RawRequest Leases::End(BootTime now) {
  const std::lock_guard lock(keeper_mutex_);
  ended_ = true;
  return Encode(speaker_, keeper_.End(now));
}

void Leases::Advance(BootTime now, std::vector<client::Outgoing>& out) {
  if (ended_) {
    return;
  }
  const std::lock_guard lock(keeper_mutex_);
  if (keeper_.over() && now >= begin_at_) {
    BeginAnew(now);
  }
  const std::optional<bucket::Renew> renew = keeper_.Poll(now);
  if (!renew.has_value()) {
    return;
  }
  SystemClock clock;
  const std::shared_lock pools_lock(pools_mutex_);
  const auto local_of = [&](const std::string& name) {
    const auto pool = pools_.find(name);
    return Local{keeper_.Find(name)->TryTake(0, clock).left,
                 pool == pools_.end() ? std::nullopt : pool->second.tally.last_refusal()};
  };
  const client::AttemptId id{++shared_.attempts_made};
  const std::size_t endpoint = shared_.endpoints.current();
  sent_[id] = {renew->start, renew->seq, endpoint};
  out.push_back({{id, endpoint, now + kAttemptTimeout},
                 Encode(speaker_, *renew, local_of, now, now - begun_at_)});
}

BootTime Leases::NextWake() const {
  const std::lock_guard lock(keeper_mutex_);
  return keeper_.over() ? begin_at_ : keeper_.NextWake();
}

// With keeper_mutex_. The number must be on the disk before the service hears of it.
void Leases::BeginAnew(BootTime now) {
  if (const Status begun = starts_.BeginStart(); !begun.ok()) {
    begin_at_ = now + kBeginAgainEach;
    return Troubled(begun.error());
  }
  listener_.OnBegunAnew(starts_.start());
  keeper_.Begin(starts_.start(), now);
  begun_at_ = now;
}

void Leases::OnReply(client::AttemptId attempt, const client::Reply& reply, BootTime now) {
  const auto found = sent_.find(attempt);
  if (found == sent_.end()) {
    return;
  }
  const Sent sent = found->second;
  sent_.erase(found);
  renewals_answered_.fetch_add(1, std::memory_order_relaxed);
  const Result<bucket::Answer> answer =
      Decode(speaker_, sent.start, sent.seq, std::get<client::RawReply>(reply).body);
  if (!answer.ok()) {
    Troubled(answer.error());
    // One that was late: this process has begun another start since.
    if (answer.error().code == ErrorCode::kBusy && sent.start == starts_.start()) {
      listener_.OnFatal(answer.error());
    }
    return;
  }
  const std::lock_guard lock(keeper_mutex_);
  keeper_.Take(*answer, now);
  const std::shared_lock pools_lock(pools_mutex_);
  if (sent.seq == 1) {  // of a new start: what an older one had is not shown any more
    for (auto& [name, pool] : pools_) {
      ShowSize(name, pool);
    }
  }
  for (const bucket::Offer& offer : answer->offers) {
    if (const auto pool = pools_.find(offer.pool); pool != pools_.end()) {
      ShowSize(pool->first, pool->second);
    }
  }
  ShowVain(std::exchange(in_vain_, answer->unknown), InVain::kNo);
  ShowVain(answer->unknown, InVain::kNoPool);
  ShowVain(answer->elsewhere, InVain::kNoRegion);
  in_vain_.insert(in_vain_.end(), answer->elsewhere.begin(), answer->elsewhere.end());
  if (!answer->over && (!std::exchange(renewed_, true) || !trouble_.empty())) {
    trouble_.clear();
    listener_.OnRenewed();
  }
}

// With pools_mutex_.
void Leases::ShowVain(const std::vector<std::string>& pools, InVain why) {
  for (const std::string& name : pools) {
    if (const auto pool = pools_.find(name); pool != pools_.end()) {
      pool->second.in_vain.store(why, std::memory_order_relaxed);
    }
  }
}

// With keeper_mutex_.
void Leases::ShowSize(const std::string& name, LeasedPool& pool) const {
  const bucket::Offer* offer = keeper_.Applied(name);
  const QuotaSize size = offer == nullptr ? QuotaSize{} : offer->size;
  pool.rate.store(size.rate, std::memory_order_relaxed);
  pool.burst.store(size.burst, std::memory_order_relaxed);
}

void Leases::OnFailure(client::AttemptId attempt, const client::Failure& failure, BootTime now) {
  const auto found = sent_.find(attempt);
  if (found == sent_.end()) {
    return;
  }
  renewals_lost_.fetch_add(1, std::memory_order_relaxed);
  shared_.endpoints.Failed(found->second.endpoint, now);
  sent_.erase(found);
  Troubled(failure.error);
}

// Once for each kind of trouble.
void Leases::Troubled(const Error& error) {
  const std::string kind = ErrorCodeName(error.code);
  if (trouble_ != kind) {
    trouble_ = kind;
    listener_.OnTrouble(error);
  }
}

}  // namespace holdfast::client
