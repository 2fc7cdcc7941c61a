// A region's connection to the global tier. Its thread checks the health of the voters, and follows
// the list of machines of a global cluster, so that replacing a voter needs no restart here.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "service/replication/etcd/client.h"

namespace holdfast::server {

// Returns the voters that a TierConnection last recorded in `voters_file`, or else `configured`.
std::vector<std::string> LoadVoters(const std::vector<std::string>& configured,
                                    const std::string& voters_file);

// Returns the addresses at which the machines of a global cluster serve clients, given those of
// their etcd members. An address that no such machine can have is left out.
std::vector<std::string> ClientAddressesOfVoters(const std::vector<std::string>& voters);

// Thread-safe.
class TierConnection {
 public:
  using Health = std::vector<journal::etcd::EndpointHealth>;

  // `voters_file` keeps the list for the next start. If it is empty, the endpoints never change.
  TierConnection(etcd::ClientOptions options, std::string voters_file, rpc::Queue& queue,
                 etcd::Client::Handlers handlers);

  // `on_health` is called on the connection's own thread.
  Status Open(std::function<void(const Health&)> on_health);

  // These are the methods of etcd::Client, for one call and one watch at a time.
  void Send(std::uint64_t call, const journal::etcd::Txn& txn, Duration timeout);
  void Watch(std::uint64_t watch, journal::etcd::Revision from);
  void StopWatch();

 private:
  using Endpoints = std::vector<std::string>;

  Result<std::unique_ptr<etcd::Client>> Connect(const Endpoints& endpoints) const;
  Result<Endpoints> ReadVoters(const Health& health) const;
  Status SwitchTo(const Endpoints& voters, const std::stop_token& stop);

  const etcd::ClientOptions options_;
  const std::string voters_file_;
  rpc::Queue& queue_;
  const etcd::Client::Handlers handlers_;
  Endpoints endpoints_;

  std::mutex mutex_;  // Only the connection's thread replaces the client, so it reads it freely.
  std::unique_ptr<etcd::Client> client_;
  std::uint64_t last_call_ = 0;
  std::uint64_t last_watch_ = 0;
  std::jthread thread_;
};

}  // namespace holdfast::server
