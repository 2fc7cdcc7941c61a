// The servers of one repetition of the peers bench.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/process/local_server.h"
#include "holdfast/result.h"
#include "tools/bench/peers_bench.h"
#include "tools/load/postgres_server.h"

namespace holdfast::bench {

// What runs; empty: left out.
struct PeerPrograms {
  std::string redis;
  std::string etcd;
  std::string zookeeper;
  std::string redlock;
  std::optional<PostgresCluster> postgres;
};

enum class Transport : std::uint8_t { kPlain, kTls };

// One freshly started server, or the servers of one cluster, with their data.
struct Running {
  std::optional<ScratchDirectory> directory;
  int port = 0;                  // where clients go: of a ZooKeeper, its leader's
  std::vector<int> ports = {};   // of Redlock's servers
  int resp_port = 0;             // of Redis or Holdfast, always without TLS
  int http_port = 0;             // of Holdfast, where it is the same as `port`
  std::string ca;                // the file that clients trust, if `port` has TLS
  std::string password;          // of PostgreSQL
  std::vector<pid_t> pids = {};  // whose CPU time counts
  // Last, so that they end before their directory goes. None of a server that ran already.
  std::vector<LocalServer> servers = {};

  pid_t pid() const { return pids.empty() ? 0 : pids.front(); }
  // Of the further members of a cluster.
  std::vector<pid_t> more_pids() const;
};

// Connections that are open at once.
int MostConnections(const PeersBenchOptions& options);

// HOST:PORT on loopback.
std::string Listen(int port);

// `system`: redis, etcd, zookeeper, redlock, postgresql or holdfast, none that is left out. Only
// Redis and Holdfast support Transport::kTls.
Result<std::unique_ptr<Running>> StartServer(const PeersBenchOptions& options,
                                             const PeerPrograms& programs,
                                             const std::string& system,
                                             Transport transport = Transport::kPlain);

}  // namespace holdfast::bench
