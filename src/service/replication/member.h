// One node of a replicated Holdfast: follows the log in etcd as a standby, takes over when the
// leader is gone, leads with an Engine of its own, and steps back when it is deposed.
//
// All of the logic and nothing else: inputs are requests, answers of etcd, news of a watch and
// time; outputs go to a MemberHost. No I/O, threads or sockets, so tests and the simulator drive
// the same code as the server. Not thread-safe.
//
//   joining -> standby -> taking over -> leading -> joining (deposed) -> ...
//          \-> failed (this node must not go on: error() says why)
//
// What makes it safe is in service/replication/etcd_append.h; what this adds are order and time.
// Protocol: docs/internals/protocols/replication.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/engine/engine.h"
#include "service/engine/level_rise.h"
#include "service/engine/recovery.h"
#include "service/engine/status.h"
#include "service/journal/snapshot_store.h"
#include "service/replication/detector.h"
#include "service/replication/etcd_append.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/etcd_monitor.h"
#include "service/replication/etcd_wire.h"
#include "service/replication/log_memory.h"
#include "service/replication/log_trimmer.h"
#include "service/replication/member_state.h"
#include "service/replication/name_conflict.h"
#include "service/replication/node_directory.h"
#include "service/replication/rollback_detector.h"
#include "service/replication/snapshot_schedule.h"
#include "service/replication/state_traces.h"

namespace holdfast::engine {

struct MemberOptions {
  std::string name;            // of this node, unique in the cluster
  std::string address;         // HOST:PORT where its peers reach it
  std::string client_address;  // HOST:PORT where clients reach it
  std::string zone;            // nodes of one zone fail together; may be empty
  std::string prefix = "/holdfast";
  bool has_own_etcd = false;      // Each machine runs a node and a member of etcd.
  Duration round_trip{};          // It is above 0 if the machines are at several sites.
  std::uint64_t incarnation = 0;  // of this process: tells its beats from those of an earlier one
  EngineOptions engine;
  DetectorOptions detector;
  Duration tick = Millis(200);
  Duration hold_max = Millis(2);         // a batch waits for requests that are about to come
  Duration crowd_hold_max = Millis(10);  // the same, if many clients work in step
  // The time between batches that have only deferrable commands. A commit costs etcd far more than
  // a command costs a node, so a fleet would otherwise keep etcd busy all the time.
  Duration deferred_interval = Millis(50);
  // Of the first try of any call but an append; then it goes to the next endpoint, with more time
  // now and then. Short, because a member of etcd may sit on a request for as long as an election
  // takes. An append gets the maximum, and pings find out whether it was lost.
  Duration append_timeout = Millis(200);
  Duration append_timeout_max = Seconds(8);  // etcd itself gives a request up after 7 s
  Duration call_timeout = Seconds(2);
  Duration refuse_after = Seconds(2);  // of a leader without an answer from etcd
  // The same, for those who wait for a lock: an election of etcd need not disturb them, and half of
  // the default detach_grace is left to ask elsewhere.
  Duration refuse_waiters_after = Seconds(5);
  Duration beat = Seconds(2);        // between two writes of the node's record
  Duration alive_for = Seconds(10);  // without a beat
  Duration stand_back = Seconds(3);  // after it has stepped down: others go first
  std::uint32_t feature_level_max = core::kFeatureLevelMax;  // lower only in tests
  // Space quota of the etcd members. At nine tenths of it nothing new is granted; what is held is
  // still renewed and released, and the log trimmed.
  std::uint64_t store_quota_bytes = std::uint64_t{2} << 30U;
  Duration store_checks = Seconds(5);
  // An operator has confirmed that etcd was not restored, if its log ends with this entry.
  std::uint64_t confirmed_entry = 0;
  // What etcd stores for an entry besides its payload. It counts towards the next two limits.
  std::uint64_t entry_overhead_bytes = 0;
  std::uint64_t snapshot_bytes = std::uint64_t{64} << 20U;  // of log between two snapshots
  std::uint64_t log_bytes_max = std::uint64_t{512} << 20U;  // See TrimLimits.
  std::function<Id128()> file_identities = {};  // Returns that field of the node's record.
  std::function<std::vector<journal::etcd::MachineAlarm>()> alarms = {};  // So does this.
  UpgradeBackupSource upgrade_backup = {};
  // If etcd has no log, this node fails with this error instead of beginning one.
  std::function<Status()> check_new_log = {};
};

class MemberHost {
 public:
  virtual ~MemberHost() = default;
  // Exactly one OnAnswer follows; a Failure with kUnknown after `timeout` at the latest. An
  // endpoint that failed is not asked again before the others were.
  virtual void Send(CallId id, const etcd::Txn& txn, Duration timeout) = 0;
  // Watches everything below the prefix, from `revision` on, in place of the watch before.
  virtual void Watch(EtcdWatchId id, etcd::Revision revision) = 0;
  virtual void StopWatch() = 0;
  // A batch has been applied, as leader or as standby. The events may be moved out.
  virtual void OnApplied(const core::Batch& batch, const core::Applied& applied,
                         std::vector<core::Event>& events) = 0;
  virtual void OnRole(Role role) = 0;
  // To be kept on this node's disk, before any answer that comes out of this turn leaves it.
  virtual void Remember(const LogMemory& memory) = 0;
  // Captures the state before it returns, writes it where it likes, and then calls
  // OnSnapshotSaved.
  virtual void SaveSnapshot(const journal::SnapshotHeader& header,
                            const core::Machine& machine) = 0;
  // Stores a peer's snapshot without loading it, and then calls OnSnapshotSaved.
  virtual void CopySnapshot(const SnapshotSource& source) = 0;
  // Asks every endpoint how it is, and calls OnStoreHealth.
  virtual void CheckStore() = 0;
  // Gets a snapshot of at least `index` from one of the addresses, and calls OnSnapshotInstalled or
  // OnSnapshotFailed.
  virtual void FetchSnapshot(std::uint64_t index, const std::vector<std::string>& addresses) = 0;
};

enum class StepDownFor : std::uint8_t {
  kNow,  // others go first
  kGood  // this process does not take over any more
};

// Where a request goes.
enum class Route : std::uint8_t {
  kHere,    // Accept takes it
  kLeader,  // leader_address() takes it
  kNowhere  // there is no leader, or it cannot commit: refuse, nothing is done
};

class Member {
 public:
  // `start`: a state and the header of the snapshot it came from (all zero: the beginning of the
  // log). `log_id`: of the log that this node has followed before, zero if none. `memory`: what it
  // was last told to remember.
  Member(MemberHost& host, Clock& clock, const MemberOptions& options, NodeDirectory::State start,
         const Id128& log_id, const LogMemory& memory);

