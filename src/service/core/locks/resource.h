// The data of locks, as plain structs. Resources, Holds and WaitQueues each keep one kind of them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "common/base/id.h"
#include "service/core/locks/shared_holds.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/outcome.h"
#include "service/core/slab.h"

namespace holdfast::core {

struct Lease {
  Id128 id{};
  Token token = 0;
  std::string owner;
  std::vector<MetadataEntry> metadata;
  Duration ttl{};
  Duration promise{};  // length of the current promise: the ttl, or less while provisional
  Timestamp granted_at{};
  Timestamp renewed_at{};
  Timestamp deadline{};  // of its own promise; on a session only while provisional or frozen
  Timestamp timer_at{};  // of its timer, which may be earlier than the deadline
  WallTime since{};
  std::string reason;  // revoking: the administrator's words
  std::string value;   // of an election
  Slot resource = kNoSlot;
  Slot tenant = kNoSlot;
  Slot session = kNoSlot;  // its deadline is the session's, unless frozen
  SlotLink on_session;
  SlotLink by_age;  // Among all leases; see Holds::by_age.
  bool has_timer = false;
  bool provisional = false;
  bool revoking = false;
  bool frozen = false;  // on a session, but the session's keepalives do not extend it any more
};

struct Waiter {
  WaiterId id = 0;
  Slot resource = kNoSlot;
  Slot tenant = kNoSlot;
  Slot session = kNoSlot;
  Slot record = kNoSlot;  // its remembered request
  std::string owner;
  std::vector<MetadataEntry> metadata;
  std::string value;  // of a campaign
  std::optional<Share> share;
  Duration ttl{};
  Id128 lease_id{};  // what its lease will be called
  Timestamp queued_at{};
  Timestamp deadline{};  // of its patience
  std::uint64_t attachment = 1;
  bool attached = true;
  Timestamp detach_at{};  // detached: when it is removed
  SlotLink in_queue;
  SlotLink on_session;
};

// The place of a queue among all queues: the longest first, and then the one with the oldest
// waiter. Unlike a slot, it is the same on every node.
struct QueueRank {
  std::uint32_t length = 0;
  WaiterId first_waiter = 0;

  bool operator<(const QueueRank& other) const {
    return length != other.length ? length > other.length : first_waiter < other.first_waiter;
  }
};

struct WaitQueue {
  QueueRank rank;
  SlotList all;  // in log order
  absl::btree_set<std::pair<WaiterId, Slot>>
      attached;               // who can be granted, first in log order first
  WaiterId postponed_at = 0;  // The waiter at which its hand-over was postponed, or 0.
};

struct alignas(64) Resource {  // of a cache line, since each look-up fetches it from memory
  std::string name;
  std::uint64_t hash = 0;  // of namespace and name, for the index
  NamespaceId name_space = 0;
  // At most one of `lease`, `delayed` and `shared` is set (H1). Most resources have none of them,
  // and are kept only for their history.
  Slot lease = kNoSlot;  // The exclusive hold.
  std::unique_ptr<SharedHolds> shared;
  std::unique_ptr<std::string> key_value;  // while it is held as a key (core/keys)
  std::unique_ptr<WaitQueue> queue;        // only while somebody waits
  Timestamp delay_until{};
  Token last_token = 0;
  std::uint64_t last_transition = 0;  // position in History; 0: none
  std::uint32_t transitions = 0;      // how many History still holds
  std::uint32_t unsorted_at = 0;      // It is 0 once NameOrder has sorted the resource.
  bool delayed = false;               // The lock-delay after an exclusive hold is running.
  bool of_kubernetes = false;         // It is held through a Lease object (core/kubernetes).

  bool held() const { return lease != kNoSlot || (shared != nullptr && shared->holders() > 0); }
  // Whether it has neither a hold nor a lock-delay.
  bool is_free() const { return lease == kNoSlot && !delayed && shared == nullptr; }
  bool in_use() const { return !is_free() || queue != nullptr; }
  std::uint32_t queue_length() const { return queue == nullptr ? 0 : queue->all.size; }
};
static_assert(sizeof(Resource) <= 128, "a resource takes two cache lines");

using ResourceKey = std::pair<NamespaceId, std::string>;
using ResourceKeyView = std::pair<NamespaceId, std::string_view>;
struct LessResourceKey {
  using is_transparent = void;
  bool operator()(const ResourceKeyView& a, const ResourceKeyView& b) const { return a < b; }
};
using ResourcesByName = absl::btree_map<ResourceKey, Slot, LessResourceKey>;

}  // namespace holdfast::core
