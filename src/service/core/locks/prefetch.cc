// In a large state, each command waits for several cache misses, one after the other. Requesting
// that memory for the whole batch first lets the misses overlap.
#include <vector>

#include "service/core/command.h"
#include "service/core/hash.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {
namespace {

constexpr std::size_t kCacheLineBytes = 64;
// Fewer resources than this stay in the cache anyway.
constexpr std::size_t kCachedResources = 4096;

void PrefetchResource(const Resource& resource) {
  __builtin_prefetch(&resource);
  __builtin_prefetch(reinterpret_cast<const char*>(&resource) + kCacheLineBytes);
}

}  // namespace

void Locks::Prefetch(const Batch& batch) const {
  if (resources_.size() < kCachedResources) {
    return;
  }
  std::vector<std::uint64_t> hashes;
  hashes.reserve(batch.commands.size());
  for (const Command& command : batch.commands) {
    const std::string* subject = SubjectOf(command);
    if (subject == nullptr) {
      continue;
    }
    const NamespaceId id = namespaces_.Find(command.name_space);
    index_.Prefetch(hashes.emplace_back(Hash64(*subject, id)));
    if (const auto* acquire = std::get_if<Acquire>(&command.body); acquire != nullptr) {
      requests_.Prefetch(namespaces_.FindTenant(id, command.principal), acquire->request_id);
    }
  }
  // In a full history, each new transition replaces the oldest, which changes that one's resource.
  std::uint64_t oldest = history_.first();
  for (const std::uint64_t hash : hashes) {
    index_.Find(hash, [this](SlotIndex::Location location) {
      PrefetchResource(resources_[static_cast<Slot>(location)]);
      return true;
    });
    if (history_.full() && history_.Has(oldest)) {
      PrefetchResource(resources_[history_.At(oldest++).resource]);
    }
  }
}

}  // namespace holdfast::core
