// Routes a name in this order: a named local limit, the price's own definition, a pool that is
// being leased, and the directory.
#include "agent/limiter/pool_router.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/errors.h"
#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

using limits::Mode;
using limits::Reason;

// Adds a price to what the request does to its leased pool.
void AddLeasedPrice(const limits::Price& price, std::shared_ptr<client::LeasedPool> pool,
                    std::vector<LeasedTake>& takes, PriceRoute& route) {
  if (!price.key.empty()) {
    route.refusal = Reason::kKeyUnexpected;
    return;
  }
  if (price.action == core::TakeAction::kRefund || price.action == core::TakeAction::kReset) {
    route.refusal = Reason::kRefundForbidden;
    return;
  }
  if (price.wait != Duration{}) {
    route.refusal = Reason::kWaitForbidden;
    return;
  }
  const auto known = std::find_if(takes.begin(), takes.end(),
                                  [&](const LeasedTake& take) { return take.pool == pool; });
  route.leased = static_cast<std::size_t>(known - takes.begin());
  if (known == takes.end()) {
    takes.push_back({std::move(pool)});
  }
  takes[route.leased].change.Add(price.action, price.cost);
}

// Validates the wait and the window of each price, in whatever mode it is decided.
Status CheckWaitsAndWindows(const std::vector<limits::Price>& prices) {
  for (const limits::Price& price : prices) {
    if (price.wait != prices.front().wait) {
      return InvalidArgument("wait", "the same value for all prices",
                             "the prices of the request have different waits");
    }
    if (price.wait == Duration{} && !price.window.has_value()) {
      continue;
    }
    const core::TakeLine line{
        .pool = price.pool, .action = price.action, .wait = price.wait, .window = price.window};
    if (Status valid = core::Check(line); !valid.ok()) {
      return valid;
    }
  }
  return {};
}

}  // namespace

PoolRouter::PoolRouter(const MemoryLimits& memory, client::QuotaLeases* leases,
                       const std::vector<KnownPool>& known, std::function<void()> on_change)
    : memory_(memory), leases_(leases), on_change_(std::move(on_change)) {
  for (const KnownPool& pool : known) {
    directory_.Remember(pool);
  }
}

void PoolRouter::NotifyIf(bool has_changed) const {
  if (has_changed) {
    on_change_();
  }
}

Status PoolRouter::Route(LimitRequest& request, BootTime now) {
  request.routes.assign(request.prices.size(), {});
  request.leased.clear();
  if (Status valid = CheckWaitsAndWindows(request.prices); !valid.ok()) {
    return valid;
  }
  for (std::size_t i = 0; i < request.prices.size(); ++i) {
    if (Status routed = RoutePrice(request.prices[i], request, now, request.routes[i]);
        !routed.ok()) {
      return routed;
    }
  }
  if (request.prices.front().wait != Duration{} && request.Has(Mode::kCentral) &&
      request.Has(Mode::kLocal)) {
    return InvalidArgument("wait", "only central pools, or only local limits",
                           "central pools and local limits cannot reserve one turn together: send "
                           "a request for each");
  }
  return {};
}

Status PoolRouter::RoutePrice(const limits::Price& price, LimitRequest& request, BootTime now,
                              PriceRoute& route) {
  if (memory_.IsNamedLocal(price.pool)) {
    route.mode = Mode::kLocal;
    return {};
  }
  if (price.definition != nullptr) {
    HF_CHECK(price.definition->mode != Mode::kLeased, "a price cannot define a leased pool");
    route.mode = price.definition->mode;
    route.spec =
        route.mode == Mode::kCentral ? SpecOfOnDemandPool(price, now) : price.definition->spec;
  } else if (auto pool = RouteName(price.pool, request.has_looked_up, now, route)) {
    AddLeasedPrice(price, std::move(pool), request.leased, route);
    return {};
  }
  if (route.refusal == Reason::kOverloaded) {
    return OverloadedError("this agent has reached its limit of " +
                           std::to_string(client::QuotaLeases::kPoolsMax) + " leased pools");
  }
  route.is_refusal_waived =
      price.cost == 0 && price.action == core::TakeAction::kTake && price.key.empty();
  // The service would reject a whole command, with the takes of other callers, for one bad line.
  return route.mode == Mode::kLocal ? core::Check(route.spec)
                                    : core::Check(limits::ToTakeLine(price));
}

