// Members that gossip with the production code, over a network that loses, delays, repeats and
// cuts, on machines that stall.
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

class Company {
 public:
  static constexpr std::size_t kSeeds = 3;  // the first members; they are the nodes

  // Shares are per thousand datagrams.
  struct Network {
    int lost = 0;
    int replayed = 0;  // once more, up to half a minute later
    std::size_t regions = 1;
    Duration between_regions = Millis(75);                         // one way
    std::function<bool(std::size_t from, std::size_t to)> is_cut;  // may be empty
  };

  Company(std::uint64_t seed, std::size_t members);

  std::size_t size() const { return hosts_.size(); }
  static std::string NameOf(std::size_t member);
  static std::size_t NumberOf(const std::string& name);

  void Start(std::size_t member);
  void Kill(std::size_t member);
  // Nothing of it runs, its datagrams wait.
  void Stall(std::size_t member, Duration duration);
  void LoseFile(std::size_t member) { hosts_[member].file = 0; }
  // Without keys nothing is signed, which takes most of the time of a large company.
  void SetKeys(std::size_t member, const std::string& lines);

  bool IsUp(std::size_t member) const { return hosts_[member].membership != nullptr; }
  gossip::Membership& At(std::size_t member) { return *hosts_[member].membership; }
  // Whether each member that is up has just those for live that are.
  bool Agrees() const;
  std::uint64_t bytes_sent(std::size_t member) const { return hosts_[member].bytes_sent; }

  Scheduler& scheduler() { return scheduler_; }
  Dice& dice() { return dice_; }

  Network network;
  // A member believes something new. May be empty.
  std::function<void(std::size_t member, const gossip::Rumour&)> on_change;

 private:
  struct Host {
    std::unique_ptr<gossip::Membership> membership;
    std::optional<gossip::Keys> keys;
    std::uint64_t file = 0;  // its incarnation
    std::vector<bool> believes_live;
    std::size_t wrong = 0;  // of them
    std::vector<std::string> socket;
    BootTime stalled_until{};
    BootTime turn_at = BootTime::max();
    std::uint64_t bytes_sent = 0;
  };

  void TurnAt(std::size_t member, BootTime at);
  void Turn(std::size_t member);
  void Send(std::size_t from, gossip::Packet&& packet);
  void NoteUpOrDown(std::size_t member);

  Scheduler scheduler_;
  Dice dice_;
  std::vector<Host> hosts_;
};

}  // namespace holdfast::sim
