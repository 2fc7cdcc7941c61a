// The shared holds of one resource, and what they use up: permits, slots and each other's limits.
// The rules H1 to H9 are in docs/reference/semantics.md.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/container/btree_map.h"
#include "common/base/time.h"
#include "service/core/locks/messages.h"
#include "service/core/slab.h"

namespace holdfast::core {

// The slot numbers that are in use. Memory grows with their count, and not with the highest.
class SlotNumbers {
 public:
  std::uint32_t LowestFree() const;
  bool Contains(std::uint32_t number) const;
  // The number must be free.
  void Take(std::uint32_t number);
  // The number must be in use.
  void Release(std::uint32_t number);

  bool operator==(const SlotNumbers&) const = default;

 private:
  // Each entry is a run of numbers from its key up to, but without, its value. Runs never touch.
  absl::btree_map<std::uint32_t, std::uint32_t> runs_;
};

// Every operation takes logarithmic time in the number of holds, unless it says otherwise.
class SharedHolds {
 public:
  struct Current {
    Slot lease = kNoSlot;
    SharedHold hold;
  };
  // The current holds by their tokens, and therefore the oldest first.
  using Holders = absl::btree_map<Token, Current>;
  // The holds that are in their lock-delay, by its end and their token.
  using Delays = absl::btree_map<std::pair<Timestamp, Token>, SharedHold>;

  // Whether every limit would still hold with this request (H2), and whether there would be at most
  // `holds_max` holds. Holds that are in their lock-delay count for both (H6).
  bool Fits(const Share& share, std::uint32_t holds_max) const;
  bool IsFull(std::uint32_t holds_max) const {
    return current_.size() + delays_.size() >= holds_max;
  }

  // Adds a hold that fits, and gives it its generation (H7) and its slot (H8). The token must be
  // higher than all earlier ones.
  void Add(Token token, Slot lease, const Share& share);
  // Ends a current hold. With `delay_until`, it keeps what it uses until EndFirstDelay (H6).
  SharedHold Remove(Token token, std::optional<Timestamp> delay_until);
  // There must be a delay.
  void EndFirstDelay();
  // Makes the next hold start a generation, even if others remain.
  void EndGeneration() { generation_ = 0; }

  // These add what a snapshot has. They return false if it contradicts what is there already.
  bool RestoreHolder(Token token, const Current& current);
  bool RestoreDelay(Timestamp until, Token token, const SharedHold& hold);
  void RestoreGeneration(Token generation) { generation_ = generation; }

  const Holders& current() const { return current_; }
  const Delays& delays() const { return delays_; }
  std::uint32_t holders() const { return static_cast<std::uint32_t>(current_.size()); }
  bool empty() const { return current_.empty() && delays_.empty(); }
  // The generation that the next hold joins, or 0 if it starts one.
  Token generation() const { return generation_; }
  SharingView View() const;

  // Recounts everything. Returns what is wrong, or null. It takes linear time.
  const char* FindInconsistency() const;

 private:
  // Returns 0 if no hold has a limit.
  std::uint32_t LowestLimit() const { return limits_.empty() ? 0 : limits_.begin()->first; }
  bool KeepsLimits(const Share& share) const;
  bool MayRestore(const SharedHold& hold) const;
  void Reserve(const SharedHold& hold);
  void Unreserve(const SharedHold& hold);

  Holders current_;
  Delays delays_;
  Token generation_ = 0;
  // These three cover both the current holds and those in their lock-delay.
  std::uint32_t permits_ = 0;
  absl::btree_map<std::uint32_t, std::uint32_t> limits_;  // How many holds have each limit.
  SlotNumbers slots_;
};

}  // namespace holdfast::core
