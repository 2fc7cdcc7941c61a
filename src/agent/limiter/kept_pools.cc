// Follows each kept pool from its lookup to its first lease, and starts over if it disappears.
#include "agent/limiter/kept_pools.h"

#include <algorithm>
#include <set>

namespace holdfast::agent {

KeptPools::KeptPools(const std::vector<std::string>& required) {
  for (const std::string& name : required) {
    pools_[name].is_required = true;
  }
  unready_ = pools_.size();
}

std::vector<std::string> KeptPools::SetOptional(const std::vector<std::string>& pools) {
  const std::set<std::string> wanted(pools.begin(), pools.end());
  std::vector<std::string> removed;
  for (const auto& [name, pool] : pools_) {
    if (!pool.is_required && !wanted.contains(name)) {
      removed.push_back(name);
    }
  }
  for (const std::string& name : removed) {
    pools_.erase(name);
  }
  for (const std::string& name : wanted) {
    pools_.try_emplace(name);
  }
  return removed;
}

void KeptPools::SetState(Pool& pool, State state) {
  pool.state = state;
  if ((state == State::kUsable || state == State::kUnusable) &&
      !std::exchange(pool.was_ready, true) && pool.is_required) {
    --unready_;
  }
}

void KeptPools::Step(const std::string& name, Pool& pool, const PriceRoute& route, BootTime now,
                     Output& output) {
  if (!route.mode.has_value()) {
    if (pool.state != State::kUnusable) {
      SetState(pool, State::kUnknown);
    }
    if (now >= pool.next_lookup_at) {
      output.lookups.push_back(name);
    }
  } else if (route.refusal != limits::Reason::kNone) {
    if (pool.state != State::kUnusable) {
      output.unusable.emplace_back(name, route.refusal);
    }
    SetState(pool, State::kUnusable);
    pool.next_lookup_at = now + kRetryUnusableAfter;
  } else if (route.mode != limits::Mode::kLeased) {
    SetState(pool, State::kUsable);
  } else if (pool.state == State::kUnknown || pool.state == State::kUnusable) {
    SetState(pool, State::kLeasing);
    output.leases.push_back(name);
  }
}

void KeptPools::Review(const Resolve& resolve, BootTime now, Output& output) {
  for (auto& [name, pool] : pools_) {
    Step(name, pool, resolve(name), now, output);
  }
}

void KeptPools::OnLookup(const std::string& name, const Resolve& resolve, BootTime now,
                         Output& output) {
  if (const auto found = pools_.find(name); found != pools_.end()) {
    Step(name, found->second, resolve(name), now, output);
  }
}

void KeptPools::OnLeaseSettled(const std::string& name, bool is_answered) {
  const auto found = pools_.find(name);
  if (found != pools_.end() && found->second.state == State::kLeasing) {
    SetState(found->second, is_answered ? State::kUsable : State::kUnknown);
  }
}

std::optional<std::string> KeptPools::FindUnready() const {
  if (unready_ == 0) {
    return std::nullopt;
  }
  return std::find_if(
             pools_.begin(), pools_.end(),
             [](const auto& entry) { return entry.second.is_required && !entry.second.was_ready; })
      ->first;
}

}  // namespace holdfast::agent
