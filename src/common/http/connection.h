// One connection of an HttpServer, with all that does not depend on the version of HTTP: the
// handshake, the input buffer, the authentication timeout and the orderly close. A Session speaks
// the protocol. This header is internal to the server.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "common/base/clock.h"
#include "common/http/http_server.h"
#include "common/http/transport.h"
#include "common/net/connection_limiter.h"

namespace holdfast::http {

// The part of a server that its connections use.
struct ServerState {
  const ServerOptions options;
  Clock& clock;
  RequestHandler* handler = nullptr;
  // The open connections. Each inserts and removes itself.
  std::unordered_set<std::shared_ptr<Connection>> connections = {};
  // The connections that have asked for a call of Flush.
  std::vector<std::shared_ptr<Connection>> unflushed = {};
  // The value of the Date field, which is refreshed at each check of the timeouts.
  std::string date = {};
  // Empty until the server begins to stop.
  std::optional<BootTime> stopping_since = {};
  // The planned time between the last two checks of the timeouts, without any stall of the server.
  Duration check_interval = options.timeout_check_interval;
};

// The part of a listener that its connections use.
struct ListenerState {
  const ListenerOptions options;
  const net::ConnectionLimiter limiter;
  // The thread that accepts a connection counts it, and the connection's own takes it off.
  std::atomic<std::size_t> connections = 0;
};

// What the listener that has accepted a connection gives to it.
struct Admission {
  // It is null once the client has authenticated or, if it need not, has sent the head of a
  // request.
  std::shared_ptr<net::EvictionQueue::Entry> eviction = nullptr;
  // Returns whether the listener has no room left but its reserve (net::LimitWithoutReserve).
  std::function<bool()> is_crowded = [] { return false; };
  // The connection comes from that reserve (ListenerOptions::keeps_reserve).
  bool is_reserved = false;
};

// The state machine of one version of HTTP. The events are those of Transport, and the other
// methods those of Connection. Once the connection lingers or is closed, only OnClosed is called.
class Session {
 public:
  virtual ~Session() = default;

  virtual void OnInput() = 0;
  virtual void OnReadFailed(bool is_end_of_input) = 0;
  virtual void OnWritten() = 0;
  virtual void OnResumed() = 0;
  virtual void OnClosed() = 0;

  virtual void Flush() {}
  virtual void Drain() = 0;
  virtual void Stop() {}
  virtual void CheckTimeouts(BootTime now) = 0;
  // Estimates the memory that counts against the limit for unauthenticated connections.
  virtual std::size_t MemoryBytes() const = 0;
  // Returns since when the request that is only partly here has been arriving, if there is one.
  virtual std::optional<BootTime> receiving_since() const { return std::nullopt; }
  virtual std::optional<BootTime> idle_since() const { return std::nullopt; }
};

std::unique_ptr<Session> MakeHttp1Session(Connection& connection);

// The caller of each method must hold a shared_ptr to the connection.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(ServerState& server, ListenerState& listener, std::unique_ptr<Transport> transport,
             ClientInfo client, Admission admission);

  // The server calls the following methods.
  void Start();
  // Sends the output that has been collected since FlushLater.
  void Flush();
  // Closes the connection as soon as that loses no request.
  void Drain();
  void Stop();
  // Closes the connection if it has exceeded a timeout, and reports quiet streams.
  void CheckTimeouts(BootTime now);
  // Returns since when it has had no part of a request. HTTP/2 reports nothing here, because its
  // session must send GOAWAY first.
  std::optional<BootTime> idle_since() const;
  // It may be called more than once.
  void Close();

  // The transport calls the following methods.
  void OnEstablished();
  void OnRead(std::size_t bytes);
  void OnReadFailed(bool is_end_of_input);
  void OnWritten();
  void OnResumed();
  // Tells the listener how much memory an evictable connection has.
  void ReportMemory();

  // The session calls the remaining methods. Read does nothing while a read is pending.
  void Read();
  bool is_reading() const { return is_reading_; }
  std::string_view input() const { return {input_.data(), input_size_}; }
  bool is_input_full() const { return input_size_ == MaxInputBytes(); }
  void Consume(std::size_t bytes);
  void FlushLater();
  // Stops sending, and discards input until the client closes (ServerOptions::linger_timeout).
  void Linger();
  // Counts a timeout. `waiting_for` is, say, "a request".
  void RecordTimeout(const char* waiting_for) { listener_.limiter.RecordTimeout(waiting_for); }

  void MarkAuthenticated();
  void MarkHealthCheck();
  bool is_evictable() const { return admission_.eviction != nullptr; }
  // Reports that the head of a request is complete.
  void RecordHead();
  // Returns false if the body of this request must not be read, for lack of valid credentials.
  bool AdmitBody(const HttpRequest& head);
  // Returns whether the connection must close after this long without a request.
  bool IsIdleTooLong(Duration idle) const;
  void DisableTimeouts() { timeouts_disabled_ = true; }
  bool has_timeouts() const { return !timeouts_disabled_ || server_.stopping_since.has_value(); }
  bool is_reserved() const { return admission_.is_reserved; }
  // Fails for a connection from the reserve.
  Status AdmitLongRequest() const;
  // Reports that a request has been answered, which is all that a reserved connection is for.
  void EndReservation();

  ServerState& server() const { return server_; }
  Transport& transport() const { return *transport_; }
  const std::shared_ptr<ClientInfo>& client() const { return client_; }

 private:
  bool has_active_session() const { return session_ != nullptr && phase_ == Phase::kOpen; }
  // Creates the session once the input shows its version of HTTP.
  void DetectVersion();
  bool is_evicted() const { return is_evictable() && admission_.eviction->is_evicted(); }
  void CheckReservation(Duration age);
  std::size_t MaxInputBytes() const;

  enum class Phase { kOpen, kLingering, kClosed };

  ServerState& server_;
  ListenerState& listener_;
  const std::unique_ptr<Transport> transport_;
  const std::shared_ptr<ClientInfo> client_;
  std::unique_ptr<Session> session_;
  Admission admission_;

  Phase phase_ = Phase::kOpen;
  BootTime phase_began_;
  BootTime authenticate_by_ = BootTime::max();
  bool timeouts_disabled_ = false;
  bool is_http2_ = false;
  bool wants_flush_ = false;

  // The buffer is small until a read has filled it. Its first `input_size_` bytes are not parsed
  // yet. They are never moved while a read is pending.
  std::vector<char> input_;
  std::size_t input_size_ = 0;
  bool needs_more_input_space_ = false;
  std::size_t lingered_bytes_ = 0;
  bool is_reading_ = false;
};

}  // namespace holdfast::http
