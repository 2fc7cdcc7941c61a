// One node of a simulated cluster: its process (member and router), its disk and its clocks.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/storage/testing/simulated_file_system.h"
#include "service/engine/watch_hub.h"
#include "service/replication/etcd_endpoints.h"
#include "service/replication/member.h"
#include "service/replication/node_directory.h"
#include "service/replication/ports.h"
#include "service/replication/router.h"
#include "service/replication/snapshot_transfer.h"
#include "tools/sim/clocks.h"
#include "tools/sim/cluster.h"

namespace holdfast::sim {

// Fronts of a node. Those of peers come after them.
inline constexpr engine::FrontId kTestFront = 1;
inline constexpr engine::FrontId kClientFront = 2;
inline constexpr engine::FrontId kPeerFronts = 100;

inline constexpr const char* kDataDirectory = "data";

class Node : public engine::MemberHost, public Clock, public engine::LeaderPort {
 public:
  Node(Cluster& cluster_in, int number_in) : cluster(cluster_in), number(number_in) {}

  std::string Address() const { return "node" + std::to_string(number); }
  bool up() const { return member != nullptr; }
  void StartProcess(const engine::MemberOptions& options);
  void EndProcess();

  // Everything that is due, and what comes out of it.
  void Turn();
  BootTime NextWake() const;
  void Take(engine::EngineInput&& input, engine::Source source);

  // A frame of the peer that has opened this link, in this life of its own.
  void OnForwarded(int from, int from_life, std::uint64_t link, const std::string& frame);
  void OnLinkGone(int from, int from_life, std::uint64_t link);

  // Clock
  BootTime Now() override { return clocks.Boot(cluster.now()); }
  WallTime Wall() override { return clocks.Wall(cluster.now()); }
  Id128 NewId() override { return cluster.dice_.Draw(); }

  // MemberHost
  void Send(engine::CallId id, const etcd::Txn& txn, Duration timeout) override;
  void Watch(engine::EtcdWatchId id, etcd::Revision revision) override {
    cluster.Watch(*this, id, revision);
  }
  void StopWatch() override { watch = 0; }
  void OnApplied(const core::Batch& batch, const core::Applied& applied,
                 std::vector<core::Event>& events) override;
  void OnRole(engine::Role role) override;
  void Remember(const engine::LogMemory& seen) override;
  void SaveSnapshot(const journal::SnapshotHeader& header, const core::Machine& machine) override;
  void CopySnapshot(const engine::SnapshotSource& source) override;
  void CheckStore() override { cluster.CheckEtcd(*this); }
  void FetchSnapshot(std::uint64_t index, const std::vector<std::string>& addresses) override;

  // LeaderPort
  void Connect(std::uint64_t link, const std::string& address) override;
  void Send(std::uint64_t link, std::string frame) override;
  void Close() override;

  Cluster& cluster;
  const int number;
  Clocks clocks;
  std::optional<std::uint32_t> feature_level_max;  // See Cluster::SetFeatureLevelMax.
  int life = 0;                                    // messages to an earlier one are lost
  BootTime paused_until{};
  BootTime cut_off_until{};
  BootTime no_answers_until{};
  BootTime other_etcd_until{};
  BootTime peers_cut_until{};
  BootTime turn_at{};
  bool has_bad_disk = false;  // It was damaged or replaced, perhaps after a trim had counted on it.

  std::unique_ptr<storage::SimulatedFileSystem> files =
      std::make_unique<storage::SimulatedFileSystem>();
  std::unique_ptr<engine::NodeDirectory> directory;
  std::unique_ptr<engine::LogMemoryFile> memory;
  BootTime memory_synced_at{};
  std::unique_ptr<engine::Member> member;
  std::optional<engine::Router> router;
  // Only in a region.
  std::unique_ptr<engine::WatchHub> watches;
  std::unique_ptr<engine::RequestInterceptor> interceptor;
  engine::EngineOutput output;
  std::optional<etcd::EndpointSet> endpoints;
  bool append_in_flight = false;
  engine::EtcdWatchId watch = 0;
  int watch_member = 0;
  etcd::Revision watch_from = 0;

  // What clients asked here.
  std::map<std::uint64_t, OnReply> open;

 private:
  struct Link {  // of this node to the leader
    std::uint64_t id = 0;
    int to = -1;
    int to_life = 0;
    BootTime clear_at{};  // frames keep their order
  };
  struct PeerFront {
    int from = -1;
    int life = 0;
    std::uint64_t link = 0;
    BootTime clear_at{};
    bool Is(int from_node, int from_life, std::uint64_t its_link) const {
      return from == from_node && life == from_life && link == its_link;
    }
  };

  // A snapshot on its way here.
  struct Fetch {
    std::uint64_t index_min = 0;
    std::vector<std::string> sources;  // to be asked, the last one first
    Node* source = nullptr;            // that sends
    int source_life = 0;
    std::optional<engine::SnapshotSender> sender;
  };
  // Returns null unless the node at that address responds.
  Node* Reach(const std::string& address) const;
  Status CallPeer(const std::string& address, const engine::SnapshotRequest& request,
                  const engine::ChunkSink& sink);
  bool OpenSource(const std::string& address);
  void AskNextSource();
  void TakeChunk();
  void InstallSnapshot(journal::Snapshot&& snapshot);
  bool Reaches(const Node& other) const;

  void BreakLink(Duration after);
  void SendReplies();

  Fetch fetch_;
  engine::SnapshotReceiver receiver_;
  const Node* received_from_ = nullptr;  // what the receiver has, last
  std::optional<Link> link_;
  std::map<engine::FrontId, PeerFront> peer_fronts_;
  engine::FrontId next_front_ = kPeerFronts;
  engine::Role role_ = engine::Role::kJoining;
  bool deposed_ = false;  // in this life
};

}  // namespace holdfast::sim
