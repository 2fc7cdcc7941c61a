// The snapshot section of Locks, and its self-check.
//
// Resources stand in order of (namespace, name), each with its leases and its waiters; then the
// ring of transitions, oldest first; then, for each session, the order of its holds and waits,
// since sessions are drained in that order.
#include "service/core/locks/holds_snapshot.h"
#include "service/core/locks/locks.h"
#include "service/core/locks/locks_image.h"

namespace holdfast::core {

void Locks::Save(Saver& saver) const {
  saver(last_token_, queues_.last_id(), blocked_until_);
  const Slab<Resource>& slab = resources_.slab();
  auto image = std::make_shared<LocksImage>(resources_.history(), slab.size(), slab.slot_limit());
  for (Slot slot = 1; slot < slab.slot_limit(); ++slot) {
    // A free slot has no namespace.
    if (const Resource& resource = slab[slot]; resource.name_space != 0) {
      ArchiveWriter out = image->AddResource(slot, resource.name_space, resource.name);
      HoldsSnapshot::Save(holds_, resource, out);
      queues_.Save(resource, out);
    }
  }
  for (const auto& [number, session_slot] : sessions_.by_number()) {
    const Session& session = sessions_.At(session_slot);
    LocksImage::SessionLists lists;
    for (Slot slot = session.holds.first; slot != kNoSlot; slot = holds_[slot].on_session.next) {
      const Lease& lease = holds_[slot];
      lists.holds.push_back(
          {lease.resource, slab[lease.resource].shared != nullptr ? lease.token : 0});
    }
    for (Slot slot = session.waits.first; slot != kNoSlot; slot = queues_[slot].on_session.next) {
      lists.waits.push_back(queues_[slot].id);
    }
    image->AddSession(std::move(lists));
  }
  saver.AddDeferrable([image](Saver& out) { image->Write(out); });
}

void Locks::Load(ArchiveReader& reader, Timers& timers) {
  WaiterId last_waiter = 0;
  std::uint64_t count = 0;
  reader(last_token_, last_waiter, blocked_until_, count);
  queues_.RestoreLastId(last_waiter);
  std::vector<Slot> slots;
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    slots.push_back(LoadResource(reader, timers));
  }
  resources_.LoadHistory(reader, slots);
  LoadSessionLists(reader, slots);
  if (reader.ok()) {
    HoldsSnapshot::SortByAge(holds_);
  }
}

Slot Locks::LoadResource(ArchiveReader& reader, Timers& timers) {
  NamespaceId id = 0;
  std::string name;
  reader(id, name);
  if (!reader.ok() || !namespaces_.Exists(id)) {
    reader.Fail();
    return kNoSlot;
  }
  const std::size_t before = resources_.size();
  const Slot slot = resources_.FindOrAdd(id, name);
  if (resources_.size() == before) {  // The table is full, or the name was listed before.
    reader.Fail();
    return kNoSlot;
  }
  HoldsSnapshot::Load(holds_, slot, reader, timers);
  queues_.Load(slot, reader, timers);
  if (resources_[slot].in_use()) {
    resources_.names().OnInUse(slot);
  }
  return slot;
}

void Locks::LoadSessionLists(ArchiveReader& reader, const std::vector<Slot>& slots) {
  for (const auto& [number, session] : sessions_.by_number()) {
    std::uint64_t holds = 0;
    std::uint64_t waits = 0;
    reader(holds, waits);
    for (std::uint64_t i = 0; i < holds && reader.ok(); ++i) {
      std::uint64_t ordinal = 0;
      reader(ordinal);
      if (!reader.ok() || ordinal >= slots.size()) {
        return reader.Fail();
      }
      const Resource& resource = resources_[slots[ordinal]];
      Slot lease = resource.lease;
      if (resource.shared != nullptr) {
        Token token = 0;
        reader(token);
        lease = holds_.FindByToken(resource, token);
      }
      if (!HoldsSnapshot::LinkToSession(holds_, lease, session)) {
        return reader.Fail();
      }
    }
    for (std::uint64_t i = 0; i < waits && reader.ok(); ++i) {
      WaiterId id = 0;
      reader(id);
      if (!queues_.LinkToSession(id, session)) {
        return reader.Fail();
      }
    }
  }
}

std::string Locks::FindInconsistency(const Timers& timers, const EpochFloors& floors) const {
  const std::vector<Slot> all = resources_.names().ListAll();
  std::string wrong = resources_.FindInconsistency(all);
  wrong = wrong.empty() ? HoldsSnapshot::FindInconsistency(holds_, all, timers, floors) : wrong;
  wrong = wrong.empty() ? queues_.FindInconsistency(all, timers) : wrong;
  if (!wrong.empty()) {
    return wrong;
  }
  for (const Slot slot : all) {
    const Resource& resource = resources_[slot];
    if (resource.held() && resource.last_token > last_token_) {
      return "token of " + resource.name + " is above the last one";
    }
    if (CanHandOver(resource) && resource.queue->postponed_at == 0) {
      return resource.name + " has room for an attached waiter that still waits";
    }
  }
  return {};
}

}  // namespace holdfast::core
