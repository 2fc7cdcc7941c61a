// The methods of Locks through which the Lease objects of Kubernetes read and take their locks.
#include <algorithm>

#include "common/base/check.h"
#include "service/core/limits.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {
namespace {

// A holder's identity can be longer than an owner, and is cut between two UTF-8 characters.
std::string OwnerOfHolder(const std::string& holder) {
  std::size_t size = std::min(holder.size(), kOwnerBytesMax);
  while (size < holder.size() && (static_cast<unsigned char>(holder[size]) & 0xc0U) == 0x80U) {
    --size;
  }
  return holder.substr(0, size);
}

}  // namespace

std::optional<Locks::Hold> Locks::ViewHold(const Look& look, const std::string& name) const {
  const Slot slot = resources_.Find(look.name_space, name);
  if (slot == kNoSlot || !resources_[slot].held()) {
    return std::nullopt;
  }
  const Lease& lease = holds_[Holds::Oldest(resources_[slot])];
  const bool is_shared = resources_[slot].shared != nullptr;
  if (!is_shared && holds_.IsOver(look.floors, lease, look.as_of)) {
    return std::nullopt;
  }
  const Timestamp renewed_at =
      lease.session == kNoSlot ? lease.renewed_at : sessions_.At(lease.session).renewed_at;
  return Hold{.token = lease.token,
              .lease_id = lease.id,
              .of_kubernetes = resources_[lease.resource].of_kubernetes,
              .may_extend = MayExtend(look, lease),
              .principal = namespaces_.TenantAt(lease.tenant).principal,
              .owner = is_shared ? "(shared)" : lease.owner,
              .since = lease.since,
              .renewed = lease.since + std::max(renewed_at - lease.granted_at, Duration{}),
              .ttl = lease.ttl};
}

Token Locks::GrantForKubernetes(Context& context, Slot tenant, const WriteLease& command,
                                Duration ttl) {
  const Slot slot = resources_.FindOrAdd(namespaces_.TenantAt(tenant).name_space, command.resource);
  HF_CHECK(slot != kNoSlot && resources_[slot].is_free(), "the caller has checked the grant");
  const std::string owner = OwnerOfHolder(command.content.holder);
  const std::vector<MetadataEntry> metadata{{"kind", "Kubernetes Lease"}};
  // With the holder as its value, the lock is an election that native observers can follow.
  const Claim claim{command.lease_id,       tenant, kNoSlot, ttl, &owner, &metadata,
                    &command.content.holder};
  resources_[slot].of_kubernetes = true;
  return holds_[holds_.Begin(context, slot, claim, ++last_token_, Cause::kAcquired)].token;
}

void Locks::SaveKubernetesHolds(Saver& saver) const {
  for (const auto& [key, slot] : resources_.names().InUse()) {
    if (resources_[slot].of_kubernetes) {
      saver(key.first, key.second);
    }
  }
  saver(NamespaceId{0});
}

void Locks::LoadKubernetesHolds(ArchiveReader& reader) {
  NamespaceId id = 0;
  for (reader(id); id != 0 && reader.ok(); reader(id)) {
    std::string name;
    reader(name);
    const Slot slot = resources_.Find(id, name);
    if (slot == kNoSlot || resources_[slot].lease == kNoSlot) {
      return reader.Fail();
    }
    resources_[slot].of_kubernetes = true;
  }
}

}  // namespace holdfast::core
