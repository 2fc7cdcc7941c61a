// What a replicated node needs of the outside, as interfaces: etcd, and its peers. The gRPC shells
// are in service/replication/etcd/client.h and server/peer_link.h.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/replication/etcd_wire.h"
#include "service/replication/snapshot_transfer.h"

namespace holdfast::engine {

// Thread-safe; only Call and Health block.
class EtcdPort {
 public:
  virtual ~EtcdPort() = default;
  // Exactly one OnEtcdAnswer follows.
  virtual void Send(std::uint64_t id, const journal::etcd::Txn& txn, Duration timeout) = 0;
  virtual void Watch(std::uint64_t id, journal::etcd::Revision revision) = 0;
  virtual void StopWatch() = 0;
  // For long lists: it does not hold up what is sent.
  virtual journal::etcd::Answer Call(const journal::etcd::Txn& txn, Duration timeout) = 0;
  // Asks every endpoint, each for at most `timeout`.
  virtual std::vector<journal::etcd::EndpointHealth> Health(Duration timeout) = 0;
};

// The link to the leader. Thread-safe, never blocks.
class LeaderPort {
 public:
  virtual ~LeaderPort() = default;
  // A link to the leader, in place of the one before. It carries frames in order until
  // OnPeerBroken.
  virtual void Connect(std::uint64_t link, const std::string& address) = 0;
  virtual void Send(std::uint64_t link, std::string frame) = 0;
  virtual void Close() = 0;
};

// Close also ends a FetchSnapshot that is running.
class PeerPort : public LeaderPort {
 public:
  // Blocks, as a SnapshotCall to that node. An error is the sink's, or else kUnavailable.
  virtual Status FetchSnapshot(const std::string& address, const SnapshotRequest& request,
                               const ChunkSink& sink) = 0;
};

// Where ports report. Thread-safe.
class LinkSink {
 public:
  virtual ~LinkSink() = default;
  virtual void OnPeerFrame(std::uint64_t link, std::string&& frame) = 0;
  virtual void OnPeerBroken(std::uint64_t link) = 0;
};
class PortSink : public LinkSink {
 public:
  virtual void OnEtcdAnswer(std::uint64_t id, journal::etcd::Answer&& answer) = 0;
  virtual void OnEtcdNews(std::uint64_t watch, journal::etcd::WatchNews&& news) = 0;
};

struct Ports {
  std::unique_ptr<EtcdPort> etcd;
  std::unique_ptr<PeerPort> peers;
};
using PortFactory = std::function<Result<Ports>(PortSink&, const journal::etcd::KnownLog&)>;

}  // namespace holdfast::engine
