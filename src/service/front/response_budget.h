// Bounds the memory of the large responses of one front, from the moment their query may run until
// the client has read them. A request that does not fit waits for room.
//
// Callers are told apart by identity and not by address, because behind a proxy they all have the
// same address. This is a state machine without I/O, and is not thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/base/time.h"

namespace holdfast::front {

class ResponseBudget {
 public:
  static constexpr std::size_t kTotalBytes = std::size_t{64} << 20U;
  static constexpr std::size_t kCallerBytes = std::size_t{32} << 20U;
  // A request that has found no room for this long is refused.
  static constexpr Duration kWaitMax = Seconds(10);
  // While requests wait, a response that has been unread for this long is reported as stalled.
  static constexpr Duration kReadMax = Seconds(5);
  // While has_waiting() is true, Advance should be called at this interval.
  static constexpr Duration kCheckInterval = Millis(250);

  // Identifies a call, which has at most one large response at a time.
  using Owner = void*;

  struct Decisions {
    std::vector<Owner> admitted;  // These may run their query now.
    std::vector<Owner> refused;   // These are forgotten.
    std::vector<Owner> stalled;   // These keep their room until they are released.
  };

  // Asks for room for a response of at most about `bytes`. An owner that was admitted and has not
  // called Charge yet keeps its room, and is admitted again for the next page of that response.
  void Reserve(Owner owner, const std::string& caller, std::size_t bytes, BootTime now);
  // Replaces the reservation by the real size of the response, which is now being sent.
  void Charge(Owner owner, std::size_t bytes, BootTime now);
  // Gives up the room or the place in the queue, if the owner has either.
  void Release(Owner owner);

  Decisions Advance(BootTime now);

  bool has_waiting() const { return !waiting_.empty(); }
  // Whether Advance may admit a request now.
  bool can_admit() const { return has_waiting() && has_changed_; }
  std::size_t used_bytes() const { return used_bytes_; }

 private:
  struct Entry {
    std::string caller;
    std::size_t bytes = 0;
    bool has_room = false;
    BootTime waiting_since{};
    std::optional<std::list<Owner>::iterator> place = {};  // Its place in `waiting_`.
    std::optional<BootTime> unread_since = {};
  };

  // Admits the waiting requests that fit, in the order of their arrival.
  void Admit(bool only_idle_callers, std::vector<Owner>& admitted);
  void FindOverdue(BootTime now, Decisions& decisions);
  void TakeRoom(Entry& entry);
  void FreeRoom(Entry& entry);

  std::unordered_map<Owner, Entry> entries_;
  std::list<Owner> waiting_;
  // It has no entry for a caller that uses no room.
  std::map<std::string, std::size_t, std::less<>> used_by_caller_;
  std::size_t used_bytes_ = 0;
  bool has_changed_ = false;
  BootTime next_check_{};
};

}  // namespace holdfast::front
