// The holds and lock-delays of one lock, as its events show them. It is deliberately naive: every
// question is answered by counting all of them, so that it shares no mistake with the core.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/core/locks/messages.h"

namespace holdfast::check {

// What a request asks for.
struct Claim {
  Id128 session{};
  std::optional<core::Share> share = {};
  // The number of recoveries that came before the request in the log.
  std::uint64_t recoveries = 0;
  Timestamp asked_at{};
};

// A history does not show the exact end of a lock-delay, only a range for it.
struct DelayRange {
  Timestamp earliest_end = Timestamp::min();
  Timestamp latest_end{};
};

class Occupancy {
 public:
  struct Hold {
    Id128 lease{};
    core::Token token = 0;
    Claim claim;
    std::optional<std::uint32_t> slot = {};
    core::Token generation = 0;            // It is 0 for an exclusive hold.
    std::optional<DelayRange> delay = {};  // It is set once the hold has ended.
  };

  // Returns the rule that a grant would break (H1, H2, H6), or an empty text. It counts the
  // lock-delays that certainly run at `now`.
  std::string WhyNotFit(const std::optional<core::Share>& share, std::uint32_t holders_max,
                        Timestamp now) const;
  // Returns whether the request fits even if every lock-delay lasts as long as it can.
  bool SurelyFits(const std::optional<core::Share>& share, std::uint32_t holders_max) const;
  // Returns the rule that is broken if a new hold gets this slot (H8), or an empty text.
  std::string WhyNotSlot(const core::Share& share, std::optional<std::uint32_t> slot,
                         Timestamp now) const;

  // Adds a current hold, and returns it with its generation (H7).
  const Hold& Add(Hold hold);
  // Ends a current hold. With a delay, it keeps counting.
  void End(const Id128& lease, std::optional<DelayRange> delay);
  // Forgets the lock-delays that have certainly ended before `now`.
  void ForgetDelaysBefore(Timestamp now);
  // From now on, none of the lock-delays has to run any longer.
  void WaiveDelays();

  // Returns null unless the lease is a current hold.
  const Hold* Find(const Id128& lease) const;
  bool IsSurelyDelayed(Timestamp now) const;
  // The oldest comes first.
  const std::vector<Hold>& current() const { return current_; }
  bool empty() const { return current_.empty() && delayed_.empty(); }

 private:
  // Calls `visit` with each current hold, and with each delayed one that certainly counts at `now`.
  // At Timestamp::min() those are all that may still count.
  template <typename Visit>
  void ForEachCounted(Timestamp now, const Visit& visit) const;

  std::vector<Hold> current_;
  std::vector<Hold> delayed_;
  // The latest generation, and the number of recoveries before it began.
  core::Token generation_ = 0;
  std::uint64_t generation_recoveries_ = 0;
};

}  // namespace holdfast::check
