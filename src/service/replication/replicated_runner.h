// The thin shell of a replicated node. Requests go to this node's engine while it leads, else over
// a link to the leader.
//
// The member is driven by one thread at a time: by whichever brings something when nobody drives, a
// front its requests or the etcd client an answer, so that neither wakes another thread for it.
// Nobody waits for etcd: an append is sent, and its answer drives on. A ticker thread drives when
// time is up. One thread works on snapshots, and another one does the short chores that block.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "common/base/clock.h"
#include "service/engine/batch_meter.h"
#include "service/engine/front_table.h"
#include "service/engine/request_interceptor.h"
#include "service/engine/runner.h"
#include "service/replication/log_memory.h"
#include "service/replication/member.h"
#include "service/replication/node_directory.h"
#include "service/replication/ports.h"
#include "service/replication/router.h"
#include "service/replication/snapshot_transfer.h"
#include "service/replication/snapshot_worker.h"
#include "service/replication/task_thread.h"

namespace holdfast::engine {

// What a RequestInterceptor is made with. All of it outlives the interceptor.
struct InterceptorContext {
  Member& member;
  Router& router;
  WatchHub& watches;
  // From any thread: runs the task where the member is driven, and a turn after it.
  std::function<void(std::function<void()>)> post;
};

struct ReplicatedOptions {
  std::string data_directory;
  MemberOptions member;
  Duration hand_over_timeout = Seconds(2);  // of Stop
  // Returns why a standby cannot forward to the leader at this address, or an empty string. It is
  // called regularly, with an empty address while there is no such leader, and must not block.
  std::function<std::string(const std::string& address)> check_leader;
  // Of a node in a region; goes together with EngineOptions::regional.
  std::function<Result<std::unique_ptr<RequestInterceptor>>(const InterceptorContext&)>
      make_interceptor;
  StateListener on_state;
};

class ReplicatedRunner : public Runner, private MemberHost, private PortSink {
 public:
  // Loads the newest snapshot and begins to join; requests are refused until there is a leader.
  // Errors: those of NodeDirectory and of the ports.
  static Result<std::unique_ptr<ReplicatedRunner>> Start(storage::FileSystem& files, Clock& clock,
                                                         const ReplicatedOptions& options,
                                                         const PortFactory& make_ports);
  ~ReplicatedRunner() override;

  FrontId Attach(Front& front) override;
  // A front whose requests come from another node. Those of a sibling are never passed on once
  // more, those from abroad only to the leader.
  FrontId AttachPeer(Front& front, Source source);
  void Detach(FrontId front) override;
  void Submit(FrontId front, std::vector<Proposal>&& proposals) override;
  void Abandon(FrontId front, std::vector<std::uint64_t>&& tags) override;
  void AddObserver(Observer& observer) override;
  WatchHub& watches() override { return watches_; }
  RunnerStats Stats() const override;
  // Hands over first if it leads.
  void Stop() override;
  bool Replicated() const override { return true; }
  std::string RemoveNode(const std::string& name) override;
  std::string LeaderForClients() const override;
  // Reads from etcd for a backup. It blocks, and any thread may call it before Stop.
  etcd::Answer ReadEtcd(const etcd::Txn& txn, Duration timeout) {
    return ports_.etcd->Call(txn, timeout);
  }

  // For a peer; any thread.
  Status SendSnapshot(const SnapshotRequest& request, const ChunkSink& sink);

 private:
  ReplicatedRunner(storage::FileSystem& files, Clock& clock, const ReplicatedOptions& options);

  // MemberHost; whoever drives.
  void Send(CallId id, const etcd::Txn& txn, Duration timeout) override;
  void Watch(EtcdWatchId id, etcd::Revision revision) override;
  void StopWatch() override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied,
                 std::vector<core::Event>& events) override;
  void OnRole(Role role) override;
  void Remember(const LogMemory& memory) override;
  void SaveSnapshot(const journal::SnapshotHeader& header, const core::Machine& machine) override;
  void CopySnapshot(const SnapshotSource& source) override;
  void CheckStore() override;
  void FetchSnapshot(std::uint64_t index, const std::vector<std::string>& addresses) override;

  // PortSink; any thread.
  void OnEtcdAnswer(std::uint64_t id, etcd::Answer&& answer) override;
  void OnEtcdNews(std::uint64_t watch, etcd::WatchNews&& news) override;
  void OnPeerFrame(std::uint64_t link, std::string&& frame) override;
  void OnPeerBroken(std::uint64_t link) override;

  void Post(std::function<void()> task);
  bool Due() const;
  void Drive(std::unique_lock<std::mutex>& lock, int turns_max);
  void Turn();
  void Tick();
  void Take(EngineInput&& input);
  std::optional<Source> SourceOf(FrontId front);
  void Publish();
  void SaveLogId();
  void Scrub();
  void OnSaved(const char* how, const SnapshotWorker::Saved& saved);

  Clock& clock_;
  const ReplicatedOptions options_;
  storage::FileSystem& files_;
  WatchHub watches_;
  BatchMeter meter_;
  BootTime started_at_{};

  // Only whoever drives.
  std::unique_ptr<Member> member_;
  std::optional<Router> router_;
  std::unique_ptr<RequestInterceptor> interceptor_;  // null outside of a region
  std::pair<FrontId, Source> last_source_{0, Source::kClient};
  EngineOutput output_;
  std::vector<EngineInput> taken_inputs_;
  std::vector<std::function<void()>> taken_tasks_;
  BootTime published_at_{};
  bool log_id_known_ = false;
  std::optional<BootTime> save_log_id_at_;  // Set after a failed attempt.
  bool rebuilds_ = true;                    // the state, for a snapshot as the leader
  bool joined_ = false;                     // it has been at the end of the log once
  BootTime memory_synced_at_{};
  bool memory_fails_ = false;
  std::optional<LogMemory> unwritten_memory_;
  BootTime scrub_at_{};

  // Under inbox_mutex_.
  std::mutex inbox_mutex_;
  std::condition_variable inbox_changed_;  // for the ticker, and for Stop
  std::vector<EngineInput> inputs_;
  std::vector<std::function<void()>> tasks_;
  bool driving_ = true;  // until the ticker runs: nobody may before
  bool stopping_ = false;
  // The member's, as the last turn left them.
  std::size_t inputs_wanted_ = 1;
  bool stepped_down_ = false;
  BootTime next_wake_{};
  BootTime ticker_sleeps_until_{};
  std::atomic<std::size_t> inbox_size_{0};
  std::atomic<std::size_t> news_bytes_{0};

  // Under fronts_mutex_, which is held while replies are delivered.
  std::mutex fronts_mutex_;
  FrontTable fronts_;
  std::map<FrontId, Source> peer_fronts_;
  std::vector<Observer*> observers_;

  mutable std::mutex stats_mutex_;
  RunnerStats stats_;
  std::atomic<bool> follows_{false};  // somebody else leads
  bool stopped_ = false;

  std::unique_ptr<NodeDirectory> directory_;
  std::unique_ptr<LogMemoryFile> memory_;  // whoever drives writes it, the chores thread syncs it

  Ports ports_;
  std::optional<SnapshotWorker> snapshot_worker_;
  TaskThread snapshots_{"snapshots"};
  TaskThread chores_{"chores"};
  std::thread ticker_;
};

}  // namespace holdfast::engine
