#include "service/replication/cluster_recovery.h"

#include <algorithm>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/base/status_macros.h"
#include "service/codec/batch_codec.h"
#include "service/core/domains/domains.h"
#include "service/core/machine.h"
#include "service/engine/engine.h"
#include "service/journal/chain.h"
#include "service/journal/log_id.h"
#include "service/replication/etcd_append.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/log_memory.h"
#include "service/replication/node_directory.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

namespace {

constexpr int kTries = 20;
constexpr Duration kBetweenTries = Millis(250);
constexpr Duration kBeatsSeen = Seconds(3);  // longer than a node takes between two of them
// The new log begins in one transaction, and etcd takes 1.5 MiB by default.
constexpr std::size_t kIdentityChangesBytesMax = std::size_t{1} << 20U;
constexpr std::uint64_t kWholeLog = std::numeric_limits<std::uint64_t>::max();

// The records of the old log that are there and whole.
struct Records {
  std::optional<etcd::ClusterRecord> cluster;
  std::optional<etcd::EpochRecord> epoch;
  std::optional<etcd::TrimRecord> trim;
  std::optional<etcd::FloorRecord> floor;
  etcd::Revision epoch_revision = 0;
  std::uint64_t etcd_cluster_id = 0;
  etcd::Revision revision = 0;  // of the store
  std::map<std::string, etcd::Revision> nodes;
};

template <typename Record>
std::optional<Record> RecordAt(const etcd::TxnResult& result, std::size_t number) {
  const etcd::KeyValue* pair = etcd::FirstOf(result, number);
  if (pair == nullptr) {
    return std::nullopt;
  }
  Result<Record> record = etcd::DecodeRecord<Record>(*pair);
  return record.ok() ? std::optional<Record>(std::move(*record)) : std::nullopt;
}

core::RecoveryRequest CreateRequest(const ClusterRecoveryOptions& options,
                                    const core::Machine& machine) {
  core::RecoveryRequest request{.token_floor = options.token_floor,
                                .block = options.block,
                                .block_for_policy = options.block_for_policy,
                                .reported_token = options.reported_token,
                                .backups = options.backups};
  if (options.find_ceiling) {
    request.region_ceiling = options.find_ceiling(machine.domains().topology());
  }
  return request;
}

class Recovery {
 public:
  Recovery(storage::FileSystem& files, Clock& clock, const EtcdCall& call, const Pause& pause,
           const ClusterRecoveryOptions& options)
      : files_(files),
        clock_(clock),
        call_(call),
        pause_(pause),
        options_(options),
        layout_(options.prefix) {}

  Result<ClusterRecoveryReport> Run() {
    if (source_is_current_) {
      const Result<Records> records = Read();
      if (!records.ok()) {
        return records.error();
      }
      if (const std::string& before = options_.source->moving_to;
          !before.empty() && before != TargetOf(*records)) {
        return InvalidArgument(
            "etcd", "the etcd and prefix of the first attempt: " + before,
            "an earlier migration may have started this log in another etcd or prefix");
      }
      if (records->cluster && records->cluster->log_id == options_.source->log_id) {
        return WhatHasBegun(*records);
      }
    }
    for (const auto step : {&Recovery::ReadRecords, &Recovery::NobodyRuns, &Recovery::LoadDirectory,
                            &Recovery::Replay, &Recovery::Decide}) {
      HF_RETURN_IF_ERROR((this->*step)());
    }
    if (options_.is_dry_run) {
      return report_;
    }
    // What was written before the fence counts too, tokens above all.
    for (const auto step : {&Recovery::Fence, &Recovery::ReadRecords, &Recovery::Replay,
                            &Recovery::Decide, &Recovery::KeepState, &Recovery::DropSlots,
                            &Recovery::LeaveSource, &Recovery::BeginLog}) {
      HF_RETURN_IF_ERROR((this->*step)());
    }
    return report_;
  }

 private:
  // An earlier call has begun this log, and did not live to say so.
  ClusterRecoveryReport WhatHasBegun(const Records& records) const {
    ClusterRecoveryReport report;
    report.log_id = records.cluster->log_id;
    report.epoch = records.epoch ? records.epoch->epoch : 0;
    report.state_index = options_.source->end.last.index;
    report.token_floor = records.floor ? records.floor->token_floor : 0;
    return report;
  }

