// The table of the other members, with the digests that detect differences between two tables and
// the queue of updates that still have to be broadcast. It does no I/O and reads no clock.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/base/time.h"
#include "gossip/protocol/link.h"
#include "gossip/protocol/message.h"

namespace holdfast::gossip {

// A SplitMix64 generator. All randomness in gossip comes from one seed, so that a simulation run
// can be repeated.
class Random {
 public:
  explicit Random(std::uint64_t seed) : state_(seed) {}
  // Returns a number in [0, bound). `bound` must be positive.
  std::size_t Below(std::size_t bound);

 private:
  std::uint64_t state_;
};

// Returns a hash that is the same on all members and is never 0.
std::uint32_t HashName(const std::string& name);

// What this member knows about another one.
struct Peer {
  Update latest;
  BootTime since{};  // `latest` was applied at this time.
  Link link;
  std::uint32_t hash = 0;  // This is HashName of its name.
  // This rises with each queued broadcast, which supersedes the earlier ones.
  std::uint32_t broadcast_version = 0;
};

class MemberTable {
 public:
  static constexpr std::size_t kMaxMembers = 10'000;
  static constexpr std::size_t kBuckets = 128;

  explicit MemberTable(Random& random) : random_(random) {}

  // Returns null for an unknown name. The pointer stays valid until RemoveInactiveBefore runs.
  Peer* Find(const std::string& name);
  // Adds an unknown member. If the table is full, it first removes inactive members, and returns
  // null if that does not help.
  Peer* Add(const Update& update, BootTime now);
  // Replaces the peer's latest update. A new address or a comeback resets its link statistics.
  void Apply(Peer& peer, const Update& update, BootTime now);
  // Removes the members that have been dead or gone since before `time`.
  void RemoveInactiveBefore(BootTime time);
  // Adds the local member to the digests. A second call with the same arguments removes it.
  void ToggleSelf(std::uint32_t hash, std::uint64_t incarnation) {
    ToggleDigest(hash, incarnation);
  }

  // Returns all peers, in a random order that differs from member to member.
  const std::vector<Peer*>& all() const { return order_; }
  // Returns the number of peers that are alive or suspect.
  std::size_t live() const { return live_; }
  // Returns the next live peer in round-robin order, or null if there is none.
  Peer* NextProbeTarget();
  // Returns up to `count` distinct live peers other than `except`, which may be null.
  std::vector<Peer*> PickRandom(std::size_t count, const Peer* except);

  // The digests cover the names and incarnations of live members. Two members that know the same
  // have equal digests.
  const std::array<std::uint32_t, kBuckets>& buckets() const { return buckets_; }
  std::uint32_t digest() const { return digest_; }

  // Queues the peer's latest update. It is piggybacked on outgoing messages O(log N) times.
  void QueueBroadcast(Peer& peer);
  // Fills the free space of the message with the queued updates that were sent least often.
  void AddBroadcasts(Message& message);
  bool HasBroadcasts() const { return broadcast_count_ > 0; }

 private:
  struct Broadcast {
    Peer* peer;
    // The entry is obsolete if this differs from Peer::broadcast_version.
    std::uint32_t version;
  };
  void ToggleDigest(std::uint32_t hash, std::uint64_t incarnation);
  void UpdateTotals(const Peer& peer, bool is_added);

  Random& random_;
  // Never iterate over this map: its order is not deterministic.
  std::unordered_map<std::string, Peer> peers_;
  std::vector<Peer*> order_;
  std::size_t probe_index_ = 0;
  std::size_t live_ = 0;
  std::array<std::uint32_t, kBuckets> buckets_{};
  std::uint32_t digest_ = 0;
  // The index is the number of transmissions so far. Within each list the newest entry is last.
  std::vector<std::vector<Broadcast>> broadcasts_;
  std::size_t broadcast_count_ = 0;
};

}  // namespace holdfast::gossip
