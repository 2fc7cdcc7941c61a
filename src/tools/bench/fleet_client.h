// Thousands of independent clients on one thread. Each runs the client library's state machines
// over its own HTTPS connections, which it opens and replaces by the libraries' rules
// (docs/internals/protocols/clients.md).
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/library/machine.h"
#include "client/library/seeded_random.h"
#include "common/base/file_descriptor.h"
#include "tools/bench/fleet_tls.h"

namespace holdfast::bench {

class FleetClient;

// What the clients of one process share. They must all live as long as Poll is called.
class FleetLoop {
 public:
  // Each endpoint is IPV4:PORT. `control` is a descriptor that the caller reads.
  FleetLoop(std::vector<std::string> endpoints, std::string token, int control);

  // Serves the clients for a moment. Returns whether `control` is readable.
  bool Poll();
  // The number of connections that a server has accepted.
  std::uint64_t connections() const { return connections_; }

 private:
  friend class FleetClient;

  const std::vector<std::string> endpoints_;
  const std::string token_;
  const FileDescriptor epoll_;
  client::SeededRandom random_;
  std::set<std::pair<BootTime, FleetClient*>> wakes_;
  std::uint64_t connections_ = 0;
};

// The subclass decides which state machines run.
class FleetClient {
 public:
  explicit FleetClient(FleetLoop& loop);
  virtual ~FleetClient() = default;

  // Makes the client take its next turn at this time or before.
  void WakeAt(BootTime time);

 protected:
  // Is called in each turn, after the responses were delivered. It may add or change machines.
  virtual void Plan(BootTime now) = 0;

  // Runs the machine until it is done.
  void Add(std::shared_ptr<client::Machine> machine) { machines_.push_back(std::move(machine)); }
  void Disconnect() { connections_.clear(); }
  client::CallShared& shared() { return shared_; }

 private:
  friend class FleetLoop;

  struct Attempt {
    std::shared_ptr<client::Machine> machine;
    client::Outgoing outgoing;
  };
  struct Connection {
    std::size_t endpoint = 0;
    BootTime set_up_until{};  // It is kNever once the handshake is complete.
    BootTime used_at{};
    FileDescriptor socket;
    FleetTls tls;
    bool is_counted = false;
    bool is_closed = false;
    std::optional<Attempt> attempt = {};
    std::string in = {};

    bool is_ready() const { return set_up_until == client::kNever; }
  };

  void Turn(bool has_events);
  void Serve(Connection& connection, BootTime now);
  // Sends the output of TLS, unless the socket is still connecting.
  void Flush(Connection& connection);
  void Deliver(Connection& connection, BootTime now);
  void Fail(const Attempt& attempt, const client::Failure& failure, BootTime now);
  // Fails the unsent attempts for this endpoint whose deadline is `deadline` or earlier.
  void FailUnsent(std::size_t endpoint, BootTime deadline, BootTime now);
  // Returns the first such connection to the endpoint that has no attempt, or null.
  Connection* FindUnused(std::size_t endpoint, bool ready);
  // Returns false if there is no idle connection for the attempt.
  bool TrySend(const Attempt& attempt);
  void Dial(std::size_t endpoint, BootTime now);

  FleetLoop& loop_;
  std::vector<std::string> endpoints_;  // They are in this client's own order.
  client::CallShared shared_;
  std::vector<std::shared_ptr<client::Machine>> machines_;
  std::list<Connection> connections_;  // The oldest is first.
  std::list<Attempt> unsent_;
  BootTime wake_ = client::kNever;
};

}  // namespace holdfast::bench
