// What the fronts need in addition when they run inside an agent. An agent releases the locks of a
// process when its connection closes (docs/guides/agent.md), so it must know over which connection
// each request came, and when that connection closes. At a server the fronts have no such hooks.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/engine/front.h"
#include "service/engine/watch_hub.h"

namespace holdfast::front {

// A connection that the agent has accepted and hands to a front.
struct AcceptedConnection {
  int descriptor = -1;  // It is non-blocking, and the front has to close it.
  engine::ConnectionId connection = 0;
  bool on_socket = false;  // True for the agent's Unix socket, false for TCP.
};

// Implementations must be thread-safe.
class AgentHooks {
 public:
  virtual ~AgentHooks() = default;
  // Reports that a connection has closed. Replies may be delivered inside this call.
  virtual void OnConnectionClosed(engine::ConnectionId connection) = 0;
  // Returns the hub with the events of a namespace that this sender may see. The caller must
  // subscribe at once, because a hub that stays without watchers is dropped.
  virtual engine::WatchHub& WatchesOf(const engine::Sender& sender,
                                      const std::string& name_space) = 0;
};

// Parses the linger of a client, which is how long the agent keeps its locks after its connection
// has closed. The text is a duration such as "5s", or "forever", which gives an empty optional.
Result<std::optional<Duration>> ParseLinger(std::string_view text);

}  // namespace holdfast::front
