#include "service/core/locks/indexes.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::core {

void LockIndexes::AddHeld(Slot slot) {
  PushBack<Resource, &Resource::by_age>(resources_, by_age_, slot);
  if (!resources_[slot].lease->value.empty()) {
    OnValueChanged(slot);
  }
}

void LockIndexes::RemoveHeld(Slot slot) {
  Unlink<Resource, &Resource::by_age>(resources_, by_age_, slot);
  if (!resources_[slot].lease->value.empty()) {
    RemoveElection(resources_[slot]);
  }
}

void LockIndexes::OnValueChanged(Slot slot) {
  const Resource& resource = resources_[slot];
  HF_CHECK(resource.held, "only a holder proclaims a value");
  if (resource.lease->value.empty()) {
    RemoveElection(resource);
  } else {
    elections_.emplace(ResourceKey(resource.name_space, resource.name), slot);
  }
}

void LockIndexes::RemoveElection(const Resource& resource) {
  elections_.erase(ResourceKeyView(resource.name_space, resource.name));
}

void LockIndexes::OnQueueChanged(Slot slot) {
  WaitQueue& queue = *resources_[slot].queue;
  if (queue.rank.length > 0) {
    const bool was_indexed = queues_.erase(queue.rank) == 1;
    HF_CHECK(was_indexed, "every queue is indexed under its length");
  }
  if (!queue.all.empty()) {
    queue.rank = {queue.all.size, waiters_[queue.all.first].id};
    queues_.emplace(queue.rank, slot);
  }
}

void LockIndexes::OnDelayChanged(Slot slot) {
  if (resources_[slot].delayed) {
    delayed_.insert(slot);
  } else {
    delayed_.erase(slot);
  }
}

std::vector<Slot> LockIndexes::ListInUse() const {
  std::vector<Slot> slots(delayed_.begin(), delayed_.end());
  for (Slot at = by_age_.first; at != kNoSlot; at = resources_[at].by_age.next) {
    slots.push_back(at);
  }
  for (const auto& [rank, slot] : queues_) {
    if (!resources_[slot].held && !resources_[slot].delayed) {
      slots.push_back(slot);
    }
  }
  return slots;
}

void LockIndexes::Build(const std::vector<Slot>& all) {
  HF_CHECK(by_age_.empty() && queues_.empty(), "the indexes are built only once");
  std::vector<std::pair<Token, Slot>> held;
  for (const Slot slot : all) {
    const Resource& resource = resources_[slot];
    if (resource.held) {
      held.emplace_back(resource.lease->token, slot);
    }
    if (resource.queue != nullptr) {
      OnQueueChanged(slot);
    }
    OnDelayChanged(slot);
  }
  std::sort(held.begin(), held.end());
  for (const auto& [token, slot] : held) {
    AddHeld(slot);
  }
}

std::string LockIndexes::FindInconsistency(const std::vector<Slot>& all) const {
  std::size_t held = 0;
  std::size_t queues = 0;
  std::size_t elections = 0;
  std::size_t delayed = 0;
  for (const Slot slot : all) {
    const Resource& resource = resources_[slot];
    held += resource.held ? 1 : 0;
    queues += resource.queue != nullptr ? 1 : 0;
    delayed += resource.delayed ? 1 : 0;
    const bool is_election = resource.held && !resource.lease->value.empty();
    elections += is_election ? 1 : 0;
    if ((resource.queue != nullptr &&
         !queues_.contains({resource.queue->all.size, waiters_[resource.queue->all.first].id})) ||
        (is_election &&
         !elections_.contains(ResourceKeyView(resource.name_space, resource.name))) ||
        (resource.delayed && !delayed_.contains(slot))) {
      return resource.name + " is missing from an index";
    }
  }
  if (held != by_age_.size || queues != queues_.size() || elections != elections_.size() ||
      delayed != delayed_.size()) {
    return "an index of the locks has the wrong size";
  }
  Token previous = 0;
  for (Slot at = by_age_.first; at != kNoSlot; at = resources_[at].by_age.next) {
    const Resource& resource = resources_[at];
    if (!resource.held || std::exchange(previous, resource.lease->token) >= resource.lease->token) {
      return resource.name + " is out of place in the list of held locks";
    }
  }
  return {};
}

}  // namespace holdfast::core