  // Asks again as long as the outcome is unknown: every transaction here may be done twice.
  Result<etcd::TxnResult> Call(const etcd::Txn& txn) {
    Error last;
    for (int i = 0; i < kTries; ++i) {
      etcd::Answer answer = call_(txn);
      if (auto* result = std::get_if<etcd::TxnResult>(&answer); result != nullptr) {
        return std::move(*result);
      }
      const auto& failure = std::get<etcd::Failure>(answer);
      last = failure.error;
      if (failure.certainty == etcd::Certainty::kFatal) {
        return last;
      }
      pause_(kBetweenTries);
    }
    return last.WithContext("etcd does not respond");
  }

  // Through etcd's log, as a transaction that could write: never from an old state. Its guard never
  // holds.
  Result<Records> Read() {
    etcd::Txn txn;
    txn.guards = {{layout_.Cluster(), etcd::Guard::Of::kCreated, -1}};
    txn.then = {etcd::Put{layout_.Node(etcd::kRecoveryNode), {}}};
    txn.otherwise = {etcd::Get{layout_.Cluster(), {}}, etcd::Get{layout_.Epoch(), {}},
                     etcd::Get{layout_.Trim(), {}}, etcd::Get{layout_.Floor(), {}},
                     etcd::Get{layout_.Nodes(), etcd::PrefixEnd(layout_.Nodes())}};
    const Result<etcd::TxnResult> result = Call(txn);
    if (!result.ok()) {
      return result.error();
    }
    Records records;
    records.cluster = RecordAt<etcd::ClusterRecord>(*result, 0);
    records.epoch = RecordAt<etcd::EpochRecord>(*result, 1);
    records.trim = RecordAt<etcd::TrimRecord>(*result, 2);
    records.floor = RecordAt<etcd::FloorRecord>(*result, 3);
    if (const etcd::KeyValue* epoch = etcd::FirstOf(*result, 1); epoch != nullptr) {
      records.epoch_revision = epoch->mod_revision;
    }
    records.etcd_cluster_id = result->cluster_id;
    records.revision = result->revision;
    for (const etcd::KeyValue& pair : result->gets[4]) {
      records.nodes[pair.key.substr(layout_.Nodes().size())] = pair.mod_revision;
    }
    return records;
  }

  Status ReadRecords() {
    Result<Records> records = Read();
    if (!records.ok()) {
      return records.error();
    }
    records_ = std::move(*records);
    if (IsZero(fenced_by_)) {
      before_ = records_.epoch;
    }
    if (source_is_current_ && records_.cluster) {
      return Error{
          ErrorCode::kAlreadyExists,
          "etcd already contains a log under " + options_.prefix + ": choose another etcd.prefix",
          {},
          {}};
    }
    return CheckSameService(options_, records_.cluster ? records_.cluster->log_id : Id128{},
                            "the log in etcd under " + options_.prefix);
  }

  // Whether the floor record is surely the newest that there was. Then `before_` has a value.
  bool KeepsFloor() const {
    return options_.source == nullptr && !options_.is_one_member && records_.cluster &&
           records_.cluster->format != etcd::kStoppedLog && records_.floor && before_ &&
           records_.cluster->etcd_cluster_id == records_.etcd_cluster_id &&
           before_->spare_entries != etcd::kNoSpareEntries && options_.spare_entries &&
           *options_.spare_entries >= before_->spare_entries &&
           memory_.revision <= records_.revision;
  }

  Status NobodyRuns() {
    if (records_.nodes.empty()) {
      return {};
    }
    pause_(kBeatsSeen);
    const Result<Records> later = Read();
    if (!later.ok()) {
      return later.error();
    }
    for (const auto& [name, revision] : later->nodes) {
      const auto before = records_.nodes.find(name);
      if (before == records_.nodes.end() || before->second != revision) {
        return Busy("node " + name + " is running: stop all nodes first");
      }
    }
    return {};
  }