// An administrator's definition takes precedence over the price's (R9). Denying during an outage is
// the default of both, so the side that has chosen to allow decides that.
core::LimitSpec PoolRouter::SpecOfOnDemandPool(const limits::Price& price, BootTime now) const {
  const core::LimitSpec& own = price.definition->spec;
  const std::lock_guard lock(mutex_);
  const core::LimitSpec* const known = directory_.Find(price.pool, now).central;
  core::LimitSpec spec = known == nullptr ? own : *known;
  spec.allow_when_unavailable = spec.allow_when_unavailable || own.allow_when_unavailable;
  return spec;
}

// Returns the pool if it is being leased.
std::shared_ptr<client::LeasedPool> PoolRouter::RouteName(const std::string& name,
                                                          bool has_looked_up, BootTime now,
                                                          PriceRoute& route) {
  if (auto pool = leases_ == nullptr ? nullptr : leases_->FindExisting(name)) {
    if (pool->burst.load(std::memory_order_acquire) == 0) {
      const std::lock_guard until_shadow_flag_is_set(adding_mutex_);
    }
    if (pool->availability != client::PoolAvailability::kUnknownPool) {
      route.mode = Mode::kLeased;
      return pool;
    }
    OnPoolGone(name, has_looked_up, now);
  }
  std::unique_lock lock(mutex_);
  const PoolDirectory::Entry entry = directory_.Find(name, now);
  route.refusal = entry.unusable;
  if (entry.central != nullptr) {
    route.mode = Mode::kCentral;
    route.spec = *entry.central;
  } else if (entry.unusable != Reason::kNone) {
    route.mode = Mode::kLeased;
  } else if (entry.is_leased_shadow && leases_ != nullptr) {
    lock.unlock();
    std::shared_ptr<client::LeasedPool> pool = AddLeased(name, /*shadow=*/true, now);
    route.mode = Mode::kLeased;
    route.refusal = pool == nullptr ? Reason::kOverloaded : Reason::kNone;
    return pool;
  }
  return nullptr;
}

PriceRoute PoolRouter::Keep(const std::string& name, BootTime now) {
  PriceRoute route;
  if (memory_.IsNamedLocal(name)) {
    route.mode = Mode::kLocal;
  } else if (RouteName(name, /*has_looked_up=*/false, now, route) != nullptr) {
    const auto pool = leases_->Find(name, client::Pin::kForever);
    if (!pool.ok()) {
      route.refusal = Reason::kOverloaded;
    } else if ((*pool)->availability == client::PoolAvailability::kUnknownRegion) {
      route.refusal = Reason::kWrongRegion;
    }
  }
  return route;
}

// Only Forget() removes a pin. The lease survives it, because the pool is back before the next
// renewal.
void PoolRouter::StopKeeping(const std::string& name) {
  const auto pool = leases_ == nullptr ? nullptr : leases_->FindExisting(name);
  if (pool != nullptr && pool->pinned) {
    const std::lock_guard adding(adding_mutex_);
    leases_->Forget(name);
    static_cast<void>(leases_->Find(name, client::Pin::kUntilIdle));
  }
}

// Returns null if the agent cannot lease the pool.
std::shared_ptr<client::LeasedPool> PoolRouter::AddLeased(const std::string& name, bool shadow,
                                                          BootTime now) {
  std::shared_ptr<client::LeasedPool> pool;
  if (leases_ != nullptr) {
    const std::lock_guard adding(adding_mutex_);
    if (auto added = leases_->Find(name, client::Pin::kUntilIdle); added.ok()) {
      pool = std::move(*added);
      leases_->AssumeShadow(name, shadow, now);
    }
  }
  const std::lock_guard lock(mutex_);
  if (pool == nullptr) {
    const Reason reason = leases_ == nullptr ? Reason::kWrongRegion : Reason::kOverloaded;
    NotifyIf(directory_.MarkUnusable(name, reason, now));
  } else {
    NotifyIf(shadow ? directory_.Remember({name}) : directory_.Forget(name));
  }
  return pool;
}

