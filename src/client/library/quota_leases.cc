// Connects the LeaseManager to the client's attempts and replies, and publishes each pool's state
// for other threads.
#include "client/library/quota_leases.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "common/base/id.h"

namespace holdfast::client {
namespace {

// The manager retries sooner than this, so a 10 s lease survives an endpoint that does not respond.
constexpr Duration kAttemptTimeout = Seconds(2);
constexpr Duration kIncarnationRetryInterval = Seconds(1);

std::uint64_t Seed() {
  const Id128 bits = RandomId();
  std::uint64_t seed = 0;
  std::memcpy(&seed, bits.data(), sizeof seed);
  return seed;
}

Error TooManyPoolsError() {
  return MakeError(ErrorCode::kOverloaded, "this agent has reached its limit of " +
                                               std::to_string(QuotaLeases::kPoolsMax) + " pools");
}

}  // namespace

QuotaLeases::QuotaLeases(client::CallShared& shared, IncarnationCounter& incarnations,
                         QuotaAgentInfo agent_info, QuotaLeaseListener& listener, BootTime now)
    : shared_(shared),
      incarnations_(incarnations),
      agent_info_(std::move(agent_info)),
      listener_(listener),
      manager_({.seed = Seed()}) {
  manager_.BeginIncarnation(incarnations_.start(), now);
  begun_at_ = now;
}

std::shared_ptr<LeasedPool> QuotaLeases::FindExisting(std::string_view name) const {
  const std::shared_lock lock(pools_mutex_);
  const auto found = pools_.find(name);
  return found == pools_.end() ? nullptr : found->second;
}

Result<std::shared_ptr<LeasedPool>> QuotaLeases::Find(std::string_view name, Pin pin) {
  if (auto pool = FindExisting(name); pool != nullptr && (pin == Pin::kUntilIdle || pool->pinned)) {
    return pool;
  }
  const std::lock_guard manager_lock(manager_mutex_);
  const std::unique_lock lock(pools_mutex_);
  if (IsFull() && !pools_.contains(name)) {
    return TooManyPoolsError();
  }
  return AddPool(std::string(name), pin);
}

Result<std::shared_ptr<LeasedPool>> QuotaLeases::Adopt(
    const std::string& name, std::shared_ptr<bucket::ForeignBucket> bucket, BootTime now) {
  const std::lock_guard manager_lock(manager_mutex_);
  const std::unique_lock lock(pools_mutex_);
  if (IsFull()) {
    return TooManyPoolsError();
  }
  if (manager_.Adopt(name, std::move(bucket), now) == nullptr) {
    return MakeError(ErrorCode::kAlreadyExists, "the pool " + name + " already has a bucket");
  }
  return AddPool(name, Pin::kForever);
}

void QuotaLeases::Forget(std::string_view name) {
  const std::lock_guard manager_lock(manager_mutex_);
  const std::unique_lock lock(pools_mutex_);
  manager_.Abandon(name);
  RemovePool(name);
}

void QuotaLeases::AssumeShadow(std::string_view name, bool shadow, BootTime now) {
  const std::lock_guard lock(manager_mutex_);
  manager_.AssumeShadow(name, shadow, now);
}

std::size_t QuotaLeases::pools() const {
  const std::shared_lock lock(pools_mutex_);
  return pools_.size();
}

// Requires both mutexes. If the pool exists, only its pin can change.
std::shared_ptr<LeasedPool> QuotaLeases::AddPool(const std::string& name, Pin pin) {
  std::shared_ptr<bucket::AnyBucket> bucket = manager_.Share(name, pin);
  std::shared_ptr<LeasedPool>& pool = pools_[name];
  if (pool == nullptr) {
    const std::size_t number = free_numbers_.empty()
                                   ? pools_.size() - 1
                                   : free_numbers_.extract(free_numbers_.begin()).value();
    pool = std::make_shared<LeasedPool>(number, std::move(bucket));
    PublishSize(name, *pool);
  }
  pool->pinned = pool->pinned || pin == Pin::kForever;
  return pool;
}

// Requires an exclusive lock on pools_mutex_.
void QuotaLeases::RemovePool(std::string_view name) {
  if (const auto found = pools_.find(name); found != pools_.end()) {
    found->second->forgotten = true;
    free_numbers_.insert(found->second->number);
    pools_.erase(found);
  }
}

void QuotaLeases::RequestFirstLease(const std::string& name, MilliTokens cost,
                                    std::function<void()> settled) {
  bool awaited = false;
  {
    const std::lock_guard lock(manager_mutex_);
    const BootTime now = SystemClock().Now();
    manager_.RequestLease(name, cost, now);
    awaited = manager_.IsUrgent(name);
    if (awaited && sent_.empty()) {
      // The last renewal may have failed, and its retry would come too late for this request.
      manager_.RepeatRenewalNow(now);
    }
  }
  if (awaited) {
    awaited_[name].push_back(std::move(settled));
  } else {
    settled();
  }
}

void QuotaLeases::NotifySettled() {
  std::vector<std::function<void()>> callbacks;
  {
    const std::lock_guard lock(manager_mutex_);
    for (auto pool = awaited_.begin(); pool != awaited_.end();) {
      if (manager_.IsUrgent(pool->first)) {
        ++pool;
        continue;
      }
      std::ranges::move(pool->second, std::back_inserter(callbacks));
      pool = awaited_.erase(pool);
    }
  }
  for (const std::function<void()>& settled : callbacks) {
    settled();
  }
}

void QuotaLeases::RenewSoon() {
  const std::lock_guard lock(manager_mutex_);
  manager_.RenewSoon();
}

client::RawRequest QuotaLeases::Leave(BootTime now) {
  std::unique_lock lock(manager_mutex_);
  ended_ = true;
  client::RawRequest request = Encode(agent_info_, manager_.Leave(now));
  lock.unlock();
  NotifySettled();
  return request;
}

void QuotaLeases::Advance(BootTime now, std::vector<client::Outgoing>& out) {
  if (!ended_) {
    SendRenewal(now, out);
    NotifySettled();
  }
}

void QuotaLeases::SendRenewal(BootTime now, std::vector<client::Outgoing>& out) {
  const std::lock_guard lock(manager_mutex_);
  if (manager_.expired() && now >= begin_at_) {
    BeginNextIncarnation(now);
  }
  const std::optional<bucket::RenewRequest> renew = manager_.Poll(now);
  if (!renew.has_value()) {
    return;
  }
  SystemClock clock;
  const std::shared_lock pools_lock(pools_mutex_);
  const auto get_local_state = [&](const std::string& name) {
    const auto pool = pools_.find(name);
    return LocalPoolState{
        manager_.Find(name)->TryTake(0, clock).left,
        pool == pools_.end() ? std::nullopt : pool->second->decisions.last_refusal()};
  };
  const client::AttemptId id{++shared_.attempts_made};
  const std::size_t endpoint = shared_.endpoints.current();
  sent_[id] = {renew->start, renew->seq, endpoint};
  out.push_back({{id, endpoint, now + kAttemptTimeout},
                 Encode(agent_info_, *renew, get_local_state, now, now - begun_at_)});
}

BootTime QuotaLeases::NextWake() const {
  const std::lock_guard lock(manager_mutex_);
  return manager_.expired() ? begin_at_ : manager_.NextWake();
}

// Requires manager_mutex_. The new number must be durable before the service sees it.
void QuotaLeases::BeginNextIncarnation(BootTime now) {
  if (const Status begun = incarnations_.BeginIncarnation(); !begun.ok()) {
    begin_at_ = now + kIncarnationRetryInterval;
    return ReportFailure(begun.error());
  }
  listener_.OnNewIncarnation(incarnations_.start());
  manager_.BeginIncarnation(incarnations_.start(), now);
  begun_at_ = now;
}

void QuotaLeases::OnReply(client::AttemptId attempt, const client::Reply& reply, BootTime now) {
  const auto found = sent_.find(attempt);
  if (found == sent_.end()) {
    return;
  }
  const Sent sent = found->second;
  sent_.erase(found);
  advice_ = {};
  renewals_answered_.fetch_add(1, std::memory_order_relaxed);
  const Result<bucket::RenewResponse> response =
      Decode(agent_info_, sent.start, sent.seq, std::get<client::RawReply>(reply).body);
  if (!response.ok()) {
    ReportFailure(response.error());
    // Ignore a late refusal of an older incarnation of this process.
    if (response.error().code == ErrorCode::kBusy && sent.start == incarnations_.start()) {
      listener_.OnFatal(response.error());
    }
    return;
  }
  ApplyResponse(*response, now);
  if (!response->expired && (!std::exchange(renewed_, true) || !last_error_code_.empty())) {
    last_error_code_.clear();
    listener_.OnRenewed();
  }
  NotifySettled();
}

void QuotaLeases::ApplyResponse(const bucket::RenewResponse& response, BootTime now) {
  const std::lock_guard lock(manager_mutex_);
  if (const auto forgotten = manager_.OnResponse(response, now); !forgotten.empty()) {
    const std::unique_lock pools_lock(pools_mutex_);
    for (const std::string& name : forgotten) {
      RemovePool(name);
    }
  }
  const std::shared_lock pools_lock(pools_mutex_);
  if (response.seq == 1) {  // A new incarnation no longer has the sizes of the old one.
    for (const auto& [name, pool] : pools_) {
      PublishSize(name, *pool);
    }
  }
  for (const bucket::Offer& offer : response.offers) {
    if (const auto pool = pools_.find(offer.pool); pool != pools_.end()) {
      PublishSize(pool->first, *pool->second);
    }
  }
  SetAvailability(std::exchange(unavailable_pools_, response.unknown_pools),
                  PoolAvailability::kAvailable);
  SetAvailability(response.unknown_pools, PoolAvailability::kUnknownPool);
  SetAvailability(response.pools_without_region, PoolAvailability::kUnknownRegion);
  unavailable_pools_.insert(unavailable_pools_.end(), response.pools_without_region.begin(),
                            response.pools_without_region.end());
}

// Requires pools_mutex_.
void QuotaLeases::SetAvailability(const std::vector<std::string>& pools,
                                  PoolAvailability availability) {
  for (const std::string& name : pools) {
    if (const auto pool = pools_.find(name); pool != pools_.end()) {
      pool->second->availability.store(availability, std::memory_order_relaxed);
    }
  }
}

// Requires manager_mutex_.
void QuotaLeases::PublishSize(const std::string& name, LeasedPool& pool) const {
  const bucket::Offer* offer = manager_.FindAppliedOffer(name);
  const QuotaSize size = offer == nullptr ? QuotaSize{} : offer->size;
  pool.rate.store(size.rate, std::memory_order_relaxed);
  // A thread that sees a burst stops waiting for the lease, so it must see the resized bucket too.
  pool.burst.store(size.burst, std::memory_order_release);
}

void QuotaLeases::OnFailure(client::AttemptId attempt, const client::Failure& failure,
                            BootTime now) {
  const auto found = sent_.find(attempt);
  if (found == sent_.end()) {
    return;
  }
  renewals_failed_.fetch_add(1, std::memory_order_relaxed);
  if (!failure.retry_here.has_value() || !advice_.Accepts(now, client::kNever)) {
    shared_.advice_declined = attempt;
    shared_.endpoints.Failed(found->second.endpoint, now);
  }
  sent_.erase(found);
  ReportFailure(failure.error);
}

// Notifies the listener, unless the error code is the same as last time.
void QuotaLeases::ReportFailure(const Error& error) {
  const std::string kind = ErrorCodeName(error.code);
  if (last_error_code_ != kind) {
    last_error_code_ = kind;
    listener_.OnRenewalFailed(error);
  }
}

}  // namespace holdfast::client
