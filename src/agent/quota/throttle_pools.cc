#include "agent/quota/throttle_pools.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/errors.h"
#include "service/core/quota/messages.h"

namespace holdfast::agent {
namespace {

// Soon enough for whoever has typed what an error told him.
constexpr Duration kAskAgainAfter = Millis(250);

// It looks at all of them.
constexpr Duration kMakeRoomEach = Seconds(1);

bool IsOutOfReach(const Error& error) {
  return error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kDeadlineExceeded ||
         error.code == ErrorCode::kUnknownOutcome;
}

// As the options of `holdfast quota create` read it.
std::string Decimal(MilliTokens tokens) {
  std::string text = fmt::format("{}.{:03}", tokens / kOneToken, tokens % kOneToken);
  text.erase(text.find_last_not_of('0') + 1);
  if (text.back() == '.') {
    text.pop_back();
  }
  return text;
}

}  // namespace

Result<ThrottlePools::Standing> ThrottlePools::Look(const std::string& pool, const QuotaSize& limit,
                                                    BootTime now) {
  auto found = entries_.find(pool);
  if (found == entries_.end()) {
    if (entries_.size() >= kPoolsMax && !MakeRoom(now)) {
      return OverloadedError(
          fmt::format("this agent was asked for {} keys already, and takes no more", kPoolsMax));
    }
    found = entries_.try_emplace(pool).first;
    found->second.new_until = now + kPatience;
  }
  Entry& entry = found->second;
  entry.wanted = limit;
  if (entry.exists && (limit == entry.limit || options_.regions.empty())) {
    entry.limit_wanted_at = now;
  }
  const bool changes = entry.exists && now >= entry.limit_wanted_at + kChangeAfter;
  if ((!entry.exists || changes) && !entry.is_asked && now >= entry.ask_again_at) {
    Ask(pool, entry, now);
  }
  if (!entry.exists && entry.refusal.has_value()) {
    return *entry.refusal;
  }
  return Standing{.exists = entry.exists, .is_new = now < entry.new_until};
}

void ThrottlePools::Missed(const std::string& pool, BootTime now) {
  const auto found = entries_.find(pool);
  if (found != entries_.end() && !found->second.is_asked && now >= found->second.ask_again_at) {
    Ask(pool, found->second, now);
  }
}

void ThrottlePools::Ask(const std::string& pool, Entry& entry, BootTime now) {
  entry.is_asked = true;
  if (std::exchange(entry.refusal, std::nullopt).has_value()) {
    entry.new_until = now + kPatience;
  }
  calls_.push_back({pool, std::nullopt});
}

void ThrottlePools::OnDescribed(const std::string& pool, const Result<client::Pool>& answer,
                                BootTime now) {
  const auto found = entries_.find(pool);
  if (found == entries_.end()) {
    return;
  }
  Entry& entry = found->second;
  if (!answer.ok()) {
    return Refused(entry, answer.error(), now);
  }
  // Deleted ones are there until nothing of them is leased any more.
  const bool exists = answer->exists && answer->spec.limit.rate > 0;
  if (!exists && options_.regions.empty()) {
    entry.exists = false;
    return Refused(entry, NoPool(pool, entry.wanted), now);
  }
  // What an administrator has changed besides stays.
  client::PoolSpec spec = exists ? answer->spec : client::PoolSpec{};
  const client::PoolSize wanted{.rate = entry.wanted.rate, .burst = entry.wanted.burst};
  const bool has_regions = !AddRegions(spec);
  if (exists && (options_.regions.empty() || (has_regions && spec.limit == wanted))) {
    return Found(entry, {spec.limit.rate, spec.limit.burst}, now);
  }
  spec.limit = wanted;
  entry.setting = entry.wanted;
  calls_.push_back({pool, std::move(spec)});
}

// Whether some were missing. Agents that name others add theirs.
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

void ThrottlePools::OnSet(const std::string& pool, const Result<client::SetPoolResult>& answer,
                          BootTime now) {
  const auto found = entries_.find(pool);
  if (found == entries_.end()) {
    return;
  }
  if (!answer.ok()) {
    return Refused(found->second, answer.error(), now);
  }
  if (!answer->accepted) {
    return Refused(
        found->second,
        {ErrorCode::kOverloaded, "the service takes no more pools", "pool", answer->limit}, now);
  }
  Found(found->second, found->second.setting, now);
}

void ThrottlePools::Found(Entry& entry, const QuotaSize& limit, BootTime now) {
  entry.is_asked = false;
  entry.ask_again_at = now + kChangeAfter;
  entry.limit = limit;
  if (!std::exchange(entry.exists, true)) {
    entry.new_until = now + kPatience;
  }
  entry.limit_wanted_at = now;
}

// A pool that was there is taken to be there still: its leases go on without the service.
void ThrottlePools::Refused(Entry& entry, const Error& error, BootTime now) {
  entry.is_asked = false;
  entry.ask_again_at = now + (entry.exists ? kChangeAfter : kAskAgainAfter);
  if (IsOutOfReach(error)) {
    return;
  }
  entry.refusal = error;
  if (error.code == ErrorCode::kUnsupported && error.field == "level") {
    entry.refusal->message +=
        fmt::format(": type `holdfast feature-level {}`", core::QuotaMessages::kFirstLevel);
  }
}

Error ThrottlePools::NoPool(const std::string& pool, const QuotaSize& limit) const {
  return NotFoundError(
      fmt::format("there is no pool {0}: type `holdfast quota create {0} --rate {1}/s --burst "
                  "{2} --regions {3}`, or start the agent with `--make-pools {3}`",
                  pool, Decimal(limit.rate), Decimal(limit.burst), options_.region));
}

// Keys without a pool are forgotten when somebody needs their place.
bool ThrottlePools::MakeRoom(BootTime now) {
  if (now < make_room_at_) {
    return false;
  }
  make_room_at_ = now + kMakeRoomEach;
  return std::erase_if(entries_, [&](const auto& item) {
           const Entry& entry = item.second;
           return !entry.exists && !entry.is_asked && now >= entry.ask_again_at;
         }) > 0;
}

}  // namespace holdfast::agent
