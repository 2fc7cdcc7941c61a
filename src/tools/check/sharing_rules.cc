#include "tools/check/sharing_rules.h"

#include <algorithm>
#include <variant>

namespace holdfast::check {
namespace {

using core::RefusalCode;

bool DependsOnLock(RefusalCode code) {
  return code == RefusalCode::kHeld || code == RefusalCode::kDelayed ||
         code == RefusalCode::kQueueFull || code == RefusalCode::kAlreadyHeld ||
         code == RefusalCode::kAlreadyWaiting;
}

bool AreInConflict(const Claim& a, const Claim& b) {
  return !IsZero(a.session) && a.session == b.session &&
         !(a.share.has_value() && b.share.has_value());
}

}  // namespace

void SharingRules::Fail(const std::string& rule, const Key& key) {
  if (violation_.empty() && !rule.empty()) {
    violation_ = rule + ", at " + key.first + "/" + key.second;
  }
}

void SharingRules::BeginBatch(const core::Batch& batch, const core::Applied& applied) {
  now_ = batch.time;
  const bool detaches_all = !batch.commands.empty() &&
                            std::holds_alternative<core::EpochStart>(batch.commands.front().body);
  for (auto& [id, waiter] : waiters_) {
    waiter.attached = waiter.attached && !detaches_all;
    waiter.always_attached = waiter.ever_attached = waiter.attached;
  }
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const core::Command& command = batch.commands[i];
    if (std::holds_alternative<core::Acquire>(command.body)) {
      NoteAcquire(command, applied.outcomes[i]);
    } else if (const auto* detach = std::get_if<core::Detach>(&command.body)) {
      const auto found = waiters_.find(detach->waiter);
      if (found != waiters_.end() && found->second.attachment == detach->attachment) {
        found->second.attached = found->second.always_attached = false;
      }
    }
  }
  resolutions_.clear();
  for (const core::Resolution& resolution : applied.resolutions) {
    resolutions_.push_back(&resolution);
  }
  for (auto& [key, lock] : locks_) {
    DropExplainedRefusals(key, lock);
  }
}

void SharingRules::NoteAcquire(const core::Command& command, const core::Outcome& outcome) {
  const auto& acquire = std::get<core::Acquire>(command.body);
  const Key key(command.name_space, acquire.resource);
  const Claim claim{acquire.session, acquire.share};
  if (const auto* refused = std::get_if<core::Refused>(&outcome)) {
    if (DependsOnLock(refused->code) &&
        refused_.emplace(command.name_space, command.principal, acquire.request_id).second) {
      locks_[key].unexplained.push_back({claim, refused->code});
    }
  } else if (const auto* queued = std::get_if<core::Queued>(&outcome)) {
    const auto [at, is_new] =
        waiters_.try_emplace(queued->waiter, Waiter{key, claim, now_ + acquire.wait});
    at->second.attachment = queued->attachment;
    at->second.attached = at->second.ever_attached = true;
    if (!is_new) {
      return;
    }
    arriving_.push_back(queued->waiter);
    if (queued->queue_length >
        policies_.RangeOf(key.first, &core::Policy::waiters_per_resource).max) {
      Fail("I9: a queue is longer than its limit", key);
    }
  }
}

void SharingRules::OnEvent(const core::Event& event, const Claim& claim,
                           std::optional<DelayRange> delay) {
  const Key key(event.name_space, event.resource);
  if (event.kind == core::EventKind::kGranted) {
    OnGranted(key, event, claim);
  } else if (event.kind == core::EventKind::kWaiting) {
    OnWaiting(key, event);
  } else if (event.kind == core::EventKind::kWaiterLeft) {
    Resolve(key, event);
  } else if (event.kind == core::EventKind::kEnded || event.kind == core::EventKind::kRevoking ||
             event.kind == core::EventKind::kConfirmed) {
    OnHoldChanged(key, event, delay);
  } else {
    return;
  }
  DropExplainedRefusals(key, locks_[key]);
}

void SharingRules::OnHoldChanged(const Key& key, const core::Event& event,
                                 std::optional<DelayRange> delay) {
  Occupancy& holds = locks_[key].holds;
  const Occupancy::Hold* current = holds.Find(event.capability);
  if (current == nullptr) {
    return Fail("I1: an event is about a lease that is not current", key);
  }
  const Occupancy::Hold hold = *current;
  if (event.kind == core::EventKind::kEnded) {
    holds.End(event.capability, delay);
  }
  CheckDescription(key, event, hold.claim.share, hold.slot);
}

