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
  const Slot slot = Find(look.name_space, name);
  if (slot == kNoSlot || !resources_[slot].held ||
      IsOver(look.floors, resources_[slot], look.as_of)) {
    return std::nullopt;
  }
  const Resource& resource = resources_[slot];
  const Lease& lease = *resource.lease;
  const Timestamp renewed_at =
      lease.session == kNoSlot ? lease.renewed_at : sessions_.At(lease.session).renewed_at;
  return Hold{.token = lease.token,
              .lease_id = lease.id,
              .of_kubernetes = lease.of_kubernetes,
              .may_extend = MayExtend(look, resource),
              .principal = namespaces_.TenantAt(lease.tenant).principal,
              .owner = lease.owner,
              .since = lease.since,
              .renewed = lease.since + std::max(renewed_at - lease.granted_at, Duration{}),
              .ttl = lease.ttl};
}

Token Locks::GrantForKubernetes(Context& context, Slot tenant, const WriteLease& command,
                                Duration ttl) {
  const Slot slot = FindOrAdd(namespaces_.TenantAt(tenant).name_space, command.resource);
  HF_CHECK(slot != kNoSlot && !resources_[slot].delayed, "the caller has checked the grant");
  const std::string owner = OwnerOfHolder(command.content.holder);
  const std::vector<MetadataEntry> metadata{{"kind", "Kubernetes Lease"}};
  // With the holder as its value, the lock is an election that native observers can follow.
  return Begin(context, slot,
               {command.lease_id, tenant, kNoSlot, ttl, &owner, &metadata, &command.content.holder,
                /*of_kubernetes=*/true},
               Cause::kAcquired)
      .token;
}

void Locks::SaveKubernetesHolds(Saver& saver) const {
  for (const auto& [key, slot] : names_.InUse()) {
    if (resources_[slot].held && resources_[slot].lease->of_kubernetes) {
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
    const Slot slot = Find(id, name);
    if (slot == kNoSlot || !resources_[slot].held) {
      return reader.Fail();
    }
    resources_[slot].lease->of_kubernetes = true;
  }
}

}  // namespace holdfast::core
