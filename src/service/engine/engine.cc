#include "service/engine/engine.h"

#include <algorithm>
#include <iterator>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "service/codec/batch_codec.h"
#include "service/core/recovery/token_floor.h"
#include "service/core/validate.h"

namespace holdfast::engine {
namespace {

// With fewer leases, a commit for each renewal costs little.
constexpr std::uint64_t kFleetLeases = 1000;
constexpr std::uint64_t kFleetCheckBatches = 16;
// A renewal with the default TTL is due when 20 s are left. With much less, it confirms a grant, or
// its client has fallen behind, perhaps because it renews many leases one after another.
constexpr Duration kRoutineTimeLeft = Seconds(15);
// Clients that arrive faster than this need the processors for their handshakes.
constexpr Duration kNewClientSpacing = Millis(10);

bool IsFirstOfClient(const core::Command& command) {
  const auto* acquire = std::get_if<core::Acquire>(&command.body);
  const auto* open = std::get_if<core::OpenSession>(&command.body);
  return (acquire != nullptr && acquire->client.sequence == 1) ||
         (open != nullptr && open->client.sequence == 1);
}

// The randomness that a command needs: ids of leases and sessions are capabilities, so they come
// from the CSPRNG, here and not in the core.
void DrawIds(core::Command& command, Clock& clock) {
  std::visit(
      [&](auto& body) {
        if constexpr (requires { body.DrawnId(); }) {
          body.DrawnId() = clock.NewId();
        }
      },
      command.body);
}

// Gives the wall clock as it is to the commands that need it. Below kFallingWallLevel the batch's
// own stamp never falls, so one jump of the clock would freeze all windows and periods.
void StampCommands(core::Batch& batch, WallTime wall) {
  for (core::Command& command : batch.commands) {
    if (auto* take = std::get_if<core::TakeTokens>(&command.body)) {
      take->stamp = wall;
    } else if (auto* plans = std::get_if<core::SetKeyPlans>(&command.body)) {
      plans->stamp = wall;
    } else if (auto* check = std::get_if<core::CheckRun>(&command.body)) {
      check->stamp = wall;
    }
  }
}

// Returns the feature level of a log at `level` once it has applied `batch`. A batch is stamped
// with it, because a release checks only the stamp. It would otherwise open a log whose last batch
// sets a level that it does not know, and go on writing by its own rules.
std::uint32_t LevelAfter(const core::Batch& batch, std::uint32_t level) {
  for (const core::Command& command : batch.commands) {
    if (const auto* set = std::get_if<core::SetFeatureLevel>(&command.body)) {
      level = std::max(level, set->level);
    }
  }
  return level;
}

Error NoRegions(const Request& request) {
  const std::string* scope =
      std::visit([](const auto& any) { return core::ScopeOf(any); }, request);
  const std::string lack =
      "this service is not configured for regions (global.etcd, global.region)";
  return scope == nullptr
             ? Error{ErrorCode::kUnsupported, lack, "global.etcd", {}}
             : InvalidArgument("namespace", "a name without a dot",
                               "namespace " + *scope +
                                   " has a dot, so it would belong to a domain, but " + lack);
}

}  // namespace

Engine::Engine(std::unique_ptr<core::Machine> machine, const journal::Position& last,
               const EngineOptions& options, std::optional<core::BeginRecovery> recovery)
    : machine_(std::move(machine)),
      options_(options),
      timer_(std::max(machine_->now(), options.log_time)),
      last_(last),
      epoch_(options.epoch != 0 ? options.epoch : std::max(last.epoch, machine_->epoch()) + 1),
      recovery_(std::move(recovery)),
      admission_(options.admission) {
  timer_.StartEpoch(std::max(machine_->now(), options.log_time));
}

void Engine::Accept(EngineInput&& input, EngineOutput& output) {
  switch (input.kind) {
    case EngineInput::Kind::kPropose:
      Propose(input.front, std::move(input.proposal), output);
      return;
    case EngineInput::Kind::kAbandon:
      Abandon(ReplyTo{input.front, input.proposal.tag});
      return;
    case EngineInput::Kind::kFrontGone:
      for (const ReplyTo& to : waiting_.Of(input.front)) {
        Abandon(to);
      }
      for (const ReplyTo& to : reply_to_) {
        if (in_flight_ && to.front == input.front) {
          Abandon(to);
        }
      }
      for (const ReplyTo& to : admission_.Of(input.front)) {
        Abandon(to);
      }
      return;
  }
}

void Engine::Propose(FrontId front, Proposal&& proposal, EngineOutput& output) {
  const ReplyTo to{front, proposal.tag};
  if (!options_.regional &&
      std::visit([](const auto& any) { return core::NeedsRegions(any); }, proposal.request)) {
    ReplyError(to, NoRegions(proposal.request), output);
    return;
  }
  if (auto* query = std::get_if<core::Query>(&proposal.request); query != nullptr) {
    if (Status valid = core::Validate(*query); !valid.ok()) {
      ReplyError(to, valid.error(), output);
    } else {
      reads_.push_back(QueuedRead{to, std::move(*query)});
    }
    return;
  }
  auto& command = std::get<core::Command>(proposal.request);
  if (const Status known = period_checks_.CheckTimeZone(command); !known.ok()) {
    ReplyError(to, known.error(), output);
    return;
  }
  if (Status admitted = machine_->Admit(command); !admitted.ok()) {
    ReplyError(to, admitted.error(), output);
  } else if (const auto* check = std::get_if<core::SetFeatureLevel>(&command.body)) {
    AnswerLevelCheck(to, check->level, output);
  } else {
    Enqueue(to, std::move(command), output);
  }
}

// The first batch may still be on its way, but nothing is served below kFeatureLevelMin.
void Engine::AnswerLevelCheck(const ReplyTo& to, std::uint32_t level, EngineOutput& output) {
  const std::uint32_t reached = std::max(machine_->feature_level(), core::kFeatureLevelMin);
  if (level > reached) {
    ReplyError(to,
               UnavailableError("the service is still at feature level " + std::to_string(reached) +
                                "; `holdfast status` shows what the rise is waiting for"),
               output);
  } else if (to.front != 0) {
    output.replies.emplace_back(
        to.front, engine::Reply{to.tag, core::Outcome(core::FeatureLevelSet{true, reached}),
                                machine_->index()});
  }
}

void Engine::Enqueue(const ReplyTo& to, core::Command&& command, EngineOutput& output) {
  const bool is_routine = has_fleet_ && core::IsRenewalLane(core::FactsOf(command).lane) &&
                          machine_->TimeLeft(command) >= kRoutineTimeLeft;
  const bool is_new_client = IsFirstOfClient(command);
  if (admission_.Add(QueuedCommand{to, std::move(command)})) {
    new_clients_ += is_new_client ? 1 : 0;
    deferrable_ += is_routine || (is_new_client && has_many_new_clients_) ? 1 : 0;
    return;
  }
  ++stats_.overloaded;
  ReplyError(
      to,
      Error{ErrorCode::kOverloaded, "the server's request queue is full; nothing was done", {}, {}},
      output);
}

void Engine::MeasureFleet() {
  const Timestamp now = machine_->now();
  const auto counts = std::get<core::CountsView>(machine_->Answer(core::GetCounts{}, now));
  const Duration elapsed = now - std::exchange(fleet_measured_at_, now);
  has_fleet_ = counts.holds + counts.sessions >= kFleetLeases;
  has_many_new_clients_ = has_fleet_ && new_clients_ * kNewClientSpacing > elapsed;
  new_clients_ = 0;
}

void Engine::Abandon(const ReplyTo& to) {
  if (const std::optional<core::Detach> detach = waiting_.Abandon(to); detach.has_value()) {
    admission_.Add(QueuedCommand{ReplyTo{}, core::Command{{}, {}, *detach}});
  } else if (const std::uint64_t accepted = admission_.in_order(); accepted != applied_count_) {
    abandoned_[to] = accepted;
    abandoned_order_.emplace_back(accepted, to);
  }
}

bool Engine::TakeAbandoned(const ReplyTo& to) {
  return !abandoned_.empty() && abandoned_.erase(to) > 0;
}

void Engine::ForgetAbandoned() {
  while (!abandoned_order_.empty() && abandoned_order_.front().first <= applied_count_) {
    const auto& [at, to] = abandoned_order_.front();
    if (const auto found = abandoned_.find(to); found != abandoned_.end() && found->second == at) {
      abandoned_.erase(found);
    }
    abandoned_order_.pop_front();
  }
}

const std::vector<journal::Entry>& Engine::Seal(Clock& clock) {
  HF_CHECK(!in_flight_, "one batch is in flight at a time");
  in_flight_ = true;
  deferrable_ = 0;
  batch_.commands.clear();
  reply_to_.clear();
  std::move(reads_.begin(), reads_.end(), std::back_inserter(sealed_reads_));
  reads_.clear();
  if (epoch_pending_) {
    batch_.commands.push_back(
        core::Command{{}, {}, core::EpochStart{epoch_, options_.failover_grace}});
    reply_to_.push_back(ReplyTo{});
    // The log may replace one that was lost with all its backups, whose tokens guards remember.
    if (!recovery_.has_value() && options_.first_token_from_clock && machine_->index() == 0) {
      recovery_.emplace().token_floor = core::TokenOfClock(clock.Wall());
    }
    if (recovery_.has_value()) {
      batch_.commands.push_back(core::Command{{}, {}, *recovery_});
      reply_to_.push_back(ReplyTo{});
    }
  }
  std::vector<QueuedCommand> taken;
  own_commands_sealed_ = 0;
  if (RaisesLevelNext()) {
    taken.push_back({{}, {{}, {}, machine_->PlanRise(wanted_level_)}});
  } else if (HasOwnCommands()) {
    own_commands_sealed_ = std::min(own_commands_.size(), options_.batch_commands_max);
    for (std::size_t i = 0; i < own_commands_sealed_; ++i) {
      taken.push_back({{}, own_commands_[i]});
    }
  } else {
    HF_CHECK(machine_->feature_level() >= core::kFeatureLevelMin,
             "no client's command is applied by the rules of an old level");
    taken = admission_.Take(
        options_.batch_commands_max, options_.batch_bytes_max,
        [this](const core::Command& command) { return machine_->TimeLeft(command); });
  }
  batch_.commands.reserve(batch_.commands.size() + taken.size());
  for (QueuedCommand& queued : taken) {
    DrawIds(queued.command, clock);
    batch_.commands.push_back(std::move(queued.command));
    reply_to_.push_back(queued.to);
  }
  // The stamp comes after the seal: time that passed while requests arrived must be in it, or their
  // remaining times would be too long.
  BootTime present = clock.Now();
  if (Planted(Bug::kStateTimeBeforeSeal)) {
    present = std::exchange(early_stamp_, std::nullopt).value_or(present);
  }
  batch_.epoch = epoch_;
  batch_.time = timer_.Stamp(present);
  const WallTime wall = clock.Wall();
  // A node of 0.4.0 raises a stamp that has fallen, and would then store other times than we do.
  const bool may_fall = LevelAfter(batch_, machine_->feature_level()) >= core::kFallingWallLevel;
  batch_.wall = may_fall ? wall : std::max(machine_->wall(), wall);
  StampCommands(batch_, wall);
  period_checks_.Resolve(batch_);
  Encode();
  if (Planted(Bug::kStateTimeBeforeSeal)) {
    early_stamp_ = clock.Now();
  }
  return entries_;
}

void Engine::Encode() {
  ByteWriter payload;
  codec::EncodeBatch(batch_, LevelAfter(batch_, machine_->feature_level()), payload);
  std::string bytes = payload.Take();
  if (options_.compresses && machine_->feature_level() >= core::kCompactStorageLevel) {
    bytes = codec::CompressBatch(std::move(bytes));
  }
  const std::size_t fragments = (bytes.size() + entry_bytes_max_ - 1) / entry_bytes_max_;
  entries_.clear();
  Id128 previous = last_.hash;
  for (std::size_t i = 0; i < fragments; ++i) {
    journal::Entry& entry = entries_.emplace_back();
    entry.index = last_.index + 1 + i;
    entry.epoch = epoch_;
    entry.time = batch_.time;
    entry.previous_hash = previous;
    entry.fragment = static_cast<std::uint32_t>(i);
    entry.fragments = static_cast<std::uint32_t>(fragments);
    entry.payload = fragments == 1 ? std::exchange(bytes, {})
                                   : bytes.substr(i * entry_bytes_max_, entry_bytes_max_);
    previous = journal::EntryHash(entry);
  }
  last_entry_hash_ = previous;
  batch_.index = last_.index + fragments;
}

void Engine::Committed() {
  HF_CHECK(in_flight_, "a batch is in flight");
  in_flight_ = false;
  epoch_pending_ = false;
  recovery_.reset();
  own_commands_.erase(own_commands_.begin(),
                      own_commands_.begin() + static_cast<std::ptrdiff_t>(own_commands_sealed_));
  last_ = journal::Position{batch_.index, epoch_, last_entry_hash_};
  timer_.Commit(batch_.time);
  const std::uint32_t level_before = machine_->feature_level();
  const bool is_new_log = machine_->index() == 0;
  machine_->Apply(batch_, applied_);
  if (machine_->feature_level() != level_before && !is_new_log) {
    log::Info("the log has risen from feature level {} to {}", level_before,
              machine_->feature_level());
  }
  if (stats_.batches % kFleetCheckBatches == 0) {
    MeasureFleet();
  }
  ++stats_.batches;
  stats_.commands += batch_.commands.size();
}

void Engine::Answer(EngineOutput& output) {
  period_checks_.AddTimeLeft(applied_.outcomes);
  for (std::size_t i = 0; i < reply_to_.size(); ++i) {
    Reply(reply_to_[i], std::move(applied_.outcomes[i]), output);
  }
  applied_count_ = admission_.taken_in_order();
  for (core::Resolution& resolution : applied_.resolutions) {
    if (const auto to = waiting_.Resolve(resolution.waiter, resolution.attachment);
        to.has_value()) {
      output.replies.emplace_back(
          to->front, engine::Reply{to->tag, std::move(resolution.outcome), batch_.index, true});
    }
  }
  ForgetAbandoned();
}

void Engine::Reply(const ReplyTo& to, core::Outcome&& outcome, EngineOutput& output) {
  if (to.front == 0) {
    return;
  }
  const bool gone = TakeAbandoned(to);
  if (const auto* queued = std::get_if<core::Queued>(&outcome); queued != nullptr) {
    if (const auto before = waiting_.Add(queued->waiter, queued->attachment, to);
        before.has_value()) {
      core::Refused superseded;
      superseded.code = core::RefusalCode::kSuperseded;
      output.replies.emplace_back(
          before->front,
          engine::Reply{before->tag, core::Outcome(std::move(superseded)), batch_.index, true});
    }
    if (gone) {
      Abandon(to);
    }
    return;
  }
  if (!gone) {
    output.replies.emplace_back(to.front, engine::Reply{to.tag, std::move(outcome), batch_.index});
  }
}

void Engine::ReplyError(const ReplyTo& to, const Error& error, EngineOutput& output) {
  if (to.front != 0) {
    output.replies.emplace_back(to.front, engine::Reply{to.tag, error, machine_->index()});
  }
}

void Engine::Failed(const Error& error, EngineOutput& output) {
  HF_CHECK(in_flight_, "a batch is in flight");
  in_flight_ = false;
  for (std::size_t i = 0; i < reply_to_.size(); ++i) {
    if (std::holds_alternative<core::Detach>(batch_.commands[i].body)) {
      admission_.Add(QueuedCommand{
          ReplyTo{}, std::move(batch_.commands[i])});  // its client will not ask again
    } else if (!TakeAbandoned(reply_to_[i])) {
      ReplyError(reply_to_[i], error, output);
    }
  }
  // The queued commands would otherwise wait for the rise for as long as the log is not writable.
  if (RaisesLevelNext()) {
    RefuseCommands(error, output);
  }
  applied_count_ = admission_.taken_in_order();
  ForgetAbandoned();
}

void Engine::AnswerReads(BootTime present, EngineOutput& output) {
  AnswerReads(sealed_reads_, present, output);
  AnswerReads(reads_, present, output);
}

bool Engine::AnswerGlance(const EngineInput& input, Clock& clock, EngineOutput& output) {
  const auto* query = std::get_if<core::Query>(&input.proposal.request);
  const auto* read = std::get_if<core::ReadKeys>(query);
  const bool allows_stale =
      read != nullptr ? read->allow_stale : std::get_if<core::ReadLeaseChanges>(query) != nullptr;
  if (!allows_stale || epoch_pending_ || (!options_.regional && core::NeedsRegions(*query))) {
    return false;
  }
  ++stats_.reads;
  output.replies.emplace_back(
      input.front,
      engine::Reply{input.proposal.tag, machine_->Answer(*query, timer_.Present(clock.Now())),
                    machine_->index()});
  return true;
}

void Engine::AnswerSealedReads(BootTime present, EngineOutput& output) {
  AnswerReads(sealed_reads_, present, output);
}

void Engine::AnswerReads(std::vector<QueuedRead>& reads, BootTime present, EngineOutput& output) {
  const Timestamp as_of = timer_.Present(present);
  for (const QueuedRead& read : reads) {
    output.replies.emplace_back(
        read.to.front,
        engine::Reply{read.to.tag, machine_->Answer(read.query, as_of), machine_->index()});
  }
  stats_.reads += reads.size();
  reads.clear();
}

void Engine::RefuseQueued(const Error& error, EngineOutput& output) {
  for (std::vector<QueuedRead>* reads : {&sealed_reads_, &reads_}) {
    for (const QueuedRead& read : *reads) {
      ReplyError(read.to, error, output);
    }
    reads->clear();
  }
  RefuseCommands(error, output);
}

void Engine::RefuseCommands(const Error& error, EngineOutput& output) {
  deferrable_ = 0;
  for (QueuedCommand& queued : admission_.TakeAll()) {
    if (std::holds_alternative<core::Detach>(queued.command.body)) {
      admission_.Add(std::move(queued));  // its client will not ask again
    } else if (!TakeAbandoned(queued.to)) {
      ReplyError(queued.to, error, output);
    }
  }
}

void Engine::GiveUp(EngineOutput& output) {
  RefuseQueued(
      Error{ErrorCode::kUnavailable, "the log cannot be written now; nothing was done", {}, {}},
      output);
  for (ReplyTo& to : reply_to_) {
    if (in_flight_ && to.front != 0 && abandoned_.find(to) == abandoned_.end()) {
      ReplyError(to,
                 Error{ErrorCode::kUnknownOutcome,
                       "the log write timed out, so the request may or may not have taken effect; "
                       "retry with the same request id",
                       {},
                       {}},
                 output);
      Abandon(to);
    }
  }
}

void Engine::GiveUpWaiters(EngineOutput& output) {
  const Error unknown{
      ErrorCode::kUnknownOutcome,
      "this node cannot reach the log; retry with the same request id, on another node if possible",
      {},
      {}};
  for (const ReplyTo& to : waiting_.All()) {
    ReplyError(to, unknown, output);
    Abandon(to);
  }
}

std::unique_ptr<core::Machine> Engine::Resign(EngineOutput& output) {
  const Error unknown{ErrorCode::kUnknownOutcome,
                      "this node is no longer the leader, so the request may or may not have taken "
                      "effect; retry with the same request id",
                      {},
                      {}};
  RefuseQueued(
      Error{ErrorCode::kUnavailable, "this node is no longer the leader; nothing was done", {}, {}},
      output);
  if (in_flight_) {
    for (const ReplyTo& to : reply_to_) {
      if (!TakeAbandoned(to)) {
        ReplyError(to, unknown, output);
      }
    }
  }
  for (const ReplyTo& to : waiting_.All()) {
    ReplyError(to, unknown, output);
  }
  return std::move(machine_);
}

EngineStats Engine::Stats() const {
  EngineStats stats = stats_;
  stats.index = machine_->index();
  stats.epoch = epoch_;
  stats.feature_level = machine_->feature_level();
  stats.queue_depth = admission_.size() + reads_.size();
  stats.waiting = waiting_.size();
  return stats;
}

}  // namespace holdfast::engine