void SharingRules::OnGranted(const Key& key, const core::Event& event, const Claim& claim) {
  Lock& lock = locks_[key];
  const std::uint32_t holders_max =
      policies_.RangeOf(key.first, &core::Policy::holders_per_resource).max;
  Fail(lock.holds.WhyNotFit(claim.share, holders_max, now_), key);
  const std::optional<std::uint32_t> slot =
      event.shared.has_value() ? event.shared->slot : std::nullopt;
  if (claim.share.has_value() && event.shared.has_value()) {
    Fail(lock.holds.WhyNotSlot(*claim.share, slot, now_), key);
  }
  const Occupancy::Hold& hold = lock.holds.Add({event.capability, event.token, claim, slot});
  if (claim.share.has_value()) {
    shared_holds_[hold.lease] = {*claim.share, hold.generation, slot};
  }
  CheckDescription(key, event, claim.share, slot);

  const core::WaiterId served = event.cause == core::Cause::kHandedOver ? Resolve(key, event) : 0;
  const core::WaiterId first = FirstWaiter(lock, &Waiter::always_attached);
  // A key that gets a new value ends its lease and begins another, whoever waits.
  if (first != 0 && (served == 0 || first < served) && !event.of_key) {
    Fail("I9: a request is granted ahead of an attached waiter", key);
  }
  // A session's exclusive request may be granted while its exclusive waiter is detached.
  const auto has_other_mode = [&](core::WaiterId id) {
    const Claim& other = waiters_.at(id).claim;
    return other.session == claim.session && other.share.has_value() != claim.share.has_value();
  };
  if (!IsZero(claim.session) && std::ranges::any_of(lock.queue, has_other_mode)) {
    Fail("H9: a session is granted a lock for which it waits in the other mode", key);
  }
}

void SharingRules::OnWaiting(const Key& key, const core::Event& event) {
  const auto waiter = arriving_.empty() ? waiters_.end() : waiters_.find(arriving_.front());
  if (waiter == waiters_.end() || waiter->second.lock != key) {
    return Fail("I9: an event announces a waiter that was not queued", key);
  }
  arriving_.pop_front();
  Lock& lock = locks_[key];
  const Claim& claim = waiter->second.claim;
  if (!MayBeBlocked(key, lock, claim)) {
    Fail("I9: a request is queued although it fits and nobody is ahead", key);
  }
  if (ConflictsWithHold(lock, claim) || ConflictsWithWaiter(lock, claim)) {
    Fail("H9: a session waits behind its own hold or waiter", key);
  }
  CheckDescription(key, event, claim.share, std::nullopt);
  lock.queue.insert(waiter->first);
}

core::WaiterId SharingRules::Resolve(const Key& key, const core::Event& event) {
  if (resolutions_.empty()) {
    Fail("I9: a waiter leaves its queue without a response", key);
    return 0;
  }
  const core::Resolution& resolution = *resolutions_.front();
  resolutions_.pop_front();
  const auto* granted = std::get_if<core::Granted>(&resolution.outcome);
  if (locks_[key].queue.erase(resolution.waiter) == 0) {
    Fail("I9: a waiter is answered, but does not wait", key);
    return 0;
  }
  const Waiter waiter = waiters_.extract(resolution.waiter).mapped();
  if (resolution.attachment != waiter.attachment) {
    Fail("I9: a waiter is answered at an old attachment", key);
  }
  if ((granted != nullptr ? granted->lease_id : Id128{}) != event.capability) {
    Fail("I9: the response to a waiter contradicts its event", key);
  }
  if (granted != nullptr) {
    if (!waiter.ever_attached) {
      Fail("I9: a detached waiter is granted", key);
    } else if (waiter.deadline < now_) {
      Fail("I9: a waiter is granted after its wait was over", key);
    }
    CheckGrant(key, waiter.claim.share, *granted);
    return resolution.waiter;
  }
  const auto* refused = std::get_if<core::Refused>(&resolution.outcome);
  const RefusalCode code = refused != nullptr ? refused->code : RefusalCode::kNone;
  if (DependsOnLock(code) || (code == RefusalCode::kWaitTimeout && waiter.deadline >= now_)) {
    Fail("I9: a waiter is sent away, although it may wait", key);
  }
  CheckDescription(key, event, waiter.claim.share, std::nullopt);
  return resolution.waiter;
}

void SharingRules::CheckDescription(const Key& key, const core::Event& event,
                                    const std::optional<core::Share>& share,
                                    std::optional<std::uint32_t> slot) {
  if (event.shared.has_value() != share.has_value() ||
      (share.has_value() && event.shared->share != *share)) {
    return Fail("H1: an event has another mode, limit or permits than its request", key);
  }
  if (!share.has_value()) {
    return;
  }
  const std::vector<Occupancy::Hold>& holds = locks_[key].holds.current();
  const bool is_shared = !holds.empty() && holds.front().claim.share.has_value();
  if (event.shared->holders != (is_shared ? holds.size() : 0)) {
    Fail("H1: an event miscounts the shared holds", key);
  } else if (event.shared->slot != slot) {
    Fail("H8: an event has another slot than its hold", key);
  }
}

