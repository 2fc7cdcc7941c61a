// A whole replicated cluster in one thread with virtual time: the nodes' own engine, member and
// router, a fake etcd, disks, clocks, and a network between them that is as nasty as a seed says.
//
// While it runs it checks: no slot is written twice (one writer), every node applies the same
// batches (prefix agreement and I10), the feature level rises in time and not too early
// (level_checker.h), and the history of the log keeps the invariants
// (tools/check/history_checker.h).
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "common/storage/testing/simulated_file_system.h"
#include "service/core/machine.h"
#include "service/engine/request_interceptor.h"
#include "service/replication/member.h"
#include "service/replication/testing/fake_etcd.h"
#include "tools/sim/level_checker.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

namespace etcd = journal::etcd;

core::Command AcquireOf(std::string resource, std::string id, Duration ttl = Seconds(10));

// Shares are per thousand messages.
struct Nastiness {
  int lost_requests = 0;  // never arrive; the caller hears of it when its time is over
  int lost_replies = 0;   // done, but the caller hears nothing but the end of its time
  int late_requests = 0;  // done after the caller's time is over
  int no_space = 0;       // done, and answered with the error that looks like nothing was done
  int stale_reads = 0;    // answered from a state that is up to some seconds old
  int watch_loses = 0;    // changes that a watch leaves out
  int watch_repeats = 0;
  int watch_rewinds = 0;  // a watch tells again what it has told before
  int watch_ends = 0;
  int broken_links = 0;  // between nodes, for each frame
  int failed_syncs = 0;  // of a snapshot
  Duration delay_max = Millis(3);
};

inline constexpr int kEtcdMembers = 3;

class Node;

class Cluster : public Site {
 public:
  Cluster(std::uint64_t seed, int nodes, const Nastiness& nastiness = {}, PartOf part = {});
  ~Cluster() override;

  engine::Member& member(int node);
  Clock& clock(int node);
  int size() const override { return static_cast<int>(nodes_.size()); }
  bool IsUp(int node) const override;
  bool IsPaused(int node) const override;
  int LifeOf(int node) const override;
  bool Serves() const override { return Leader() >= 0; }
  std::string WhyBehind(int node) override;
  // The node that leads, as far as it knows, in the newest epoch; -1: nobody.
  int Leader() const;

  void Kill(int node) override;
  void CutPower(int node) override;
  void Start(int node) override;
  // From its next start on, the node supports this level instead of the one in `options`.
  void SetFeatureLevelMax(int node, std::uint32_t level);
  // Of a node that is down.
  storage::SimulatedFileSystem& disk(int node);
  void LoseDisk(int node);
  void PutDiskBack(int node, const storage::SimulatedFileSystem& then);
  // What is checked begins anew: the store holds another log now. The history is checked only if
  // it is there from its beginning.
  void BeginAnotherLog(bool from_its_beginning);
  // A recovery has begun a new log from the state after entry `index`. The history checker goes
  // back to that entry. Needs `keeps_entries`, and all nodes must be down.
  void RewindTo(std::uint64_t index);
  void Pause(int node, Duration duration) override;
  // Nothing passes between the node and etcd.
  void CutOff(int node, Duration duration);
  // What the node sends to etcd arrives, and it hears nothing.
  void CutAnswers(int node, Duration duration);
  // Nothing passes between the node and its peers, or only between two of them.
  void CutPeers(int node, Duration duration);
  void CutPair(int a, int b, Duration duration);
  // The node reaches an etcd that is not its own.
  void ReachOtherEtcd(int node, Duration duration);
  // The address of one member leads to a new and empty etcd, while the others keep their quorum.
  // False if another address still does.
  bool ReplaceEtcdEndpoint(int etcd_member, Duration duration);
  // Whether at most one endpoint is replaced or stalled.
  bool MostEtcdEndpointsWork() const;
  void StopEtcd(Duration duration);
  // Who is connected to etcd's leader loses it at once, and it is back some time after the others
  // have elected. They sit on what they are sent meanwhile.
  void KillEtcdLeader(Duration election);
  // A member of etcd stands still: it does what it was sent when it goes on. One at a time, since
  // the others must be able to commit.
  void StallEtcd(int etcd_member, Duration duration);
  // A bit of a snapshot of this node is wrong from now on. False: it has none.
  bool DamageSnapshot(int node);
  // One member returns the value that this key has now with a flipped bit, or not at all.
  void DamageEtcdValue(int etcd_member, const std::string& key, bool is_lost = false);
  // The member starts again with a new ID and an intact copy.
  void ReplaceEtcdMember(int etcd_member);
  // Its members have found that they differ: it refuses everything from now on.
  void DamageEtcd() { etcd_damaged_ = true; }
  void SetClock(int node, const ClockFault& fault) override;
  void SetNastiness(const Nastiness& nastiness) { nastiness_ = nastiness; }

  // A request of a client, at whatever node leads; the tag tells the reply. False: nobody takes it.
  bool Propose(std::uint64_t tag, core::Command command);
  bool Ask(std::uint64_t tag, core::Query query);
  std::optional<engine::Reply> TakeReply(std::uint64_t tag);

