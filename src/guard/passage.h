// One connection to the guard: its requests, one after the other, and their way to the upstream.
#pragma once

#include "guard/guard.h"
#include "guard/message.h"
#include "guard/wire.h"
#include "holdfast/fence.h"

namespace holdfast::fence {

struct Problem {
  int status = 0;
  std::string code = {};
  std::string detail = {};
  FenceCheck check = {};
};

// The complete 503 response for a connection that is refused.
std::string ConnectionRefusal(const std::string& reason);

// Without a problem it may pass; with a lock, Leave follows.
struct Admission {
  std::optional<Problem> problem = {};
  std::string lock = {};
};

// What all connections share.
class Keeper {
 public:
  virtual ~Keeper() = default;
  virtual Task<Admission> Admit(const std::string& method, const std::string& target,
                                const Head& head, Wire& client) = 0;
  // `unanswered_since`: the upstream got its last byte then, and has not said that it is done.
  virtual void Leave(const std::string& lock, std::optional<BootTime> unanswered_since) = 0;
  virtual BootTime WantedSince(const std::string& lock) const = 0;
  virtual std::string Metrics() const = 0;
  // Fails while a write with a new token would be refused with 503.
  virtual Status CheckReady() const = 0;
};

struct Upstream {
  std::string authority, host, port;
  Duration limit{};
};

class Passage {
 public:
  // Without an upstream it is of the control listener.
  Passage(EventLoop& loop, Keeper& keeper, const Upstream* upstream,
          const net::ConnectionLimiter& limiter, std::unique_ptr<Wire> client);

  ~Passage();
  Passage(const Passage&) = delete;
  Passage& operator=(const Passage&) = delete;

  bool done() const { return task_.done(); }
  // Ends what takes too long.
  void Sweep(BootTime now);

 private:
  Task<> Serve();
  // These say whether the connection can take another request.
  Task<bool> Control();
  Task<bool> Proxy();
  Task<bool> Forward();
  Task<bool> Refuse(const Problem& problem);
  Task<bool> Answer(int status, std::string fields, std::string body);

  Task<bool> Upload();
  Task<bool> Download(Message& response);
  void Leave(bool answered);
  // Whether the client has sent a part of a header field or of the request line.
  bool IsWaitingForHead() const;

  EventLoop& loop_;
  Keeper& keeper_;
  const Upstream* const upstream_;
  const net::ConnectionLimiter& limiter_;
  const std::unique_ptr<Wire> client_;
  const std::string peer_;
  std::unique_ptr<Wire> server_;
  std::unique_ptr<Message> request_;
  std::string lock_;      // under which a write has passed
  BootTime deadline_{};   // of what it waits for
  BootTime last_sent_{};  // to the upstream
  bool awaits_upstream_ = false;
  bool timed_out_ = false;
  bool upload_broke_ = false;  // by the client's fault
  const Task<> task_;
};

}  // namespace holdfast::fence