  static Error Busy(std::string message) {
    return Error{ErrorCode::kBusy, std::move(message), {}, {}};
  }

  Status LoadDirectory() {
    machine_ = std::make_unique<core::Machine>();
    if (options_.is_dry_run) {
      return TakeSource(0);
    }
    if (options_.directory.empty()) {
      return {};
    }
    Result<std::unique_ptr<NodeDirectory>> opened = NodeDirectory::Open(files_, options_.directory);
    if (!opened.ok()) {
      return opened.error();
    }
    directory_ = std::move(*opened);
    if (records_.cluster && !IsZero(directory_->log_id()) &&
        directory_->log_id() != records_.cluster->log_id) {
      return InvalidArgument(
          "data_dir", "the data directory of a node of this cluster",
          options_.directory + " belongs to a different log than the one in etcd");
    }
    Result<NodeDirectory::State> state = directory_->Load();
    if (!state.ok()) {
      return state.error();
    }
    if (options_.source != nullptr) {
      return TakeSource(state->header.index);
    }
    machine_ = std::move(state->machine);
    end_ = {{state->header.index, state->header.epoch, state->header.entry_hash},
            state->header.time};
    const Result<std::unique_ptr<LogMemoryFile>> memory =
        LogMemoryFile::Open(files_, options_.directory);
    if (!memory.ok()) {
      return memory.error();
    }
    if ((*memory)->loaded().log_id == directory_->log_id()) {
      memory_ = (*memory)->loaded();
    }
    return {};
  }

  Status TakeSource(std::uint64_t snapshot_there) {
    // What an earlier call that did not finish has left there is the same.
    if (snapshot_there != 0 && snapshot_there != options_.source->end.last.index) {
      return InvalidArgument("DIR", "a new directory for the first node",
                             options_.directory + " contains the state of another log");
    }
    machine_ = std::move(options_.source->machine);
    end_ = options_.source->end;
    return {};
  }

  // From here on no node that comes to life can append.
  Status Fence() {
    mine_.epoch = std::max(
        {mine_.epoch, (records_.epoch ? records_.epoch->epoch : 0) + 1, end_.last.epoch + 1});
    mine_.node = etcd::kRecoveryNode;
    mine_.attempt = clock_.NewId();
    fenced_by_ = mine_.attempt;
    mine_.spare_entries = KeepsFloor() ? before_->spare_entries : etcd::kNoSpareEntries;
    etcd::Takeover takeover(layout_, mine_, records_.epoch_revision);
    const Result<etcd::TxnResult> result = Call(takeover.txn());
    if (!result.ok()) {
      return result.error();
    }
    switch (takeover.OnAnswer(*result)) {
      case etcd::Takeover::Verdict::kWon:
        break;
      case etcd::Takeover::Verdict::kBroken:
        return takeover.error();
      case etcd::Takeover::Verdict::kAgain:
      case etcd::Takeover::Verdict::kLost:
        return Busy("a node became leader in the meantime: stop all nodes first");
    }
    epoch_revision_ = takeover.epoch_revision();
    return {};
  }

  // As far as the log continues the state, in whole batches.
  Status Replay() {
    if (options_.source != nullptr) {
      return {};
    }
    const EtcdCall call = [this](const etcd::Txn& txn) -> etcd::Answer {
      Result<etcd::TxnResult> result = Call(txn);
      if (!result.ok()) {
        return etcd::Failure{etcd::Certainty::kUnknown, result.error()};
      }
      return std::move(*result);
    };
    const Result<LogReplay> replay = ReplayLog(call, layout_, *machine_, end_, kWholeLog);
    if (!replay.ok()) {
      return replay.error();
    }
    end_ = replay->end;
    report_.is_cut_short = replay->is_cut_short;
    mine_.epoch = std::max(mine_.epoch, replay->epoch_seen + 1);
    return {};
  }