void PoolRouter::OnLookup(const std::string& name, const PoolLookup& lookup, BootTime now) {
  if (lookup.kind == PoolLookup::Kind::kLeased) {
    AddLeased(name, lookup.spec.shadow, now);
    return;
  }
  // A leased pool that is not in shadow mode may have been created while the lookup was under way.
  // If it is really gone, a renewal will say so.
  if (leases_ != nullptr) {
    const auto pool = leases_->FindExisting(name);
    if (pool != nullptr && (lookup.kind == PoolLookup::Kind::kCentral || pool->bucket.shadow())) {
      leases_->Forget(name);
    }
  }
  const std::lock_guard lock(mutex_);
  NotifyIf(lookup.kind == PoolLookup::Kind::kCentral
               ? directory_.Remember({name, lookup.spec})
               : directory_.MarkUnusable(name, Reason::kNoPool, now));
}

void PoolRouter::OnListing(const PoolListing& listing) {
  const std::lock_guard lock(mutex_);
  NotifyIf(directory_.Update(listing));
}

void PoolRouter::OnLeasedPoolCreated(const std::string& name, BootTime now) {
  if (leases_ != nullptr) {
    const auto pool = leases_->FindExisting(name);
    if (pool != nullptr && pool->availability != client::PoolAvailability::kAvailable) {
      leases_->Forget(name);
    }
  }
  std::unique_lock lock(mutex_);
  const bool shadow = directory_.Find(name, now).is_leased_shadow;
  lock.unlock();
  AddLeased(name, shadow, now);
}

// A pool on demand is in the directory only if it needs to be: because an administrator has defined
// it differently, or because a request without a definition has looked it up.
void PoolRouter::OnTakeResponse(const std::vector<core::TakeLine>& lines,
                                const std::map<std::string, core::LimitSpec>& definitions,
                                BootTime now) {
  // For each pool that the lines define: whether the service uses one of their definitions. An
  // override leaves the pool as it is, so a difference from it does not reveal an administrator.
  std::map<std::string_view, bool> is_own;
  for (const core::TakeLine& line : lines) {
    if (const auto used = definitions.find(line.pool);
        line.definition.has_value() && used != definitions.end()) {
      if (const bool is_used = used->second == *line.definition; is_used || !line.is_override) {
        is_own[line.pool] |= is_used;
      }
    }
  }
  const std::lock_guard lock(mutex_);
  for (const auto& [name, spec] : definitions) {
    const core::LimitSpec* const known = directory_.Find(name, now).central;
    const auto defined = is_own.find(name);
    if (defined != is_own.end() && defined->second) {
      NotifyIf(known != nullptr && *known != spec && directory_.Forget(name));
    } else if (defined != is_own.end() || known != nullptr) {
      NotifyIf(directory_.Remember({name, spec}));
    }
  }
}

void PoolRouter::OnPoolGone(const std::string& name, bool has_looked_up, BootTime now) {
  if (leases_ != nullptr && leases_->FindExisting(name) != nullptr) {
    leases_->Forget(name);
  }
  const std::lock_guard lock(mutex_);
  NotifyIf(has_looked_up ? directory_.MarkUnusable(name, Reason::kNoPool, now)
                         : directory_.Forget(name));
}

std::vector<std::string> PoolRouter::SaveShadowFlags(BootTime now) {
  std::vector<std::string> unconfirmed;
  if (leases_ == nullptr) {
    return unconfirmed;
  }
  leases_->ForEachPool([&](const std::string& name, const client::LeasedPool& pool) {
    const bool shadow = pool.bucket.shadow();
    if (shadow && pool.burst.load(std::memory_order_relaxed) == 0) {
      unconfirmed.push_back(name);
    }
    const std::lock_guard lock(mutex_);
    if (shadow != directory_.Find(name, now).is_leased_shadow) {
      NotifyIf(shadow ? directory_.Remember({name}) : directory_.Forget(name));
    }
  });
  return unconfirmed;
}

std::vector<KnownPool> PoolRouter::KnownPools() const {
  const std::lock_guard lock(mutex_);
  return directory_.KnownPools();
}

}  // namespace holdfast::agent