  Route RouteOf() const;
  const std::string& leader_address() const { return known_.epoch.address; }
  // While RouteOf is kNowhere, for the client; nothing was done.
  std::string WhyNowhere() const;
  // Returns the highest feature level whose messages the leader can decode. A leader whose build is
  // not known yet is assumed to have all.
  std::uint32_t LeaderLevel() const;
  // Why a change that is asked for here would not be done now; empty: it would. More than RouteOf:
  // a standby passes requests on until it is sure, here the leader's silence is enough.
  std::string WhyNotServing() const;
  // Whether this node has read the log to its end, and has not been without updates for long.
  bool FollowsLog() const;
  // Of a front, while RouteOf is kHere.
  void Accept(EngineInput&& input);
  // Replies since the last call.
  EngineOutput TakeOutput() { return std::exchange(output_, {}); }

  void OnAnswer(CallId id, const etcd::Answer& answer);
  void OnNews(EtcdWatchId id, const etcd::WatchNews& news);
  void OnSnapshotSaved(const Result<journal::SnapshotHeader>& saved);
  void OnSnapshotDamaged(std::uint64_t index);
  void OnSnapshotInstalled(const journal::SnapshotHeader& header,
                           std::unique_ptr<core::Machine> machine);
  void OnSnapshotFailed();
  void OnStoreHealth(std::vector<etcd::EndpointHealth>&& store);

  // Does what is due. To be called after every input, once for many of them, and at NextWake().
  void Advance();
  BootTime NextWake() const { return next_wake_; }

  // Forgets a node that is gone for good. If it comes back it belongs to the cluster again.
  void RemoveNode(const std::string& name);
  // As leader: commits what is queued, then lets another node lead at once. `principal` and
  // `reason` go into the history of leader changes.
  void StepDown(StepDownFor how, const std::string& principal = {}, const std::string& reason = {});
  bool SteppedDown() const {
    return leaving_ && role_ != Role::kLeading && role_ != Role::kTakingOver &&
           main_.step != Step::kTakeover;
  }