  Status Decide() {
    if (!options_.directory.empty() && options_.source == nullptr && !options_.accept_damage &&
        records_.trim && records_.trim->first_index > end_.last.index + 1) {
      return InvalidArgument(
          "accept_damage", "a directory without a gap to the log in etcd, or --accept-damage",
          fmt::format("{} ends with entry {} and the log in etcd begins with entry {}: the entries "
                      "in between are lost, unless another node's directory has them",
                      options_.directory, end_.last.index, records_.trim->first_index));
    }
    report_.state_index = end_.last.index;
    if (source_is_current_) {
      report_.token_floor = machine_->last_token();
      report_.log_id = options_.source->log_id;
      return {};
    }
    const Id128 previous = FindPreviousLog();
    report_.log_id = journal::NextLogId(previous, clock_.NewId());
    if (!request_.has_value()) {
      request_ = CreateRequest(options_, *machine_);
      if (!journal::IsSameService(previous, options_.log_of_backups)) {
        request_->backups.clear();
      }
    }
    request_->reported_token = std::max(
        {options_.reported_token, memory_.token, records_.cluster ? records_.cluster->token : 0});
    request_->reserved_token = records_.floor ? records_.floor->token_floor : 0;
    request_->is_final = KeepsFloor();
    HF_ASSIGN_OR_RETURN(report_.decision,
                        core::DecideRecovery(*machine_, *request_, clock_.Wall()));
    report_.token_floor = report_.decision->floor.value;
    core::RecoveryCommands commands = core::PlanRecoveryCommands(
        *machine_, {report_.token_floor, options_.block, options_.block_for_policy},
        report_.decision->known, EngineOptions{}.failover_grace);
    report_.block = commands.begin.Longest();
    loss_ = std::move(commands.begin);
    identity_changes_.commands = std::move(commands.identity_changes);
    ByteWriter bytes;
    codec::EncodeBatch(identity_changes_, core::kFeatureLevelMax, bytes);
    return bytes.size() <= kIdentityChangesBytesMax
               ? Status()
               : InvalidArgument("SOURCE", "1 MiB of changes to identities",
                                 "too many identities have changed since this state: restore the "
                                 "newest backup instead");
  }

  // Returns the ID of the log that is lost, or zero if nothing remembers it.
  Id128 FindPreviousLog() const {
    for (const Id128& id : {options_.source != nullptr ? options_.source->log_id : Id128{},
                            records_.cluster ? records_.cluster->log_id : Id128{},
                            directory_ != nullptr ? directory_->log_id() : Id128{}}) {
      if (!IsZero(id)) {
        return id;
      }
    }
    return options_.log_of_backups;
  }

  // The state is on disk before anything of the log is dropped.
  Status KeepState() {
    if (directory_ == nullptr) {
      return {};
    }
    if (end_.last.index > 0) {
      journal::SnapshotHeader header;
      header.index = end_.last.index;
      header.epoch = end_.last.epoch;
      header.entry_hash = end_.last.hash;
      header.time = machine_->now();
      if (const auto saved = directory_->Save(header, machine_->Image(), options_.snapshot);
          !saved.ok()) {
        return saved.error();
      }
    }
    return directory_->SetLogId(Id128{});  // it belongs to the log that begins now
  }

  etcd::Guard Guard() const {
    return {layout_.Epoch(), etcd::Guard::Of::kModified, epoch_revision_};
  }

  // What the nodes said of their disks is no longer true either.
  Status DropSlots() {
    const std::string end = etcd::PrefixEnd(layout_.Slots());
    etcd::Txn count;
    count.then = {etcd::Get{layout_.Slot(end_.last.index + 1), end, 0, true}};
    const Result<etcd::TxnResult> beyond = Call(count);
    if (!beyond.ok()) {
      return beyond.error();
    }
    report_.entries_dropped = beyond->gets[0].size();
    etcd::Txn txn;
    txn.guards = {Guard()};
    txn.then = {etcd::Delete{directory_ != nullptr || end_.last.index == 0
                                 ? layout_.Slot(0)
                                 : layout_.Slot(end_.last.index + 1),
                             end},
                etcd::Delete{layout_.Nodes(), etcd::PrefixEnd(layout_.Nodes())}};
    const Result<etcd::TxnResult> dropped = Call(txn);
    if (!dropped.ok()) {
      return dropped.error();
    }
    return dropped->succeeded ? Status{}
                              : Busy("a node became leader in the meantime: stop all nodes");
  }

