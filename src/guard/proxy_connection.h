// One client connection to the guard. It handles the client's requests one at a time, and streams
// each admitted request to the upstream service and the response back.
#pragma once

#include "common/http/request_origin.h"
#include "guard/guard.h"
#include "guard/message_parser.h"
#include "guard/wire.h"
#include "holdfast/fence.h"

namespace holdfast::guard {

// An error response, which is sent as application/problem+json.
struct Problem {
  int status = 0;
  std::string code = {};
  std::string detail = {};
  FenceCheck check = {};
};

// Returns the complete 503 response for a connection that is refused.
std::string ConnectionRefusal(const std::string& reason);

// The decision about a request. It may be forwarded if there is no problem. If `lock` is set, it is
// a fenced write, and the connection must call FinishWrite when it ends.
struct Admission {
  std::optional<Problem> problem = {};
  std::string lock = {};
};

// The interface to the state that all connections share.
class AdmissionController {
 public:
  virtual ~AdmissionController() = default;
  // Checks the request's fence. A write with a new token waits here until the older writes have
  // drained.
  virtual Task<Admission> Admit(const std::string& method, const std::string& target,
                                const MessageHead& head, AsyncSocket& client) = 0;
  // Ends an admitted write. `unacknowledged_since` is set if the upstream did not confirm that it
  // has finished. It is the time when the upstream got the last byte.
  virtual void FinishWrite(const std::string& lock,
                           std::optional<BootTime> unacknowledged_since) = 0;
  // Returns since when a newer token has been waiting for the lock, or BootTime::max().
  virtual BootTime ContendedSince(const std::string& lock) const = 0;
  virtual std::string Metrics() const = 0;
  // Fails while a write with a new token would be refused with 503.
  virtual Status CheckReady() const = 0;
};

// The protected service. `limit` is the longest that it can work on one request.
struct Upstream {
  std::string authority, host, port;
  Duration limit{};
};

class ProxyConnection {
 public:
  // Starts to serve the client. `upstream` is null for a connection of the control listener.
  ProxyConnection(EventLoop& loop, AdmissionController& controller, const Upstream* upstream,
                  const net::ConnectionLimiter& limiter, const http::SiteRules& site_rules,
                  std::unique_ptr<AsyncSocket> client);

  ~ProxyConnection();
  ProxyConnection(const ProxyConnection&) = delete;
  ProxyConnection& operator=(const ProxyConnection&) = delete;

  bool done() const { return task_.done(); }
  // Aborts whatever has exceeded its deadline. The owner must call this periodically.
  void Sweep(BootTime now);

 private:
  Task<> Serve();
  // These return whether the connection can take another request.
  Task<bool> HandleControlRequest();
  Task<bool> HandleProxyRequest();
  Task<bool> Forward();
  Task<bool> Refuse(const Problem& problem);
  Task<bool> Respond(int status, std::string fields, std::string body);

  // Streams the request upstream. Returns whether all of it was sent.
  Task<bool> SendRequest();
  // Streams the response to the client. Returns whether the connection can take another request.
  Task<bool> RelayResponse(MessageParser& response);
  void FinishWrite(bool acknowledged);
  // Shortens the deadline of an idle connection that has begun a request, or whose place is needed.
  void LimitIdleTime(BootTime now);
  // Tells the limiter how much memory an evictable connection has.
  void ReportMemory();
  // Returns whether the client has sent a part of a header field or of the request line.
  bool IsWaitingForHead() const;

  EventLoop& loop_;
  AdmissionController& controller_;
  const Upstream* const upstream_;
  const net::ConnectionLimiter& limiter_;
  const http::SiteRules site_rules_;
  const std::unique_ptr<AsyncSocket> client_;
  const std::string peer_;
  // The connection is evictable until the head of its first request has arrived.
  std::unique_ptr<net::EvictionQueue::Entry> eviction_;
  std::unique_ptr<AsyncSocket> upstream_socket_;
  std::unique_ptr<MessageParser> request_;
  std::string lock_;      // This names the lock while a fenced write is running.
  BootTime deadline_{};   // The current wait times out at this time.
  BootTime last_sent_{};  // Bytes were last sent upstream at this time.
  // While the connection waits for a further request, it next checks at this time whether its place
  // is needed.
  std::optional<BootTime> idle_check_at_;
  bool awaits_upstream_ = false;
  bool timed_out_ = false;
  bool request_body_failed_ = false;  // The client's body was malformed or truncated.
  const Task<> task_;
};

}  // namespace holdfast::guard
