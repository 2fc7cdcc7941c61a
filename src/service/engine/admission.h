// The bounded queue in front of the engine. Renewals and keepalives have a lane of their own, with
// room that nothing else can take: when there is more than fits into a batch they go first, those
// with the least time left before the others, so that overload delays new locks and does not lose
// held ones. The takes of central pools have a third lane, which goes last and fills only a small
// part of a batch, so that a flood of them does not delay locks.
//
// Why nothing here grows without bound: every front has a limit of open requests, every lane has a
// limit, and what does not fit is refused at once with OVERLOADED, before anything was done. One
// tenant may fill only a part of the last two lanes, so its flood neither shuts the others out nor
// makes them wait for long.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/time.h"
#include "service/core/command.h"

namespace holdfast::engine {

using FrontId = std::uint32_t;

// Where a reply goes. Front 0: nowhere (the engine's own commands).
struct ReplyTo {
  FrontId front = 0;
  std::uint64_t tag = 0;
  friend bool operator==(const ReplyTo&, const ReplyTo&) = default;
  template <typename H>
  friend H AbslHashValue(H state, const ReplyTo& to) {
    return H::combine(std::move(state), to.front, to.tag);
  }
};

struct QueuedCommand {
  ReplyTo to;
  core::Command command;
};

struct AdmissionLimits {
  std::size_t renewals_max = 65'536;
  std::size_t others_max = 65'536;
  // These count the lines of takes. A batch may exceed its limit by the lines of one command.
  std::size_t take_lines_max = 65'536;
  std::size_t take_lines_per_batch = 1024;
};

// Divides the room of a lane among the tenants. A tenant can have all of it until a second one
// appears, and a quarter from then on.
class LaneRoom {
 public:
  explicit LaneRoom(std::size_t limit) : limit_(limit) {}

  // Returns false, and takes nothing, if the lane or the tenant's share has no room for `size`.
  bool Reserve(const std::string& tenant, std::size_t size);
  void Release(const std::string& tenant, std::size_t size);

 private:
  std::size_t limit_;
  std::size_t used_ = 0;
  absl::flat_hash_map<std::string, std::size_t> used_by_;  // It has no entry that is zero.
  std::optional<std::string> first_tenant_;
  bool is_shared_ = false;
};

// Pure; not thread-safe.
class Admission {
 public:
  explicit Admission(const AdmissionLimits& limits) : limits_(limits) {}

  // False when the command's lane has no room for it: nothing was taken. The engine's own commands
  // always fit: they are bounded by what they are about.
  bool Add(QueuedCommand&& queued);

  // Moves out what the next batch takes: at most `commands_max` commands and about `bytes_max`
  // bytes, always at least one if there is any. `time_left` is asked only when not everything fits.
  std::vector<QueuedCommand> Take(std::size_t commands_max, std::size_t bytes_max,
                                  const std::function<Duration(const core::Command&)>& time_left);

  // The requests of one front that wait.
  std::vector<ReplyTo> Of(FrontId front) const;
  // Everything, renewals first.
  std::vector<QueuedCommand> TakeAll();

  std::size_t size() const { return renewals_.size() + others_.size() + takes_.size(); }

  // Of the commands that are taken in the order of their arrival, which renewals and takes are not:
  // how many ever came, and how many of them were taken.
  std::uint64_t in_order() const { return in_order_; }
  std::uint64_t taken_in_order() const { return in_order_ - others_.size(); }

 private:
  // Moves the first command of a lane to `taken`, and frees its room.
  void MoveFirst(std::deque<QueuedCommand>& lane, std::vector<QueuedCommand>& taken);

  AdmissionLimits limits_;
  std::deque<QueuedCommand> renewals_;
  std::deque<QueuedCommand> others_;
  std::deque<QueuedCommand> takes_;
  LaneRoom others_room_{limits_.others_max};
  LaneRoom takes_room_{limits_.take_lines_max};
  std::uint64_t in_order_ = 0;
};

}  // namespace holdfast::engine