  std::string TargetOf(const Records& records) const {
    return fmt::format("{:x}{}", records.etcd_cluster_id, options_.prefix);
  }
  Status LeaveSource() {
    return options_.before_begin ? options_.before_begin(TargetOf(records_)) : Status();
  }

  Status BeginLog() {
    EngineOptions engine_options;
    engine_options.epoch = mine_.epoch;
    engine_options.log_time = end_.time;
    Engine engine(std::move(machine_), end_.last, engine_options, loss_);
    report_.epoch = mine_.epoch;
    etcd::EpochRecord vacant = mine_;
    vacant.vacant = true;
    etcd::Txn txn;
    txn.guards = {Guard()};
    txn.then = {
        etcd::Put{layout_.Cluster(), etcd::EncodeRecord(etcd::ClusterRecord{
                                         1, report_.log_id, records_.etcd_cluster_id, {}, 0})},
        etcd::Put{layout_.Epoch(), etcd::EncodeRecord(vacant)},
        etcd::Put{layout_.Trim(), etcd::EncodeRecord(etcd::TrimRecord{
                                      directory_ != nullptr ? end_.last.index + 1 : 1})},
        etcd::Put{layout_.Floor(), etcd::EncodeRecord(etcd::FloorRecord{report_.token_floor})}};
    engine.AddOwnCommands(std::move(identity_changes_.commands));
    do {
      for (const journal::Entry& entry : engine.Seal(clock_)) {
        txn.then.emplace_back(etcd::Put{layout_.Slot(entry.index), etcd::EncodeEntry(entry)});
      }
      engine.Committed();  // This state is thrown away, and only leads to the next batch.
    } while (engine.HasOwnCommands());
    txn.otherwise = {etcd::Get{layout_.Epoch(), {}}};
    const Result<etcd::TxnResult> begun = Call(txn);
    if (!begun.ok()) {
      return begun.error();
    }
    if (!begun->succeeded) {
      const auto epoch = RecordAt<etcd::EpochRecord>(*begun, 0);
      if (!epoch || epoch->attempt != mine_.attempt || !epoch->vacant) {
        return Busy("a node became leader in the meantime: stop all nodes first");
      }
    }
    return directory_ != nullptr ? directory_->SetLogId(report_.log_id) : Status{};
  }

  storage::FileSystem& files_;
  Clock& clock_;
  const EtcdCall& call_;
  const Pause& pause_;
  const ClusterRecoveryOptions& options_;
  const etcd::Layout layout_;

  Records records_;
  std::optional<etcd::EpochRecord> before_;  // the epoch of the old log, before the fence
  Id128 fenced_by_{};
  const bool source_is_current_ = options_.source != nullptr && options_.source->current;
  LogMemory memory_;  // of the directory's node
  std::unique_ptr<NodeDirectory> directory_;
  std::unique_ptr<core::Machine> machine_;
  journal::ChainEnd end_;  // where the state is
  etcd::EpochRecord mine_;
  etcd::Revision epoch_revision_ = 0;
  std::optional<core::BeginRecovery> loss_;  // A migration loses nothing.
  std::optional<core::RecoveryRequest> request_;
  core::Batch identity_changes_;
  ClusterRecoveryReport report_;
};

}  // namespace

Status CheckSameService(const ClusterRecoveryOptions& options, const Id128& present,
                        const std::string& where) {
  return options.source == nullptr || options.source->current || options.accept_other_log
             ? Status()
             : journal::CheckSameService(options.source->log_id, present, where);
}

Result<ClusterRecoveryReport> PreviewRestore(const ClusterRecoveryOptions& options) {
  const core::Machine& machine = *options.source->machine;
  ClusterRecoveryReport report;
  HF_ASSIGN_OR_RETURN(report.decision,
                      core::DecideRecovery(machine, CreateRequest(options, machine), WallNow()));
  return report;
}

Result<ClusterRecoveryReport> RecoverCluster(storage::FileSystem& files, Clock& clock,
                                             const EtcdCall& call, const Pause& pause,
                                             const ClusterRecoveryOptions& options) {
  return Recovery(files, clock, call, pause, options).Run();
}

}  // namespace holdfast::engine
