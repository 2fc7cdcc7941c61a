// The processes behind an agent, as their connections: what each has, and whether its close may be
// taken for a release. A lease or session belongs to the connection that has last asked for it or
// renewed it. No I/O, no clock; not thread-safe.
#pragma once

#include <algorithm>
#include <map>
#include <set>
#include <unordered_map>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/engine/front.h"

namespace holdfast::sidecar {

using engine::ConnectionId;

// What a closed connection had.
struct Estate {
  std::map<Id128, Duration> tied;  // each with its linger
  // The longest that the agent has lately kept it waiting. A client that gives up on an answer may
  // close its connection and go on believing in its lease.
  Duration kept_waiting{};

  bool HasLetGo(Duration ttl) const {
    return kept_waiting < std::min<Duration>(ttl / 8, Seconds(1));
  }
};

class Processes {
 public:
  void Connected(ConnectionId id) { open_.try_emplace(id); }
  Estate Close(ConnectionId id, BootTime now);

  // It is that sender's from now on, or nobody's if that lingers for ever. False, and nothing is
  // changed, if it would be tied to a connection that has closed.
  bool Tie(const Id128& what, const engine::Sender& sender);
  void Untie(const Id128& what);

  // A request that does not wait for a lock, from its arrival to its end.
  void Begin(ConnectionId id, BootTime now);
  void End(ConnectionId id, BootTime arrived, BootTime now);
  // The agent has kept everybody waiting.
  void OnPause(Duration pause, BootTime now) { pause_.Note(pause, now); }

  std::size_t size() const { return open_.size(); }

 private:
  // The longest of the last seconds.
  class Slowness {
   public:
    void Note(Duration time, BootTime now);
    Duration Lately(BootTime now) const;

   private:
    Duration longest_{};
    BootTime at_{};
  };
  struct Connection {
    std::map<Id128, Duration> tied;
    std::multiset<BootTime> unanswered;
    Slowness slowness;
  };

  std::unordered_map<ConnectionId, Connection> open_;
  std::map<Id128, ConnectionId> owners_;
  Slowness pause_;
};

}  // namespace holdfast::sidecar
