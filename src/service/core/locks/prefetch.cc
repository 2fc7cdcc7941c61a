// In a large state, each command waits for several cache misses, one after the other. Requesting
// that memory for the whole batch first lets the misses overlap.
#include <vector>

#include "service/core/command.h"
#include "service/core/hash.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {

void Locks::Prefetch(const Batch& batch) const {
  // Fewer resources than this stay in the cache anyway.
  constexpr std::size_t kCachedResources = 4096;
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
    hashes.push_back(Hash64(*subject, id));
    if (const auto* acquire = std::get_if<Acquire>(&command.body); acquire != nullptr) {
      requests_.Prefetch(namespaces_.FindTenant(id, command.principal), acquire->request_id);
    }
  }
  resources_.Prefetch(hashes);
}

}  // namespace holdfast::core
