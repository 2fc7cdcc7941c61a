#include "service/replication/replicated_runner.h"

#include <algorithm>
#include <limits>
#include <utility>

#include <pthread.h>

#include "common/base/log.h"

namespace holdfast::engine {
namespace {

constexpr Duration kPublishInterval = Millis(100);
constexpr Duration kHealthTimeout = Millis(500);
// Of the watch, not taken yet. Beyond it the node is slower than the log: it lists, at its own
// pace.
constexpr std::size_t kNewsBytesMax = std::size_t{64} << 20U;
// A thread that drives for others gives the wheel to the ticker after so many turns, and goes back
// to its own work.
constexpr int kTurnsMax = 8;
constexpr Duration kMemorySyncedEvery = Seconds(1);
constexpr Duration kLogIdRetryInterval = Seconds(5);

}  // namespace

Result<std::unique_ptr<ReplicatedRunner>> ReplicatedRunner::Start(storage::FileSystem& files,
                                                                  Clock& clock,
                                                                  const ReplicatedOptions& options,
                                                                  const PortFactory& make_ports) {
  std::unique_ptr<ReplicatedRunner> runner(new ReplicatedRunner(files, clock, options));
  Result<std::unique_ptr<NodeDirectory>> directory =
      NodeDirectory::Open(files, options.data_directory);
  if (!directory.ok()) {
    return directory.error();
  }
  runner->directory_ = std::move(*directory);
  Result<std::unique_ptr<LogMemoryFile>> memory =
      LogMemoryFile::Open(files, options.data_directory);
  if (!memory.ok()) {
    return memory.error();
  }
  runner->memory_ = std::move(*memory);
  Result<NodeDirectory::State> state = runner->directory_->Load();
  if (!state.ok()) {
    return state.error();
  }
  log::Info("node={} data_dir={} snapshot={}", options.member.name, options.data_directory,
            state->header.index);
  runner->started_at_ = clock.Now();
  runner->watches_.StartAt(state->header.index);
  runner->log_id_known_ = !IsZero(runner->directory_->log_id());
  MemberHost& host = *runner;
  runner->member_ =
      std::make_unique<Member>(host, clock, options.member, std::move(*state),
                               runner->directory_->log_id(), runner->memory_->loaded());
  Result<Ports> ports = make_ports(*runner, runner->member_->known_log());
  if (!ports.ok()) {
    return ports.error();
  }
  runner->ports_ = std::move(*ports);
  runner->router_.emplace(*runner->member_, *runner->ports_.peers);
  if (options.make_interceptor) {
    const auto post = [&self = *runner](std::function<void()> task) { self.Post(std::move(task)); };
    Result<std::unique_ptr<RequestInterceptor>> interceptor =
        options.make_interceptor({*runner->member_, *runner->router_, runner->watches_, post});
    if (!interceptor.ok()) {
      return interceptor.error();
    }
    runner->interceptor_ = std::move(*interceptor);
  }
  runner->snapshot_worker_.emplace(runner->snapshots_, clock, *runner->directory_, runner->ports_,
                                   options.member.prefix);
  runner->ticker_ = std::thread([&self = *runner] {
    pthread_setname_np(pthread_self(), "ticker");
    self.Tick();
  });
  return runner;
}

ReplicatedRunner::ReplicatedRunner(storage::FileSystem& files, Clock& clock,
                                   const ReplicatedOptions& options)
    : clock_(clock), options_(options), files_(files) {}

ReplicatedRunner::~ReplicatedRunner() {
  ReplicatedRunner::Stop();
}

FrontId ReplicatedRunner::Attach(Front& front) {
  const std::lock_guard lock(fronts_mutex_);
  return fronts_.Attach(front);
}

FrontId ReplicatedRunner::AttachPeer(Front& front, Source source) {
  const std::lock_guard lock(fronts_mutex_);
  const FrontId id = fronts_.Attach(front);
  peer_fronts_.emplace(id, source);
  return id;
}

void ReplicatedRunner::Detach(FrontId front) {
  {
    const std::lock_guard lock(fronts_mutex_);
    fronts_.Detach(front);
    peer_fronts_.erase(front);
  }
  std::unique_lock lock(inbox_mutex_);
  inputs_.push_back(EngineInput{EngineInput::Kind::kFrontGone, front, {}});
  Drive(lock, kTurnsMax);
}

void ReplicatedRunner::Submit(FrontId front, std::vector<Proposal>&& proposals) {
  std::unique_lock lock(inbox_mutex_);
  for (Proposal& proposal : proposals) {
    inputs_.push_back(EngineInput{EngineInput::Kind::kPropose, front, std::move(proposal)});
  }
  Drive(lock, kTurnsMax);
}

void ReplicatedRunner::Abandon(FrontId front, std::vector<std::uint64_t>&& tags) {
  std::unique_lock lock(inbox_mutex_);
  for (const std::uint64_t tag : tags) {
    inputs_.push_back(EngineInput{EngineInput::Kind::kAbandon, front, Proposal{tag, {}}});
  }
  Drive(lock, kTurnsMax);
}

void ReplicatedRunner::Post(std::function<void()> task) {
  std::unique_lock lock(inbox_mutex_);
  tasks_.push_back(std::move(task));
  Drive(lock, kTurnsMax);
}

void ReplicatedRunner::AddObserver(Observer& observer) {
  const std::lock_guard lock(fronts_mutex_);
  observers_.push_back(&observer);
}

// Under inbox_mutex_, while nobody drives or by who does.
bool ReplicatedRunner::Due() const {
  return !stopping_ &&
         (!tasks_.empty() || inputs_.size() >= inputs_wanted_ || clock_.Now() >= next_wake_);
}

// `lock` is on inbox_mutex_. Whoever finds somebody driving may leave: the driver looks once more
// under that mutex before it does.
void ReplicatedRunner::Drive(std::unique_lock<std::mutex>& lock, int turns_max) {
  inbox_size_ = inputs_.size();
  if (driving_) {
    return;
  }
  driving_ = true;
  for (int turn = 0; turn < turns_max && Due(); ++turn) {
    taken_inputs_.swap(inputs_);
    taken_tasks_.swap(tasks_);
    inbox_size_ = 0;
    lock.unlock();
    Turn();
    lock.lock();
    inputs_wanted_ = member_->InputsWanted();
    stepped_down_ = member_->SteppedDown();
    next_wake_ =
        std::min(member_->NextWake(), interceptor_ ? interceptor_->NextWake() : BootTime::max());
  }
  driving_ = false;
  if (stopping_ || stepped_down_ || next_wake_ < ticker_sleeps_until_ || Due()) {
    inbox_changed_.notify_all();
  }
}

void ReplicatedRunner::Turn() {
  for (const std::function<void()>& task : taken_tasks_) {
    task();
  }
  taken_tasks_.clear();
  for (EngineInput& input : taken_inputs_) {
    Take(std::move(input));
  }
  taken_inputs_.clear();
  if (interceptor_) {
    interceptor_->Advance();
  }
  member_->Advance();
  if (options_.on_state) {
    options_.on_state(member_->machine(), member_->FollowsLog());
  }
  router_->Flush(output_);
  EngineOutput own = member_->TakeOutput();
  std::move(own.replies.begin(), own.replies.end(), std::back_inserter(output_.replies));
  if (interceptor_) {
    interceptor_->FilterOutput(output_);
  }
  if (!output_.replies.empty()) {
    const std::lock_guard lock(fronts_mutex_);
    fronts_.Deliver(output_);
  }
  if (save_log_id_at_.has_value() && clock_.Now() >= *save_log_id_at_) {
    SaveLogId();
  }
  Scrub();
  Publish();
}

void ReplicatedRunner::Tick() {
  std::unique_lock lock(inbox_mutex_);
  driving_ = false;
  while (!stopping_) {
    if (driving_) {
      ticker_sleeps_until_ = BootTime::max();
      inbox_changed_.wait(lock);
    } else if (Due()) {
      Drive(lock, std::numeric_limits<int>::max());
    } else {
      ticker_sleeps_until_ = next_wake_;
      inbox_changed_.wait_for(lock, next_wake_ - clock_.Now());
    }
  }
}

// Nothing for a front that is gone.
std::optional<Source> ReplicatedRunner::SourceOf(FrontId front) {
  if (front != last_source_.first) {
    const std::lock_guard lock(fronts_mutex_);
    if (!fronts_.Has(front)) {
      return std::nullopt;
    }
    const auto peer = peer_fronts_.find(front);
    last_source_ = {front, peer == peer_fronts_.end() ? Source::kClient : peer->second};
  }
  return last_source_.second;
}

void ReplicatedRunner::Take(EngineInput&& input) {
  // What a front that is gone has asked is not passed on: it may have been a peer's.
  const Source source = SourceOf(input.front)
                            .value_or(input.kind == EngineInput::Kind::kPropose ? Source::kPeerNode
                                                                                : Source::kClient);
  if (interceptor_) {
    interceptor_->HandleInput(std::move(input), source, output_);
  } else {
    router_->Take(std::move(input), source, output_);
  }
}

void ReplicatedRunner::OnPeerFrame(std::uint64_t link, std::string&& frame) {
  Post([this, link, frame = std::move(frame)] { router_->OnFrame(link, frame, output_); });
}

void ReplicatedRunner::OnPeerBroken(std::uint64_t link) {
  Post([this, link] { router_->OnBroken(link, output_); });
}

void ReplicatedRunner::OnEtcdAnswer(std::uint64_t id, etcd::Answer&& answer) {
  Post([this, id, answer = std::move(answer)] { member_->OnAnswer(id, answer); });
}

void ReplicatedRunner::OnEtcdNews(std::uint64_t watch, etcd::WatchNews&& news) {
  std::size_t bytes = 0;
  if (const auto* changes = std::get_if<etcd::WatchChanges>(&news); changes != nullptr) {
    for (const etcd::Change& change : changes->changes) {
      bytes += change.pair.value.size();
    }
  }
  if (news_bytes_ + bytes > kNewsBytesMax) {
    news = etcd::WatchEnd{
        Error{ErrorCode::kOverloaded, "this node has fallen behind the log", {}, {}}};
    bytes = 0;
  }
  news_bytes_ += bytes;
  Post([this, watch, bytes, news = std::move(news)] {
    news_bytes_ -= bytes;
    member_->OnNews(watch, news);
  });
}

void ReplicatedRunner::Send(CallId id, const etcd::Txn& txn, Duration timeout) {
  ports_.etcd->Send(id, txn, timeout);
}

void ReplicatedRunner::Watch(EtcdWatchId id, etcd::Revision revision) {
  ports_.etcd->Watch(id, revision);
}

void ReplicatedRunner::StopWatch() {
  ports_.etcd->StopWatch();
}

void ReplicatedRunner::OnApplied(const core::Batch& batch, const core::Applied& applied,
                                 std::vector<core::Event>& events) {
  if (joined_) {  // what it replays when it starts was seen by the process before
    const std::lock_guard lock(fronts_mutex_);
    for (Observer* observer : observers_) {
      observer->OnApplied(batch, applied);
    }
  }
  if (member_->role() == Role::kLeading) {
    meter_.Record(clock_.Now() - member_->last_batch_at(), batch.commands.size(),
                  member_->last_batch_bytes());
  }
  watches_.Publish(batch.index, batch.wall, events);
}

void ReplicatedRunner::OnRole(Role role) {
  published_at_ = BootTime{};
  joined_ = joined_ || role == Role::kStandby;
  if (!log_id_known_ && !IsZero(member_->log_id())) {
    log_id_known_ = true;
    SaveLogId();
  }
}

// The id keeps a restarted node from using its snapshots with another log, so a failed write, for
// example on a full disk, is retried.
void ReplicatedRunner::SaveLogId() {
  save_log_id_at_.reset();
  chores_.Post([this, id = member_->log_id()] {
    if (const Status set = directory_->SetLogId(id); !set.ok()) {
      log::Error("cannot save the id of the log, will retry error=\"{}\"", set.error().message);
      Post([this] { save_log_id_at_ = clock_.Now() + kLogIdRetryInterval; });
    }
  });
}

// The engine never waits for a disk: what comes while it syncs, some milliseconds each second, is
// written after that.
void ReplicatedRunner::Remember(const LogMemory& memory) {
  if (memory_->syncing()) {
    unwritten_memory_ = memory;
    return;
  }
  unwritten_memory_.reset();
  const Status written = memory_->Write(memory);
  if (!written.ok() && !std::exchange(memory_fails_, true)) {
    log::Error("cannot save the last log position that this node has seen error=\"{}\"",
               written.error().message);
  }
  memory_fails_ = !written.ok();
  if (clock_.Now() - memory_synced_at_ >= kMemorySyncedEvery && memory_->BeginSync()) {
    memory_synced_at_ = clock_.Now();
    chores_.Post([this] {
      (void)memory_->Sync();  // it is written anew all the time
      Post([this] {
        if (unwritten_memory_.has_value()) {
          Remember(LogMemory(*unwritten_memory_));
        }
      });
    });
  }
}

// A standby captures its state at once, which nobody notices. A leader must not stop for it: its
// state is made once more, from this node's last snapshot and the log. If that fails, because the
// log does not reach back so far or the snapshot is damaged, the next one is captured at once.
void ReplicatedRunner::SaveSnapshot(const journal::SnapshotHeader& header,
                                    const core::Machine& machine) {
  const bool leads = member_->role() == Role::kLeading;
  // A leader takes snapshots only if it cannot copy one, so no peer may be able to repair it.
  const int copies = leads ? journal::ExtentStore::kCopiesMax : 1;
  if (leads && rebuilds_) {
    snapshots_.Post([this, header, copies, trace = machine.trace()] {
      const SnapshotWorker::Saved saved = snapshot_worker_->SaveFromLog(header, trace, copies);
      Post([this, ok = saved.ok()] { rebuilds_ = ok; });
      OnSaved("written", saved);
    });
    return;
  }
  const BootTime begun = clock_.Now();
  core::StateImage state = machine.Capture();
  log::Info("state serialised index={} held_up_ms={}", header.index,
            ToMillis(clock_.Now() - begun));
  rebuilds_ = true;
  snapshots_.Post([this, header, copies, state = std::move(state)] {
    OnSaved("written", snapshot_worker_->Save(header, state, copies));
  });
}

void ReplicatedRunner::CopySnapshot(const SnapshotSource& source) {
  snapshots_.Post([this, source] { OnSaved("copied", snapshot_worker_->Copy(source)); });
}

void ReplicatedRunner::OnSaved(const char* how, const SnapshotWorker::Saved& saved) {
  if (saved.ok()) {
    log::Info("snapshot {} index={}", how, saved->index);
    const std::lock_guard lock(stats_mutex_);
    stats_.shadow.snapshot_index = saved->index;
    stats_.shadow.snapshot_at = clock_.Wall();
    ++stats_.shadow.snapshots;
  } else if (saved.error().code == ErrorCode::kUnavailable) {
    log::Warning("a snapshot was interrupted error=\"{}\"", saved.error().message);
  } else {
    log::Error("snapshot failed error=\"{}\"", saved.error().message);
  }
  Post([this, saved] { member_->OnSnapshotSaved(saved); });
}

void ReplicatedRunner::Scrub() {
  if (clock_.Now() < scrub_at_) {
    return;
  }
  scrub_at_ = BootTime::max();
  snapshots_.Post([this] {
    Post([this, damaged = directory_->Scrub(clock_.Now())] {
      scrub_at_ = clock_.Now() + journal::SnapshotScrubber::kStepInterval;
      if (damaged.has_value()) {
        member_->OnSnapshotDamaged(*damaged);
      }
    });
  });
}

void ReplicatedRunner::CheckStore() {
  chores_.Post([this] {
    auto store = std::make_shared<std::vector<etcd::EndpointHealth>>(
        ports_.etcd->Health(kHealthTimeout + 3 * options_.member.round_trip));
    Post([this, store] { member_->OnStoreHealth(std::move(*store)); });
  });
}

void ReplicatedRunner::FetchSnapshot(std::uint64_t index,
                                     const std::vector<std::string>& addresses) {
  snapshots_.Post([this, index, addresses] {
    std::optional<NodeDirectory::State> fetched = snapshot_worker_->Fetch(index, addresses);
    if (!fetched.has_value()) {
      Post([this] { member_->OnSnapshotFailed(); });
      return;
    }
    Post([this, state = std::make_shared<NodeDirectory::State>(std::move(*fetched))] {
      watches_.Skip(state->header.index);
      member_->OnSnapshotInstalled(state->header, std::move(state->machine));
    });
  });
}

// This runs beside the snapshots thread. If that removes the snapshot meanwhile, the peer retries.
Status ReplicatedRunner::SendSnapshot(const SnapshotRequest& request, const ChunkSink& sink) {
  Status sent = engine::SendSnapshot({files_, options_.data_directory}, request, sink);
  if (!sent.ok()) {
    // The peer keeps retrying if an extent is damaged, so the next snapshot must repair it.
    snapshots_.Post([this] { directory_->ForgetChecks(); });
  }
  return sent;
}

// The engine's numbers after each turn, those of the member, which cost more, now and then.
void ReplicatedRunner::Publish() {
  const BootTime now = clock_.Now();
  const bool all = now - published_at_ >= kPublishInterval;
  const std::lock_guard lock(stats_mutex_);
  stats_.engine = member_->Stats();
  if (all) {
    published_at_ = now;
    stats_.member = member_->Look();
    if (interceptor_) {
      stats_.region = interceptor_->Stats();
    }
    follows_ = !stats_.member->leader_client_address.empty();
    if (MemberStatus& member = *stats_.member; options_.check_leader) {
      const bool forwards = member.role == Role::kStandby && member.problem.empty();
      member.problem += options_.check_leader(forwards ? member.leader_address : "");
    }
    stats_.accepting_writes = stats_.member->problem.empty();
    stats_.journal_first_index = stats_.member->first_index;
    stats_.journal.appends = stats_.member->appends;
    stats_.journal.bytes_appended = stats_.member->appended_bytes;
  }
}

RunnerStats ReplicatedRunner::Stats() const {
  RunnerStats stats;
  {
    const std::lock_guard lock(stats_mutex_);
    stats = stats_;
  }
  stats.log_id = stats.member.has_value() ? stats.member->log_id : Id128{};
  stats.started_at = started_at_;
  stats.inbox = inbox_size_;
  meter_.Read(stats);
  return stats;
}

std::string ReplicatedRunner::LeaderForClients() const {
  if (!follows_) {
    return {};
  }
  const std::lock_guard lock(stats_mutex_);
  return stats_.member->leader_client_address;
}

std::string ReplicatedRunner::RemoveNode(const std::string& name) {
  {
    const std::lock_guard lock(stats_mutex_);
    const std::vector<PeerState> none;
    const std::vector<PeerState>& peers = stats_.member ? stats_.member->peers : none;
    const auto found = std::find_if(peers.begin(), peers.end(),
                                    [&](const PeerState& peer) { return peer.name == name; });
    if (found == peers.end()) {
      return "there is no node " + name;
    }
    if (found->alive) {
      return "node " + name + " is still running: stop it first, and retry after 10 s";
    }
  }
  Post([this, name] { member_->RemoveNode(name); });
  return {};
}

void ReplicatedRunner::Stop() {
  if (std::exchange(stopped_, true) || !ticker_.joinable()) {
    return;
  }
  Post([this] { member_->StepDown(StepDownFor::kGood); });
  {
    std::unique_lock lock(inbox_mutex_);
    inbox_changed_.wait_for(lock, options_.hand_over_timeout, [this] { return stepped_down_; });
    stopping_ = true;
    inbox_changed_.notify_all();
    inbox_changed_.wait(lock, [this] { return !driving_; });
  }
  ticker_.join();
  snapshots_.Stop([this] { ports_.peers->Close(); });  // This gives up a transfer.
  chores_.Stop();
  interceptor_.reset();
  ports_ = {};
}

}  // namespace holdfast::engine
