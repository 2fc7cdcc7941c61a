// The methods of Locks that domains need: blocking grants, and ending or revoking all locks of a
// namespace when its domain moves to another region.
#include <algorithm>
#include <utility>

#include "common/base/planted.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {
namespace {

// The retry hint for a draining domain and for a reached token ceiling, whose end is not known.
constexpr Duration kRetryHint = Millis(500);

}  // namespace

std::optional<Duration> Locks::BarredFor(Timestamp now, NamespaceId id, std::size_t tokens) const {
  const Namespace& entry = namespaces_.At(id);
  if (!(entry.tenure.blocked_until < now)) {
    return entry.tenure.blocked_until - now;
  }
  if (entry.tenure.epoch == 0) {
    const Duration block = RecoveryBlock(id, now);
    return block > Duration{} ? std::optional(block) : std::nullopt;
  }
  const bool above_ceiling = last_token_ + tokens > ceiling_ && !Planted(Bug::kTokensAboveCeiling);
  return entry.deleted || entry.tenure.draining || above_ceiling ? std::optional(kRetryHint)
                                                                 : std::nullopt;
}

std::optional<Refused> Locks::WhyBarred(Context& context, NamespaceId id, std::size_t tokens,
                                        Slot record) {
  const std::optional<Duration> barred = BarredFor(context.now, id, tokens);
  if (!barred.has_value()) {
    return std::nullopt;
  }
  Refused refused = Refuse(context, RefusalCode::kGrantsBlocked, kNoSlot, record);
  refused.retry_after = barred;
  return refused;
}

// Refuses all waiters of a namespace and calls `act` on each of its resources, starting at `next`,
// until `act` returns true for it. Returns false if the batch's budget is used up first; `next`
// then says where to continue.
template <typename Act>
bool Locks::Sweep(Context& context, NamespaceId id, std::string& next, const Act& act) {
  const ResourcesByName& names = resources_.names().AllOf(id);
  while (true) {
    const auto at = names.lower_bound(ResourceKeyView(id, next));
    if (at == names.end() || at->first.first != id) {
      return true;
    }
    if (context.due_left == 0) {
      return false;
    }
    --context.due_left;
    const Resource& resource = resources_[at->second];
    if (resource.queue != nullptr) {
      Leave(context, resource.queue->all.first, RefusalCode::kGrantsBlocked, Cause::kNone);
    } else if (std::string after = resource.name + '\0'; act(at->second)) {
      next = std::move(after);
    }
  }
}

bool Locks::EndAll(Context& context, NamespaceId id, std::string& next) {
  return Sweep(context, id, next, [&](Slot slot) {
    if (resources_[slot].held()) {
      holds_.End(context, Holds::Oldest(resources_[slot]), {context.now, Cause::kNamespaceDeleted},
                 /*may_delay=*/false);
    }
    if (resources_[slot].held()) {
      return false;
    }
    holds_.EndDelays(context, slot, Timestamp::max());
    resources_.ForgetIfIdle(slot);
    return true;
  });
}

bool Locks::RevokeAll(Context& context, NamespaceId id, const std::string& reason,
                      std::string& next) {
  return Sweep(context, id, next, [&](Slot slot) {
    bool is_finished = true;
    bool is_paid = true;  // Sweep has charged the budget for one lease.
    holds_.ForEachOf(resources_[slot], 0, [&](Slot lease) {
      if (holds_[lease].revoking || holds_.IsOver(context.floors, holds_[lease], context.now)) {
        return true;
      }
      if (!std::exchange(is_paid, false)) {
        is_finished = context.due_left > 0;
        context.due_left -= is_finished ? 1 : 0;
      }
      if (is_finished) {
        holds_.Revoke(context, lease, reason);
      }
      return is_finished;
    });
    return is_finished;
  });
}

Duration Locks::LongestTtlIn(NamespaceId id) const {
  Duration longest{};
  const Namespace& entry = namespaces_.At(id);
  if (entry.holds == 0 && entry.waiters == 0) {
    return longest;
  }
  const ResourcesByName& names = resources_.names().InUse();
  for (auto at = names.lower_bound(ResourceKeyView(id, {}));
       at != names.end() && at->first.first == id; ++at) {
    const Resource& resource = resources_[at->second];
    holds_.ForEachOf(resource, 0, [&](Slot lease) {
      longest = std::max(longest, holds_[lease].ttl);
      return true;
    });
    for (Slot waiter = resource.queue == nullptr ? kNoSlot : resource.queue->all.first;
         waiter != kNoSlot; waiter = queues_[waiter].in_queue.next) {
      longest = std::max(longest, queues_[waiter].ttl);
    }
  }
  return longest;
}

}  // namespace holdfast::core