  // With fewer inputs Advance would do nothing before NextWake(), so they may as well wait: for the
  // end of the batch that is on its way, or for the rest of those that the next one should have.
  std::size_t InputsWanted() const;

  Role role() const { return role_; }
  // The newest that it knows: its own while it leads.
  std::uint64_t epoch() const { return known_.epoch.epoch; }
  // Whether this node has seen in etcd that an administrator's step-down ended this epoch.
  bool EndedByStepDown(std::uint64_t epoch) const;
  std::uint32_t feature_level_max() const { return options_.feature_level_max; }
  const Error& error() const { return error_; }
  const Id128& log_id() const { return log_id_; }
  etcd::KnownLog known_log() const {
    const LogMemory& memory = rollback_.memory();
    const Id128& id = IsZero(log_id_) ? memory.log_id : log_id_;
    return {id, id == memory.log_id ? memory.revision : 0};
  }
  // As leader: when the last batch was sealed, and how large it was.
  BootTime last_batch_at() const { return leading_->last_batch_at; }
  std::size_t last_batch_bytes() const { return leading_->last_batch_bytes; }
  const core::Machine& machine() const { return leading_ ? leading_->engine.machine() : *machine_; }
  MemberStatus Look() const;
  EngineStats Stats() const { return leading_ ? leading_->engine.Stats() : idle_stats_; }

 private:
  // A method that checks, adopts or applies something returns false if the current step cannot go
  // on. It has then already failed this node or changed its role.

  // Joining and following (member_follow.cc). A node reads the records, lists the log, and then
  // watches it. Whenever the watch is in doubt, it lists again.
  void OnRecords(const etcd::TxnResult& result);
  void NeedSnapshot();
  void OnList(const etcd::TxnResult& result);
  bool IsStillTheLog(const etcd::TxnResult& result);
  bool CheckLast(const std::vector<etcd::KeyValue>& found);
  bool TakeSlots(const std::vector<etcd::KeyValue>& slots);
  bool Apply(const journal::Entry& entry);
  void OnChanges(const etcd::WatchChanges& changes);
  void ListAgain();
  // These ignore a record that is older than the known one.
  bool AdoptEpoch(const etcd::KeyValue& pair);
  bool AdoptTrim(const etcd::KeyValue& pair);
  bool AdoptFloor(const etcd::KeyValue& pair);

  // Taking over. A standby that suspects the leader probes etcd, replaces the epoch record, and
  // reads the tail of the log.
  void Heard();
  void ExcuseLeader(bool answered);
  void ConsiderTakeover();
  void OnProbe(const etcd::Answer& answer);
  void TakeOver();
  void OnTakeover(const etcd::Answer& answer);
  void NoteTakeover();
  void OnTail(const etcd::TxnResult& result);
  // Whether the log is that of a region, and this node was started without a global tier.
  bool LacksRegionSettings() const;
  std::string ExplainRegionSettings() const;
  // Whether there is no leader, and only an operator can say that etcd was not restored.
  bool NeedsConfirmation() const;
  std::string ExplainConfirmation() const;

  // Feature levels (member_level.cc).
  bool CheckFeatureLevel();
  // Returns a running node that the first batch of this one would shut out, or null. This node then
  // only follows the log, so that an upgrade stops while the other nodes still serve.
  const PeerState* FindTooOldNode() const;
  std::string ExplainTooOldNode() const;
  void ConsiderRise(std::span<const PeerState> nodes);

  // Leading (member_lead.cc). Lead gives the state to an engine, and Resign takes it back.
  void Lead();
  void DriveLeader();
  bool ShouldSeal();
  std::pair<std::size_t, Duration> WorthWaitingFor() const;
  void BeginAppends(etcd::Revision last_revision);
  void AppendNext();
  void OnAppend(const etcd::Answer& answer);
  void SplitFiner(const Error& refusal);
  void OnReserve(const etcd::TxnResult& result);
  void RefuseIfSilent();
  void Resign(const char* why);

  // The background lane (member_upkeep.cc). A call that fails is not repeated. Each beat writes
  // this node's record and reads those of all nodes.
  void Upkeep();
  void SendChore(Chore chore, const std::optional<etcd::Txn>& txn);
  void OnChore(const etcd::Answer& answer);
  etcd::NodeRecord MyRecord() const;
  void Beat();
  void OnBeat(const etcd::TxnResult& result);
  void NotePeer(const etcd::KeyValue& pair);
  void CompareStates();
  void CheckOwnRecord(const etcd::KeyValue* replaced);
  void CountEntry(const journal::Entry& entry);
  void ConsiderSnapshot();
  void ConsiderHealthCheck();