void SharingRules::CheckGrant(const Key& key, const std::optional<core::Share>& requested,
                              const core::Granted& granted) {
  const auto expected = shared_holds_.find(granted.lease_id);
  const bool is_shared = requested.has_value();
  if (granted.shared.has_value() != is_shared || (expected != shared_holds_.end()) != is_shared ||
      (is_shared && granted.shared->share != *requested)) {
    Fail("H1: a grant has another mode, limit or permits than its request", key);
  } else if (is_shared && granted.shared->generation != expected->second.generation) {
    Fail("H7: a grant has generation " + std::to_string(granted.shared->generation) +
             " instead of " + std::to_string(expected->second.generation),
         key);
  } else if (is_shared && granted.shared->slot != expected->second.slot) {
    Fail("H8: a grant has another slot than its hold", key);
  }
}

void SharingRules::DropExplainedRefusals(const Key& key, Lock& lock) {
  std::erase_if(lock.unexplained, [&](const Refusal& refusal) {
    if (refusal.code == RefusalCode::kAlreadyHeld) {
      return ConflictsWithHold(lock, refusal.claim);
    }
    if (refusal.code == RefusalCode::kAlreadyWaiting) {
      return ConflictsWithWaiter(lock, refusal.claim);
    }
    const RefusalCode without_wait =
        lock.holds.current().empty() ? RefusalCode::kDelayed : RefusalCode::kHeld;
    return (refusal.code == without_wait || refusal.code == RefusalCode::kQueueFull) &&
           MayBeBlocked(key, lock, refusal.claim);
  });
}

void SharingRules::EndBatch(const core::Batch& batch, const core::Applied& applied, bool backlog) {
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const auto* acquire = std::get_if<core::Acquire>(&batch.commands[i].body);
    const auto* granted = std::get_if<core::Granted>(&applied.outcomes[i]);
    if (acquire != nullptr && granted != nullptr) {
      CheckGrant({batch.commands[i].name_space, acquire->resource}, acquire->share, *granted);
    }
  }
  if (!arriving_.empty() || !resolutions_.empty()) {
    violation_ = violation_.empty() ? "I9: a waiter comes or goes without an event" : violation_;
    arriving_.clear();
  }
  for (auto& [key, lock] : locks_) {
    for (const Refusal& refusal : std::exchange(lock.unexplained, {})) {
      Fail(std::string("I9: a request is refused as ") + core::RefusalName(refusal.code) +
               " without a reason",
           key);
    }
    if (backlog) {
      continue;
    }
    lock.holds.ForgetDelaysBefore(now_);
    const core::WaiterId first = FirstWaiter(lock, &Waiter::attached);
    if (first != 0 && lock.holds.SurelyFits(waiters_.at(first).claim.share,
                                            policies_.Of(key.first).holders_per_resource)) {
      Fail("I9: the queue stalls, although its first attached waiter fits", key);
    }
  }
  std::erase_if(locks_, [](const auto& entry) {
    return entry.second.holds.empty() && entry.second.queue.empty();
  });
}

std::optional<std::string> SharingRules::FindDelayed(const std::string& name_space,
                                                     Timestamp now) const {
  for (const auto& [key, lock] : locks_) {
    if (key.first == name_space && lock.holds.IsSurelyDelayed(now)) {
      return key.second;
    }
  }
  return std::nullopt;
}

void SharingRules::ForgetNamespace(const std::string& name_space) {
  for (auto& [key, lock] : locks_) {
    if (key.first == name_space) {
      lock.holds.WaiveDelays();
    }
  }
}

core::WaiterId SharingRules::FirstWaiter(const Lock& lock, bool Waiter::*flag) const {
  const auto first =
      std::ranges::find_if(lock.queue, [&](core::WaiterId id) { return waiters_.at(id).*flag; });
  return first == lock.queue.end() ? 0 : *first;
}

bool SharingRules::MayBeBlocked(const Key& key, const Lock& lock, const Claim& claim) const {
  return FirstWaiter(lock, &Waiter::ever_attached) != 0 ||
         !lock.holds.SurelyFits(
             claim.share, policies_.RangeOf(key.first, &core::Policy::holders_per_resource).min);
}

bool SharingRules::ConflictsWithHold(const Lock& lock, const Claim& claim) {
  return std::ranges::any_of(lock.holds.current(), [&](const Occupancy::Hold& hold) {
    return AreInConflict(claim, hold.claim);
  });
}

bool SharingRules::ConflictsWithWaiter(const Lock& lock, const Claim& claim) const {
  return !IsZero(claim.session) && std::ranges::any_of(lock.queue, [&](core::WaiterId id) {
    return AreInConflict(claim, waiters_.at(id).claim);
  });
}

}  // namespace holdfast::check
