// The per-pool state machine of ThrottlePools: describe the pool, then set it if it is missing or
// differs.
#include "agent/resp/throttle_pools.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/errors.h"

namespace holdfast::agent {
namespace {

// This is short, so that a user who follows the hint in an error sees the effect at once.
constexpr Duration kRetryDelay = Millis(250);

// Eviction scans all entries, so it runs at most this often.
constexpr Duration kEvictionInterval = Seconds(1);

bool IsUnreachable(const Error& error) {
  return error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kDeadlineExceeded ||
         error.code == ErrorCode::kUnknownOutcome;
}

// Formats tokens the way `holdfast quota create` reads them.
std::string Decimal(MilliTokens tokens) {
  std::string text = fmt::format("{}.{:03}", tokens / kOneToken, tokens % kOneToken);
  text.erase(text.find_last_not_of('0') + 1);
  if (text.back() == '.') {
    text.pop_back();
  }
  return text;
}

}  // namespace

Result<ThrottlePools::PoolState> ThrottlePools::EnsurePool(const std::string& pool,
                                                           const QuotaSize& limit, BootTime now) {
  auto found = entries_.find(pool);
  if (found == entries_.end()) {
    if (entries_.size() >= kPoolsMax && !EvictUnused(now)) {
      return OverloadedError(
          fmt::format("this agent has reached its limit of {} keys in use at once: start it with "
                      "`--throttle central` for more",
                      kPoolsMax));
    }
    found = entries_.try_emplace(pool).first;
  }
  Entry& entry = found->second;
  entry.wanted = limit;
  entry.used_at = now;
  if (entry.exists && (limit == entry.limit || options_.regions.empty())) {
    entry.limit_wanted_at = now;
  }
  const bool changes = entry.exists && now >= entry.limit_wanted_at + kResizeAfter;
  if ((!entry.exists || changes) && !entry.call_pending && now >= entry.next_call_at) {
    StartDescribe(pool, entry);
  }
  return StateOf(entry);
}

Result<ThrottlePools::PoolState> ThrottlePools::StateOf(const Entry& entry) {
  if (!entry.exists && entry.error.has_value()) {
    return *entry.error;
  }
  return PoolState{.exists = entry.exists,
                   .should_wait = !entry.exists && entry.call_pending && !entry.was_unreachable};
}

Result<ThrottlePools::PoolState> ThrottlePools::StateOf(const std::string& pool) const {
  const auto found = entries_.find(pool);
  return found == entries_.end() ? PoolState{} : StateOf(found->second);
}

bool ThrottlePools::HasPendingCall(const std::string& pool) const {
  const auto found = entries_.find(pool);
  return found != entries_.end() && found->second.call_pending;
}

void ThrottlePools::OnLeaseMissing(const std::string& pool, BootTime now) {
  const auto found = entries_.find(pool);
  if (found != entries_.end() && !found->second.call_pending && now >= found->second.next_call_at) {
    StartDescribe(pool, found->second);
  }
}

void ThrottlePools::StartDescribe(const std::string& pool, Entry& entry) {
  entry.call_pending = true;
  entry.error.reset();
  calls_.push_back({pool, std::nullopt});
}

void ThrottlePools::OnDescribed(const std::string& pool, const Result<client::Pool>& response,
                                BootTime now) {
  const auto found = entries_.find(pool);
  if (found == entries_.end()) {
    return;
  }
  Entry& entry = found->second;
  if (!response.ok()) {
    return OnCallFailed(entry, response.error(), now);
  }
  // A deleted pool remains, with a rate of 0, until its last lease has ended.
  const bool exists = response->exists && response->spec.limit.rate > 0;
  if (!exists && options_.regions.empty()) {
    entry.exists = false;
    return OnCallFailed(entry, MissingPoolError(pool, entry.wanted), now);
  }
  // Keep whatever else an administrator has configured.
  client::PoolSpec spec = exists ? response->spec : client::PoolSpec{};
  spec.lease = exists ? spec.lease : options_.lease;
  const client::PoolSize wanted{.rate = entry.wanted.rate, .burst = entry.wanted.burst};
  const bool has_regions = !AddRegions(spec);
  if (exists && (options_.regions.empty() || (has_regions && spec.limit == wanted))) {
    return OnPoolFound(entry, {spec.limit.rate, spec.limit.burst}, now);
  }
  spec.limit = wanted;
  entry.setting = entry.wanted;
  calls_.push_back({pool, std::move(spec)});
}

bool ThrottlePools::AddRegions(client::PoolSpec& spec) const {
  const std::size_t before = spec.regions.size();
  for (const std::string& name : options_.regions) {
    if (std::none_of(spec.regions.begin(), spec.regions.end(),
                     [&](const client::PoolRegion& region) { return region.name == name; })) {
      spec.regions.push_back({.name = name, .weight = 1, .floor = {}});
    }
  }
  return spec.regions.size() > before;
}

void ThrottlePools::OnSet(const std::string& pool, const Result<client::SetPoolResult>& response,
                          BootTime now) {
  const auto found = entries_.find(pool);
  if (found == entries_.end()) {
    return;
  }
  if (!response.ok()) {
    return OnCallFailed(found->second, response.error(), now);
  }
  if (!response->accepted) {
    return OnCallFailed(found->second,
                        {ErrorCode::kOverloaded, "the service has reached its limit of pools",
                         "pool", response->limit},
                        now);
  }
  OnPoolFound(found->second, found->second.setting, now);
}

void ThrottlePools::OnPoolFound(Entry& entry, const QuotaSize& limit, BootTime now) {
  entry.call_pending = false;
  entry.next_call_at = now + kResizeAfter;
  entry.limit = limit;
  entry.exists = true;
  entry.was_unreachable = false;
  entry.limit_wanted_at = now;
}

// A pool that existed is assumed to exist still, since its leases work without the service.
void ThrottlePools::OnCallFailed(Entry& entry, const Error& error, BootTime now) {
  entry.call_pending = false;
  entry.next_call_at = now + (entry.exists ? kResizeAfter : kRetryDelay);
  entry.was_unreachable = IsUnreachable(error);
  if (!entry.was_unreachable) {
    entry.error = error;
  }
}

Error ThrottlePools::MissingPoolError(const std::string& pool, const QuotaSize& limit) const {
  return NotFoundError(
      fmt::format("there is no pool {0}: run `holdfast quota create {0} --rate {1}/s --burst {2} "
                  "--regions {3}`, or start the agent with `--throttle central` or with "
                  "`--create-pools {3}`",
                  pool, Decimal(limit.rate), Decimal(limit.burst), options_.region));
}

bool ThrottlePools::EvictUnused(BootTime now) {
  if (now < next_eviction_at_) {
    return false;
  }
  next_eviction_at_ = now + kEvictionInterval;
  return std::erase_if(entries_, [&](const auto& item) {
           const Entry& entry = item.second;
           // An idle key could be resized at once, so forgetting it changes no decision.
           return !entry.call_pending &&
                  now >= (entry.exists ? entry.used_at + kResizeAfter : entry.next_call_at);
         }) > 0;
}

}  // namespace holdfast::agent
