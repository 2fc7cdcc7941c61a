// Decides whether a listener may take another connection. Every listener has one.
//
// The kernel always hands out the lowest free descriptor. A new connection with a number in the
// reserve (descriptors.h) therefore shows that all lower numbers are in use, and is refused. This
// rule needs no count of open descriptors, so it also works for gRPC, which closes connections
// without telling anybody, and it accounts for whatever files the process has open.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <string_view>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::net {

// How long a client has to authenticate, where the listener requires it.
inline constexpr Duration kAuthenticationTimeout = Seconds(10);
// How long a client has to finish a request that it has begun, or to read a response.
inline constexpr Duration kSlowClientTimeout = Seconds(10);
// How long a listener waits after accept() has failed for lack of resources.
inline constexpr Duration kAcceptRetryDelay = Millis(100);

// A listener may use this many eighths of the reserve. So when the clients of one listener have
// taken all that they can, those of a higher priority still get in.
enum class Priority : std::uint8_t {
  kLow = 0,      // RESP, and the only listener of a program
  kNormal = 1,   // gRPC
  kHigh = 2,     // listeners with health checks and metrics
  kHighest = 4,  // the other nodes of a cluster
};

// An eighth of each limit on connections, streams and calls is reserved for short requests, such as
// probes and renewals. Returns the rest, which requests that wait may fill.
constexpr std::size_t LimitWithoutReserve(std::size_t limit) {
  return limit <= 1 ? limit : limit - 1 - (limit - 1) / 8;
}

// The methods are thread-safe if the callbacks in the options are.
class ConnectionLimiter {
 public:
  struct Options {
    // Names the listener in logs and metrics.
    std::string listener;
    Priority priority = Priority::kLow;
    // The configured limit, which needs `count_open`.
    std::size_t max_connections = std::numeric_limits<std::size_t>::max();
    // A proxy needs two descriptors for each client. The limit is lowered until they all fit.
    std::size_t descriptors_per_connection = 1;
    // Returns the number of open connections of the listener.
    std::function<std::size_t()> count_open = {};
    // Closes a connection that holds nothing, and returns false if there is none. Optional.
    std::function<bool()> close_idle = {};
    // Returns whether a full listener will soon have room, so that Accept should wait. Optional.
    std::function<bool()> expects_room = {};
    // Returns whether the listener is behind with earlier connections, so that Accept should wait.
    // Optional.
    std::function<bool()> is_busy = {};
    // Returns the bytes that give a refused client the reason. Optional.
    std::function<std::string(const std::string& reason)> refusal = {};
  };

  struct Accepted {
    // The new connection, which is non-blocking and belongs to the caller; -1 if there is none.
    int descriptor = -1;
    // The listener must wait for kAcceptRetryDelay, because its socket stays readable.
    bool retry_later = false;
  };

  explicit ConnectionLimiter(Options options);

  // Takes one connection from a non-blocking listening socket, and passes it to Admit.
  Accepted Accept(int listening_socket) const;

  // Takes ownership of a connection. Returns it, possibly under another number, or refuses it and
  // returns -1.
  int Admit(int descriptor) const;

  // Returns whether a connection that has been admitted, but is not counted as open yet, is beyond
  // LimitWithoutReserve of the connections or of the descriptors.
  bool NeedsReserve(int descriptor) const;

  // Refuses and closes a connection that exceeds a limit which the listener checks itself.
  void Refuse(int descriptor, const std::string& reason) const;

  // Logs and counts that the listener closed a connection. `waiting_for` is, say, "a request".
  void RecordTimeout(const char* waiting_for) const;

  // The lowest descriptor number that a connection of this priority must not have.
  static int DescriptorCeiling(Priority priority);

  // The counters of all listeners of the process in Prometheus's text format. Each name begins
  // with `prefix`, such as "holdfast_agent_".
  static std::string Metrics(std::string_view prefix);

 private:
  struct Counters;
  struct Registry;

  std::size_t MaxConnections() const;
  bool IsFull() const;
  bool CloseIdle() const;
  void SendRefusal(int descriptor, const std::string& reason) const;

  const Options options_;
  // All listeners with this name share the counters, which live as long as the process.
  Counters& counters_;
};

}  // namespace holdfast::net
