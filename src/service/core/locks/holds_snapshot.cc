#include "service/core/locks/holds_snapshot.h"

#include <algorithm>
#include <utility>

#include "absl/container/btree_map.h"
#include "service/core/locks/fields.h"

namespace holdfast::core {
namespace {

// The first stored field of a resource.
enum class StoredHolds : std::uint8_t { kNone = 0, kExclusive = 1, kShared = 2 };
constexpr bool EnumInRange(StoredHolds holds) {
  return holds <= StoredHolds::kShared;
}

}  // namespace

void HoldsSnapshot::Save(const Holds& holds, const Resource& resource, ArchiveWriter& out) {
  const StoredHolds kind = resource.shared != nullptr  ? StoredHolds::kShared
                           : resource.lease != kNoSlot ? StoredHolds::kExclusive
                                                       : StoredHolds::kNone;
  out(kind, resource.delayed, resource.delay_until, resource.last_token, resource.last_transition,
      resource.transitions);
  if (kind == StoredHolds::kExclusive) {
    SaveLease(holds, holds[resource.lease], out);
  }
  if (kind == StoredHolds::kShared) {
    const SharedHolds& shared = *resource.shared;
    out(shared.generation(), shared.current().size(), shared.delays().size());
    for (const auto& [token, current] : shared.current()) {
      SaveLease(holds, holds[current.lease], out);
      out(current.hold);
    }
    for (const auto& [key, hold] : shared.delays()) {
      out(key.first, key.second, hold);
    }
  }
}

void HoldsSnapshot::SaveLease(const Holds& holds, const Lease& lease, ArchiveWriter& out) {
  const std::uint64_t session =
      lease.session == kNoSlot ? 0 : holds.sessions_.At(lease.session).number;
  out(lease.id, lease.token, lease.owner, lease.metadata,
      holds.namespaces_.TenantAt(lease.tenant).principal, session, lease.ttl, lease.promise,
      lease.granted_at, lease.renewed_at, lease.deadline, lease.timer_at, lease.has_timer,
      lease.provisional, lease.revoking, lease.frozen, lease.since, lease.reason, lease.value);
}

void HoldsSnapshot::Load(Holds& holds, Slot slot, ArchiveReader& reader, Timers& timers) {
  Resource& resource = holds.resources_[slot];
  StoredHolds kind = StoredHolds::kNone;
  reader(kind, resource.delayed, resource.delay_until, resource.last_token,
         resource.last_transition, resource.transitions);
  if (kind != StoredHolds::kNone && resource.delayed) {
    return reader.Fail();
  }
  if (kind == StoredHolds::kExclusive) {
    resource.lease = LoadLease(holds, slot, reader, timers);
  }
  if (kind == StoredHolds::kShared) {
    LoadShared(holds, slot, reader, timers);
  }
  if (resource.delayed) {
    holds.RegisterDelay(timers, slot, resource.delay_until, resource.last_token);
  }
}

Slot HoldsSnapshot::LoadLease(Holds& holds, Slot resource, ArchiveReader& reader, Timers& timers) {
  const Slot slot = holds.leases_.Add();
  Lease& lease = holds.leases_[slot];
  std::string principal;
  std::uint64_t session = 0;
  reader(lease.id, lease.token, lease.owner, lease.metadata, principal, session, lease.ttl,
         lease.promise, lease.granted_at, lease.renewed_at, lease.deadline, lease.timer_at,
         lease.has_timer, lease.provisional, lease.revoking, lease.frozen, lease.since,
         lease.reason, lease.value);
  lease.resource = resource;
  lease.session = session == 0 ? kNoSlot : holds.sessions_.ByNumber(session);
  if ((session != 0 && lease.session == kNoSlot) || !History::Fits(lease.owner, lease.reason)) {
    reader.Fail();
  }
  lease.tenant = holds.namespaces_.TenantOf(holds.resources_[resource].name_space, principal);
  holds.Register(slot);
  if (lease.has_timer) {
    timers.Set(Timer{lease.timer_at, TimerKind::kLease, lease.token, slot});
  }
  return slot;
}

void HoldsSnapshot::LoadShared(Holds& holds, Slot resource, ArchiveReader& reader, Timers& timers) {
  SharedHolds& shared = *(holds.resources_[resource].shared = std::make_unique<SharedHolds>());
  Token generation = 0;
  std::uint32_t holders = 0;
  std::uint32_t delays = 0;
  reader(generation, holders, delays);
  shared.RestoreGeneration(generation);
  for (std::uint32_t i = 0; i < holders && reader.ok(); ++i) {
    SharedHolds::Current current{.lease = LoadLease(holds, resource, reader, timers), .hold = {}};
    reader(current.hold);
    if (!shared.RestoreHolder(holds[current.lease].token, current)) {
      return reader.Fail();
    }
  }
  for (std::uint32_t i = 0; i < delays && reader.ok(); ++i) {
    Timestamp until{};
    Token token = 0;
    SharedHold hold;
    reader(until, token, hold);
    if (!shared.RestoreDelay(until, token, hold)) {
      return reader.Fail();
    }
    holds.RegisterDelay(timers, resource, until, token);
  }
  if (shared.empty()) {
    reader.Fail();
  }
}

bool HoldsSnapshot::LinkToSession(Holds& holds, Slot lease, Slot session) {
  SlotList& list = holds.sessions_.At(session).holds;
  if (lease == kNoSlot || holds[lease].session != session ||
      IsLinked(list, holds[lease].on_session, lease)) {
    return false;
  }
  PushBack<Lease, &Lease::on_session>(holds.leases_, list, lease);
  return true;
}

void HoldsSnapshot::SortByAge(Holds& holds) {
  HF_CHECK(holds.by_age_.empty() && holds.size() + 1 == holds.leases_.slot_limit(),
           "no lease has begun or ended since the load");
  std::vector<std::pair<Token, Slot>> leases;
  leases.reserve(holds.size());
  for (Slot slot = 1; slot < holds.leases_.slot_limit(); ++slot) {
    leases.emplace_back(holds[slot].token, slot);
  }
  std::sort(leases.begin(), leases.end());
  for (const auto& [token, slot] : leases) {
    PushBack<Lease, &Lease::by_age>(holds.leases_, holds.by_age_, slot);
  }
}

std::string HoldsSnapshot::CheckLease(const Holds& holds, Slot slot, const Timers& timers,
                                      const EpochFloors& floors) {
  const Lease& lease = holds[slot];
  const Resource& resource = holds.resources_[lease.resource];
  if (holds.Find(lease.resource, lease.id) != slot ||
      holds.FindByToken(resource, lease.token) != slot) {
    return "a lease of " + resource.name + " is not found through its resource";
  }
  const bool needs_timer = Holds::HasOwnEnd(lease) && !holds.OnEndedSession(lease);
  if (lease.has_timer != timers.Has(lease.timer_at, TimerKind::kLease, lease.token) ||
      (needs_timer && !lease.has_timer)) {
    return "lease of " + resource.name + " has no timer";
  }
  if (needs_timer && Holds::OwnEnd(floors, lease) < lease.timer_at) {
    return "timer of " + resource.name + " is after its deadline";
  }
  if (lease.token > resource.last_token ||
      (resource.lease == slot && lease.token != resource.last_token)) {
    return "token of " + resource.name + " is not the newest of the resource";
  }
  const bool is_indexed =
      holds.elections_.contains(ResourceKeyView(resource.name_space, resource.name));
  return is_indexed == !lease.value.empty() ? "" : resource.name + " is missing from an index";
}

std::string HoldsSnapshot::CheckResource(const Holds& holds, Slot slot, const Timers& timers) {
  const Resource& resource = holds.resources_[slot];
  if (resource.delayed && resource.held()) {
    return resource.name + " is held and delayed";
  }
  bool has_timers =
      !resource.delayed || timers.Has(resource.delay_until, TimerKind::kDelay, resource.last_token);
  if (resource.shared != nullptr) {
    if (resource.lease != kNoSlot || resource.delayed) {
      return resource.name + " is both shared and exclusive";
    }
    if (const char* wrong = resource.shared->FindInconsistency(); wrong != nullptr) {
      return "the shared holds of " + resource.name + " " + wrong;
    }
    for (const auto& [key, hold] : resource.shared->delays()) {
      has_timers = has_timers && timers.Has(key.first, TimerKind::kDelay, key.second);
    }
  }
  if (!has_timers) {
    return "lock-delay of " + resource.name + " has no timer";
  }
  return holds.delayed_.contains(slot) == Holds::DelayedUntil(resource).has_value()
             ? ""
             : resource.name + " is missing from an index";
}

std::string HoldsSnapshot::FindInconsistency(const Holds& holds, const std::vector<Slot>& all,
                                             const Timers& timers, const EpochFloors& floors) {
  std::size_t in_resources = 0;
  std::size_t delayed = 0;
  for (const Slot slot : all) {
    if (std::string wrong = CheckResource(holds, slot, timers); !wrong.empty()) {
      return wrong;
    }
    delayed += holds.delayed_.count(slot);
    holds.ForEachOf(holds.resources_[slot], 0, [&](Slot /*lease*/) { return ++in_resources > 0; });
  }
  absl::btree_map<Slot, std::uint64_t> by_tenant;
  std::size_t elections = 0;
  Token previous = 0;
  for (Slot slot = holds.by_age_.first; slot != kNoSlot; slot = holds[slot].by_age.next) {
    if (std::string wrong = CheckLease(holds, slot, timers, floors); !wrong.empty()) {
      return wrong;
    }
    if (std::exchange(previous, holds[slot].token) >= holds[slot].token) {
      return "two leases have the same token, or are not in the order of their tokens";
    }
    ++by_tenant[holds[slot].tenant];
    elections += holds[slot].value.empty() ? 0 : 1;
  }
  for (const auto& [tenant, count] : by_tenant) {
    if (holds.namespaces_.TenantAt(tenant).holds != count) {
      return "the holds of a tenant are miscounted";
    }
  }
  if (in_resources != holds.size() || holds.by_age_.size != holds.size()) {
    return "the holds are miscounted";
  }
  return elections == holds.elections_.size() && delayed == holds.delayed_.size()
             ? ""
             : "an index of the locks has the wrong size";
}

}  // namespace holdfast::core
