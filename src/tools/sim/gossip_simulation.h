// Simulates a group of members that run the production gossip protocol in virtual time. The network
// can lose, delay, replay and partition messages, and machines can stall or crash.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gossip/protocol/keyring.h"
#include "gossip/protocol/membership.h"
#include "tools/scheduler/dice.h"
#include "tools/scheduler/scheduler.h"

namespace holdfast::sim {

class GossipSimulation {
 public:
  // The first members are the seeds and the nodes. The rest are agents.
  static constexpr std::size_t kSeeds = 3;

  // The fault rates are per thousand datagrams.
  struct Network {
    int lost = 0;
    int replayed = 0;  // A replayed datagram arrives again up to 30 seconds later.
    std::size_t regions = 1;
    Duration between_regions = Millis(75);  // This is the one-way latency.
    // This optional function drops the datagrams for which it returns true.
    std::function<bool(std::size_t from, std::size_t to)> is_partitioned;
  };

  GossipSimulation(std::uint64_t seed, std::size_t members);

  std::size_t size() const { return hosts_.size(); }
  static std::string NameOf(std::size_t member);
  // Returns the member's index, given its name or its address.
  static std::size_t IndexOf(const std::string& name);

  void Start(std::size_t member);
  void Kill(std::size_t member);
  // Pauses the member. Its incoming datagrams are queued meanwhile.
  void Stall(std::size_t member, Duration duration);
  void DeleteIncarnationFile(std::size_t member) { hosts_[member].stored_incarnation = 0; }
  // Sets the contents of the member's key file. A member without keys does not sign, which saves
  // most of the CPU time of a large simulation.
  void SetKeys(std::size_t member, const std::string& lines);

  bool IsUp(std::size_t member) const { return hosts_[member].membership != nullptr; }
  gossip::Membership& At(std::size_t member) { return *hosts_[member].membership; }
  // Returns whether every running member considers exactly the running members live.
  bool HasConverged() const;
  std::uint64_t bytes_sent(std::size_t member) const { return hosts_[member].bytes_sent; }

  Scheduler& scheduler() { return scheduler_; }
  Dice& dice() { return dice_; }

  Network network;
  // This optional callback runs when a member applies an update about another one.
  std::function<void(std::size_t member, const gossip::Update&)> on_change;

 private:
  struct Host {
    std::unique_ptr<gossip::Membership> membership;
    std::optional<gossip::Keyring> keys;
    std::uint64_t stored_incarnation = 0;
    std::vector<bool> believes_live;
    // This counts the entries of `believes_live` that are wrong.
    std::size_t wrong_beliefs = 0;
    std::vector<std::string> socket;
    BootTime stalled_until{};
    BootTime wake_at = BootTime::max();
    std::uint64_t bytes_sent = 0;
  };

  void ScheduleWake(std::size_t member, BootTime at);
  void RunMember(std::size_t member);
  void Send(std::size_t from, gossip::Packet&& packet);
  void UpdateWrongBeliefs(std::size_t member);

  Scheduler scheduler_;
  Dice dice_;
  std::vector<Host> hosts_;
};

}  // namespace holdfast::sim
