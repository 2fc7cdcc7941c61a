// Limits how many pipelined takes the connections of one RESP front execute in a turn of its event
// loop. A turn ends only when nothing is left to execute, and sockets are read between turns.
// Without a limit, a lock request would wait for every take that other clients have already sent.
// No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

namespace holdfast::resp {

class TakePacer {
 public:
  // The connections share this many takes in a turn. Each connection also gets its first one.
  static constexpr std::size_t kTakesPerTurn = 128;

  // Counts the takes of one connection in its most recent turn.
  struct Usage {
    std::uint64_t turn = 0;
    std::size_t takes = 0;
  };

  bool HasRoom(const Usage& usage) const {
    return usage.turn != turn_ || (usage.takes < share_ && takes_ < kTakesPerTurn);
  }
  // Counts a take. HasRoom must be true.
  void Count(Usage& usage);
  // Runs `wake` when this turn ends. It must stay safe to call if its connection closes before.
  void WakeAfterTurn(const std::function<void()>& wake) { wakes_.push_back(wake); }
  // Divides the next turn equally among the connections that took in this one. Returns whether a
  // connection is waiting, in which case the next turn must begin without waiting for input.
  [[nodiscard]] bool EndTurn();

 private:
  std::uint64_t turn_ = 1;
  std::size_t share_ = kTakesPerTurn;
  std::size_t takes_ = 0;
  std::size_t connections_ = 0;
  std::vector<std::function<void()>> wakes_;
};

}  // namespace holdfast::resp