  // The main lane (member.cc). Begin replaces the current step, which is then sent until etcd
  // responds.
  void Begin(Step step);
  void SendStep();
  etcd::Txn TxnOf(Step step) const;
  etcd::Txn ThroughLog(std::vector<etcd::Operation> reads) const;
  static bool TxnWrites(Step step);
  void OnStep(const etcd::Answer& answer);
  void OnResult(Step step, const etcd::TxnResult& result);
  bool CheckCluster(const etcd::Answer& answer);
  bool CheckRevision(etcd::Revision got, etcd::Revision seen, bool writes);
  void PlanNextList(const std::vector<etcd::KeyValue>& slots);
  void Again();
  void PingIfSlow();
  Duration TimeToFirstPing() const;
  void OnPing(const etcd::Answer& answer);
  void NoteFailure(const Error& error);

  // Fail ends the work of this node until it restarts. StopLog ends that of all nodes, until an
  // operator starts a new log.
  void Fail(Error error);
  void FailCorrupt(std::string what);
  void StopLog(std::string why);
  bool StopLogUnless(const Status& checked);
  void SendStopLog();
  void OnStopLog(const etcd::TxnResult& result);
  static constexpr const char* kRecordGone = "a record of the log is gone from etcd";

  void BecomeRole(Role role);
  void EndWatch();
  void RefusePending();
  // It is called once in each turn, before the replies of that turn leave this node.
  void RememberLog();
  std::optional<Error> WhyNot(const EngineInput& input) const;
  bool HasOutdatedIdentities(const Proposal& proposal);
  etcd::Revision NewestRevision() const {
    return std::max(seen_revision_, follower_.last_revision());
  }
  void WakeAt(BootTime at) { next_wake_ = std::min(next_wake_, at); }

  MemberHost& host_;
  Clock& clock_;
  const MemberOptions options_;
  const etcd::Layout layout_;

  Role role_ = Role::kJoining;
  Error error_;
  Id128 log_id_{};
  std::uint64_t etcd_cluster_id_ = 0;
  BootTime now_{};  // of this Advance or input
  BootTime advanced_at_{};
  BootTime next_wake_{};
  EngineOutput output_;

  // What each role and activity needs. BecomeRole and Resign end them.
  MainLane main_;
  SideLane side_;
  Joining joining_;
  EtcdWatchId watch_ = 0;  // of a standby; 0: none is running
  std::optional<Bid> bid_;
  std::vector<EngineInput> pending_;  // while taking over
  std::optional<Leading> leading_;
  bool refusing_ = false;  // who won the epoch: etcd has been silent for too long
  LogStop stop_;

  // The log and its state stay with the node. While it leads the engine has the state.
  std::unique_ptr<core::Machine> machine_;
  std::optional<Replayer> replayer_;
  StateTraces traces_;
  etcd::Follower follower_;
  bool last_checked_ = false;  // the entry that this node ends with is the one of the log
  SnapshotSchedule snapshots_;
  LogTrimmer trimmer_;
  RollbackDetector rollback_;

  // What is known of etcd and of the other nodes is true in every role.
  KnownRecords known_;
  etcd::Revision seen_revision_ = 0;
  ListLimit list_limit_;
  std::size_t entry_bytes_max_;  // less than configured once etcd has refused one
  std::string last_failure_;     // of a call, in etcd's words; empty: the last one was answered
  std::map<std::string, BootTime> failures_logged_;
  EtcdMonitor etcd_monitor_;
  NameConflict name_conflict_;
  std::map<std::string, PeerState> peers_;
  Detector detector_;
  LeaderSilence silence_;
  TakeoverPace takeover_pace_;
  Rhythm rhythm_;

  // Of the process. Ids are never used again, so that a late answer finds nobody.
  CallId next_call_ = 1;
  EtcdWatchId next_watch_ = 1;
  bool leaving_ = false;  // it does not take over any more
  bool region_settings_logged_ = false;
  bool confirmation_logged_ = false;
  bool too_old_node_logged_ = false;
  Beats beats_;
  EngineStats idle_stats_;  // while it does not lead
  MemberCounters counters_;
};

}  // namespace holdfast::engine