  std::uint64_t Serve(int node, EngineRequest request, OnReply reply) override {
    return Serve(node, std::move(request), std::move(reply), engine::Source::kClient);
  }
  std::uint64_t Serve(int node, EngineRequest request, OnReply reply, engine::Source source,
                      std::uint64_t identities_revision = engine::kAnyIdentities);
  // Runs as an input of the node's present process, as soon as that is not paused.
  void Post(int node, std::function<void()> input);
  void Abandon(int node, std::uint64_t number) override;

  journal::etcd::FakeEtcd& store() { return store_; }
  // etcd is as it was then: restored from a backup, with the same cluster id, or with the files of
  // then in its members' places, which its own log does not show. Watches end.
  void PutEtcdBack(const journal::etcd::FakeEtcd& then, bool files);
  // Whether somebody has stopped the log for having gone back.
  bool LogIsStopped() const;
  // Number of the last batch that any node applied.
  std::uint64_t applied() const { return traces_.empty() ? 0 : traces_.rbegin()->first; }
  bool IsNewestState(const core::Machine& state) const {
    return state.index() == applied() && (applied() == 0 || state.trace() == traces_.at(applied()));
  }
  // Changes that watches leave out, for a test of one of them.
  std::function<bool(const etcd::Change&)> loses;
  std::function<std::unique_ptr<engine::RequestInterceptor>(Node&)>
      make_interceptor;                // in a region
  engine::MemberOptions options;       // of nodes that are started from now on
  std::uint64_t store_bytes = 0;       // how large etcd says that it is
  std::uint64_t store_file_bytes = 0;  // and its file, if that is larger
  std::size_t etcd_bytes_max = 0;      // of a value that it takes; 0: any
  bool etcd_denies_status = false;     // as some versions do to a user without the root role
  bool keeps_entries = false;          // also those that are trimmed, for RewindTo

 private:
  friend class Node;

  struct Beats {  // of a node, as etcd has them
    BootTime last{};
    BootTime steady_since{};  // without a long gap
    std::uint64_t incarnation = 0;
    std::uint64_t beat = 0;
  };

  struct EtcdDisk {
    std::uint64_t member_id = 0;
    // The damaged values by key and revision, and whether each is lost.
    std::map<std::pair<std::string, etcd::Revision>, bool> damage = {};
  };

  Node& At(int node) const { return *nodes_[static_cast<std::size_t>(node)]; }
  Duration Delay() { return dice_.UpTo(nastiness_.delay_max); }
  bool Apart(const Node& a, const Node& b) const;
  void Deliver(Node& node, std::function<void(Node&)> input);

  // etcd (cluster_etcd.cc).
  void Send(Node& node, engine::CallId id, const etcd::Txn& txn, Duration timeout);
  void Watch(Node& node, engine::EtcdWatchId id, etcd::Revision from);
  void CheckEtcd(Node& node);
  journal::etcd::FakeEtcd* ForeignEtcdAt(const Node& node, int etcd_member);
  etcd::Answer ProbeEtcd(const Node& node, int etcd_member);
  etcd::TxnResult RunAtForeignEtcd(journal::etcd::FakeEtcd& foreign, const etcd::Txn& txn);
  void Arrive(int etcd_member, BootTime at, const std::function<void()>& run);
  etcd::TxnResult Execute(const etcd::Txn& txn);
  etcd::TxnResult ReadAt(int etcd_member, etcd::TxnResult result);
  void NoteWrites(const etcd::Txn& txn);
  void KeepEntry(const etcd::KeyValue& slot);
  void NoteBeat(const etcd::NodeRecord& record, Beats& beats);
  void CheckTrim(const etcd::Put& record);
  void CheckRise(const core::Batch& batch);
  void PushChanges(Node& node);
  void EndWatch(Node& node, const char* why);
  void PushToAll();
  void Turn(Node& node);
  bool ProposeAny(std::uint64_t tag, EngineRequest request);
  void Applied(const core::Batch& batch, const core::Applied& applied,
               const core::Machine& machine);

  Nastiness nastiness_;
  journal::etcd::FakeEtcd store_;
  journal::etcd::FakeEtcd old_store_;  // as it was up to some seconds ago
  BootTime old_store_at_{};
  journal::etcd::FakeEtcd other_store_{2};
  journal::etcd::FakeEtcd empty_store_{3};  // It is behind the replaced endpoint.
  int replaced_endpoint_ = -1;
  std::array<BootTime, kEtcdMembers> stalled_until_{};
  std::array<EtcdDisk, kEtcdMembers> etcd_disks_{{{1}, {2}, {3}}};
  BootTime etcd_down_until_{};
  int dead_etcd_member_ = -1;
  bool etcd_damaged_ = false;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::map<std::uint64_t, engine::Reply> replies_;
  std::uint64_t served_ = 0;

  std::map<std::uint64_t, std::uint64_t> traces_;  // of each batch that anybody applied
  std::set<std::string> slots_;
  std::map<std::uint64_t, journal::Entry> entries_;  // by index, with `keeps_entries`
  std::map<std::string, Beats> beats_;
  RiseChecker rises_;
  std::map<std::pair<int, int>, BootTime> pairs_cut_until_;
};

}  // namespace holdfast::sim
