// Decides whether a listener may take another connection. Every listener has one.
//
// The kernel always hands out the lowest free descriptor. A new connection with a number in the
// reserve (descriptors.h) therefore shows that all lower numbers are in use, and is refused. This
// rule needs no count of open descriptors, so it also works for gRPC, which closes connections
// without telling anybody, and it accounts for whatever files the process has open.
//
// A listener tracks each connection until its client has authenticated. Where no credentials are
// required, a first request counts as that. The limiter evicts tracked connections when it needs
// their places, descriptors or memory (eviction_queue.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/time.h"
#include "common/net/eviction_queue.h"
#include "holdfast/result.h"

namespace holdfast::net {

// How long a client has to authenticate, where the listener requires it.
inline constexpr Duration kAuthenticationTimeout = Seconds(10);
// How long a client has to finish a request that it has begun, or to read a response.
inline constexpr Duration kSlowClientTimeout = Seconds(10);
// How long an HTTP connection may stay idle. A load balancer answers with 502 if the server closes
// a connection just as it is reused, so this exceeds the 600 s for which cloud balancers keep
// theirs.
inline constexpr Duration kHttpIdleTimeout = Seconds(620);
// The same, if the listener is short of places or the connection is evictable.
inline constexpr Duration kShortHttpIdleTimeout = Seconds(60);
// How long a listener waits after accept() has failed for lack of resources.
inline constexpr Duration kAcceptRetryDelay = Millis(100);

// The memory that all unauthenticated connections of a listener may have together.
inline constexpr std::size_t kUnauthenticatedBytesMax = std::size_t{64} << 20U;

// These estimate the memory of OpenSSL for one connection. It allocates the announced size of a
// handshake message, up to 128 KiB, as soon as the first bytes of that message have arrived.
inline constexpr std::size_t kTlsUnusedSessionBytes = std::size_t{10} << 10U;
inline constexpr std::size_t kTlsSessionBytes = std::size_t{24} << 10U;
inline constexpr std::size_t kTlsHandshakeBytes = std::size_t{56} << 10U;
inline constexpr std::size_t kTlsPartialMessageBytes = std::size_t{224} << 10U;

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
    std::size_t max_unauthenticated_bytes = kUnauthenticatedBytesMax;
    // Returns the number of open connections of the listener.
    std::function<std::size_t()> count_open = {};
    // Closes a connection that holds nothing, and returns false if there is none. Optional.
    std::function<bool()> close_idle = {};
    // Returns whether a full listener will soon have room, so that Accept should wait. Optional.
    std::function<bool()> expects_room = {};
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

  // Makes a connection evictable for as long as the result lives. `bytes` is its memory so far. An
  // eviction shuts the socket down, and its owner must then close it.
  std::unique_ptr<EvictionQueue::Entry> Track(int descriptor, std::size_t bytes) const;

  // Returns whether a tracked connection, once it is no longer evictable, is beyond
  // LimitWithoutReserve of the connections or of the descriptors.
  bool NeedsReserve(int descriptor) const;

  // Refuses and closes a connection that exceeds a limit which the listener checks itself.
  void Refuse(int descriptor, const std::string& reason) const;

  // Logs and counts that the listener closed a connection. `waiting_for` is, say, "a request".
  void RecordTimeout(const char* waiting_for) const;

  // The lowest descriptor number that a connection of this priority must not have.
  static int DescriptorCeiling(Priority priority);
  // From this descriptor number on, listeners evict connections to keep descriptors free.
  static int ShortageThreshold() { return DescriptorCeiling(Priority::kLow) / 4 * 3; }

  // The counters of all listeners of the process in Prometheus's text format. Each name begins
  // with `prefix`, such as "holdfast_agent_".
  static std::string Metrics(std::string_view prefix);

 private:
  struct Counters;
  struct Registry;

  std::size_t MaxConnections() const;
  bool IsFull() const;
  // Returns whether a new connection should stay in the backlog for now.
  bool MustWait(int listening_socket) const;
  // Evicts connections if `lowest_free` shows that descriptors are short. Returns whether they are.
  bool EvictForDescriptors(int lowest_free) const;
  bool CloseIdle() const;
  void SendRefusal(int descriptor, const std::string& reason) const;

  const Options options_;
  // All listeners with this name share the counters, which live as long as the process.
  Counters& counters_;
  const std::shared_ptr<EvictionQueue> evictable_;
};

}  // namespace holdfast::net
