// A TCP proxy on loopback with which the demos inject network faults.
//
// Clients and servers belong to numbered sites. A route leads from the clients of one site to one
// server. All routes between two sites, in either direction, form a link, which can be slow or
// faulty. One thread forwards all traffic, and every method is thread-safe.
#pragma once

#include <chrono>
#include <deque>
#include <list>
#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include <sys/socket.h>

#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::demo {

enum class LinkState {
  kUp,
  // Requests arrive, and everything that servers send is discarded. The connections are closed when
  // the link leaves this state, since their streams may have holes.
  kDropsResponses,
  // Connections stay open and their data waits until the link is up again, as in a partition.
  kStalled,
  // All connections are closed, and new ones are closed as soon as they are accepted.
  kDown,
};

// The site of a client that is not known from its route. See FaultProxy::IdentifyClientsBy.
inline constexpr int kUnknownSite = -1;

// A demo that has only one link can use the default sites.
struct Link {
  int client_site = 0;
  int server_site = 1;
};

class FaultProxy {
 public:
  // `delay` is added in each direction to the data between different sites.
  explicit FaultProxy(Duration delay = {});

  // Listens on a free loopback port, and forwards its connections to `target`, which is HOST:PORT.
  // Returns the address that clients use in place of `target`.
  Result<std::string> AddRoute(const std::string& target, Link link = {});
  // On a route from kUnknownSite, a client is assigned to `site` once it sends `text`.
  void IdentifyClientsBy(std::string text, int site);
  // The new state is in effect when this returns.
  void SetLinkState(LinkState state, Link link = {});

 private:
  using TimePoint = std::chrono::steady_clock::time_point;

  struct Route {
    Link link;
    FileDescriptor listener;
    sockaddr_storage target{};
    socklen_t target_size = 0;
  };
  // One side of a connection, with the data that was read from it for the other side.
  struct Peer {
    FileDescriptor socket;
    // Each chunk has the time at which it is due. An empty chunk marks the end of the stream.
    std::deque<std::pair<TimePoint, std::string>> chunks = {};
    bool at_end = false;
    bool send_buffer_full = false;
  };
  struct Connection {
    Link link;
    Peer client;
    Peer server;
    bool closed = false;
  };

  void Run(const std::stop_token& stop);
  // Forwards the data that is due, removes closed connections, and returns when more will be due.
  TimePoint FlushConnections();
  TimePoint Flush(Connection& connection, Peer& from, Peer& to);
  void Read(Connection& connection, Peer& from);
  void Accept(const Route& route);
  LinkState StateOf(Link link) const;

  const Duration delay_;
  // The mutex guards everything below. The thread releases it only while it waits in poll, and it
  // is the only one that removes list elements.
  std::mutex mutex_;
  std::list<Route> routes_;
  std::list<Connection> connections_;
  std::map<std::string, int> site_by_text_;
  std::map<std::pair<int, int>, LinkState> link_states_;
  std::jthread thread_;
};

}  // namespace holdfast::demo
