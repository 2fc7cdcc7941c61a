// What the fronts of an agent have beside those of a server. There it matters over which connection
// a request came, and when that closes (docs/AGENT.md).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/engine/front.h"
#include "service/engine/watch_hub.h"

namespace holdfast::front {

// A connection that somebody else has accepted.
struct Arrival {
  int descriptor = -1;  // does not block; the front's from now on
  engine::ConnectionId connection = 0;
  bool on_socket = false;  // else over TCP
};

// Thread-safe.
class Agency {
 public:
  virtual ~Agency() = default;
  // Of a descriptor that gRPC was given, which tells nobody when it closes one.
  virtual Arrival ArrivalOf(int descriptor) = 0;
  // Replies may be delivered inside.
  virtual void Closed(engine::ConnectionId connection) = 0;
  // Lives as long as the agency.
  virtual engine::WatchHub& WatchesOf(const engine::Sender& sender,
                                      const std::string& name_space) = 0;
};

// The header Holdfast-Linger: a time such as 5s, or `forever`, which gives nothing.
Result<std::optional<Duration>> ReadLinger(std::string_view text);

}  // namespace holdfast::front
