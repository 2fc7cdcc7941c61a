#include "tools/sim/worker.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/id.h"
#include "tools/sim/sharing.h"
#include "tools/sim/translate.h"

namespace holdfast::sim {
namespace {

constexpr Duration kWriteEvery = Millis(150);
// This is shorter than in the library, like the waits and timeouts of a worker.
constexpr Duration kWorkerResendInterval = Millis(1500);
// With less time than this, a new request is not worth sending.
constexpr Duration kUsefulWait = Millis(100);

using client::LockState;
using client::SessionState;

// What may follow what (holdfast/states.h). Deadlines change within a state.
bool MayFollow(LockState before, LockState after) {
  if (client::IsFinal(before)) {
    return false;
  }
  switch (after) {
    case LockState::kAcquiring:
      return before <= LockState::kConfirming;  // The waiter queues again.
    case LockState::kConfirming:
    case LockState::kNotAcquired:
      return before <= LockState::kConfirming || before == LockState::kReleasing;
    case LockState::kHeld:
    case LockState::kRevoking:
      return before <= after;
    case LockState::kReleasing:
    case LockState::kReleased:
    case LockState::kLost:
      return true;
  }
  return false;
}

bool MayFollow(SessionState before, SessionState after) {
  if (client::IsFinal(before)) {
    return false;
  }
  switch (after) {
    case SessionState::kOpening:
      return false;
    case SessionState::kSafe:
    case SessionState::kJeopardy:
      return before != SessionState::kClosing;
    case SessionState::kNotOpened:
      return before == SessionState::kOpening;
    case SessionState::kClosing:
    case SessionState::kClosed:
    case SessionState::kExpired:
      return true;
  }
  return false;
}

}  // namespace

bool Resources::Write(const std::string& resource, std::uint64_t token) {
  std::uint64_t& highest = highest_[resource];
  if (token < highest) {
    return false;
  }
  highest = token;
  return true;
}

Worker::Worker(Site& site, Resources& resources, ClientLog& log, int number, const Dice& dice,
               const Options& options)
    : Client(site, log, "worker" + std::to_string(number), dice),
      resources_(resources),
      options_(options) {}

void Worker::Start() {
  shared_ = std::make_unique<client::CallShared>(
      dice_, IsBehindBalancer() ? 1 : static_cast<std::size_t>(site_.size()));
  if (IsBehindBalancer()) {
    shared_->wait_resend_interval = kWorkerResendInterval;
  }
  next_wish_ = site_.now() + dice_.UpTo(Millis(500));
  WakeAt(next_wish_);
}

void Worker::Finish() {
  finishing_ = true;
  Deliver([this] {
    for (const auto& job : jobs_) {
      job->forgets = false;
      job->release_at = BootTime{};
    }
  });
}

void Worker::Resume() {
  finishing_ = false;
  Deliver([] {});
}

void Worker::Forget() {
  // Locks before the sessions that they are on.
  std::erase_if(jobs_, [](const auto& job) { return !job->is_session(); });
  jobs_.clear();
  shared_.reset();
}

Belief Worker::BeliefOf(const Job& job) {
  const client::Grant& grant = *job.lock->current().grant;
  return {job.resource, grant.fencing_token, SharedHoldOf(grant)};
}

void Worker::AddBeliefs(const std::string& resource, std::vector<Belief>& beliefs) const {
  for (const auto& job : jobs_) {
    if (job->lock && job->resource == resource && job->lock->EnsureHeld(Now())) {
      beliefs.push_back(BeliefOf(*job));
    }
  }
}

void Worker::Turn() {
  if (!finishing_ && site_.now() >= next_wish_) {
    Wish();
  }
  const BootTime now = Now();
  BootTime wake = now + Seconds(1);
  for (std::size_t i = 0; i < jobs_.size(); ++i) {
    Job& job = *jobs_[i];
    if (job.lock) {
      Work(job);
    } else if (job.release_at <= now && job.session.use_count() == 1 && !job.forgets) {
      job.release_at = client::kNever;
      job.session->Close(now);
    }
    std::vector<client::Outgoing> out;
    job.machine().Advance(now, out);
    for (client::Outgoing& outgoing : out) {
      Send(job.id, std::move(outgoing));
    }
    wake = std::min({wake, job.machine().NextWake(), std::max(job.write_at, now + Millis(1)),
                     std::max(job.release_at, now + Millis(1))});
  }
  std::erase_if(jobs_, [](const auto& job) {
    return job->machine().Done() && (job->lock != nullptr || job->session.use_count() == 1);
  });
  if (!finishing_) {
    wake = std::min(wake, now + (next_wish_ - site_.now()));
  }
  // A clock that is too slow by up to 2 % only makes it look once more.
  WakeAt(site_.now() + (wake - now));
}

void Worker::Wish() {
  next_wish_ = site_.now() + dice_.UpTo(Millis(800));
  if (static_cast<int>(jobs_.size()) >= options_.wishes_max) {
    return;
  }
  ++operations_;
  auto job = std::make_unique<Job>();
  job->id = next_job_++;
  const BootTime now = Now();
  job->forgets = dice_.OneIn(12);
  job->release_at = client::kNever;
  client::FlowOptions flow;
  flow.timeout = Seconds(6);
  flow.attempt_timeout = Seconds(1);
  const Duration ttl = dice_.Between(options_.ttl_min, options_.ttl_max);
  std::shared_ptr<client::SessionFlow> session;
  for (const auto& other : jobs_) {
    if (other->is_session() && other->session->current().state == SessionState::kSafe) {
      session = other->session;
    }
  }
  if (options_.sessions && !session && dice_.OneIn(8)) {
    client::SessionGoal goal;
    goal.open.ttl = ttl;
    goal.open.owner = name_;
    job->session = std::make_shared<client::SessionFlow>(
        *shared_, goal, flow,
        [this, job = job.get()](const client::SessionUpdate& update) { OnSession(*job, update); },
        now);
    job->release_at = now + dice_.UpTo(Seconds(20));
  } else {
    RequestLock(*job, session, ttl, flow);
  }
  jobs_.push_back(std::move(job));
}

void Worker::RequestLock(Job& job, std::shared_ptr<client::SessionFlow> session, Duration ttl,
                         const client::FlowOptions& flow) {
  const BootTime now = Now();
  job.resource = "r" + std::to_string(dice_.Below(options_.resources));
  client::LockGoal goal;
  goal.acquire.resource = job.resource;
  goal.acquire.owner = name_;
  goal.acquire.wait = dice_.OneIn(2) ? dice_.UpTo(Seconds(5)) : Duration::zero();
  if (session && dice_.OneIn(2)) {
    goal.acquire.session_id = session->current().session_id;
    job.session = std::move(session);
  } else {
    goal.acquire.ttl = job.ttl = ttl;
  }
  job.wait_ends = now + goal.acquire.wait;
  std::optional<core::Share> share;
  if (options_.shares) {
    share = DrawShare(dice_, job.resource);
    SetShare(share, goal.acquire);
    job.release_at = dice_.OneIn(8) ? now + dice_.UpTo(goal.acquire.wait) : client::kNever;
  }
  // Candidates and plain holders compete for the same resources, as the API allows.
  job.campaigns = !share.has_value() && dice_.OneIn(3);
  if (job.campaigns) {
    goal.value = fmt::format("{}/{}", name_, job.id);
  }
  job.lock = std::make_unique<client::LockFlow>(
      *shared_, goal, flow, job.session,
      [this, &job](const client::LockUpdate& update) { OnLock(job, update); }, now);
}

void Worker::OnSession(Job& job, const client::SessionUpdate& update) {
  site_.scheduler().Note(static_cast<std::uint64_t>(update.state) + 100);
  if (!MayFollow(job.session_state, update.state)) {
    site_.Violated(
        fmt::format("session grammar: {} after {}", Name(update.state), Name(job.session_state)));
  }
  if (update.state == SessionState::kSafe && job.session_state == SessionState::kJeopardy) {
    site_.Count("jeopardy to safe");
  }
  if (update.state == SessionState::kJeopardy) {
    site_.Count("session in jeopardy");
  }
  job.session_state = update.state;
}

void Worker::OnLock(Job& job, const client::LockUpdate& update) {
  site_.scheduler().Note(static_cast<std::uint64_t>(update.state));
  if (!MayFollow(job.lock_state, update.state)) {
    site_.Violated(fmt::format("lock grammar: {} after {} on {}", Name(update.state),
                               Name(job.lock_state), update.resource));
  }
  if (update.state != job.lock_state) {
    site_.Tell(fmt::format("{}: {} {}", name_, update.resource, Name(update.state)));
  }
  job.lock_state = update.state;
  if (update.grant.has_value() &&
      !was_granted(update.grant->lease_id, update.grant->fencing_token)) {
    site_.Violated("I5: a grant was acknowledged that no log has: " + update.resource);
  }
  if (update.state == LockState::kLost) {
    site_.Count("hold lost");
    CheckHolder(job, update);
  } else if (update.state == LockState::kNotAcquired) {
    CheckWaiter(job, update);
  } else if (update.state == LockState::kAcquiring) {
    site_.Count("waiter queued again");
  }
}

// A waiter with time left does not fail because it has lost its place or its turn. Nobody but the
// worker cancels its requests, but an operator may break a lock that it has not used yet.
void Worker::CheckWaiter(const Job& job, const client::LockUpdate& update) {
  using client::Cause;
  using client::RefusalCode;
  const bool session_is_over =
      job.session != nullptr && job.session->current().state >= SessionState::kClosing;
  if (job.released || session_is_over || job.wait_ends - Now() < kUsefulWait) {
    return;
  }
  const RefusalCode code = update.refusal.has_value() ? update.refusal->code : RefusalCode{};
  if (code == RefusalCode::kCancelled || code == RefusalCode::kSuperseded ||
      update.cause == Cause::kUnconfirmed) {
    site_.Violated(fmt::format("lost place: {} gave up on {} with {} ms left ({}, {})", name_,
                               job.resource, ToMillis(job.wait_ends - Now()), Name(code),
                               Name(update.cause)));
  }
}

// A holder behind the balancer keeps its lock if the balancer has a ready node within a third of
// the TTL. A renewal is due after another third, and the deadline is 5% early, which leaves 28% of
// the TTL in which the client has to try that node. Other faults can still make that attempt fail.
void Worker::CheckHolder(const Job& job, const client::LockUpdate& update) {
  if (update.cause == client::Cause::kExpired && job.ttl > Duration::zero() &&
      TimeWasted() > job.ttl * 28 / 100) {
    site_.Violated(fmt::format("one address: {} lost {} without trying a ready node for {} ms",
                               name_, job.resource, ToMillis(TimeWasted())));
  }
}

std::string Worker::Describe() const {
  std::string text = name_ + (IsPaused() ? " (paused):" : ":");
  for (const auto& job : jobs_) {
    text += job->lock ? fmt::format(" {} {}", job->resource, Name(job->lock_state))
                      : fmt::format(" session {}", Name(job->session_state));
  }
  return text;
}

// Under a lock: writes as long as it is held, then gives it back, or forgets to.
void Worker::Work(Job& job) {
  const BootTime now = Now();
  const LockState state = job.lock->current().state;
  // This comes before the check of the lease, so a leader also proclaims after it has lost it.
  if (job.campaigns && job.write_at <= now && dice_.OneIn(5)) {
    Proclaim(job);
  }
  if (state == LockState::kHeld && !job.works) {
    job.works = true;
    job.write_at = now;
    job.release_at = job.forgets ? job.release_at : now + dice_.UpTo(options_.work_max);
  }
  if (job.write_at <= now && job.lock->EnsureHeld(now)) {
    job.write_at = now + kWriteEvery;
    Access(BeliefOf(job));
  }
  if (job.write_at <= now && !job.lock->EnsureHeld(now)) {
    job.write_at = client::kNever;
  }
  if (job.release_at <= now) {
    job.release_at = client::kNever;
    job.released = true;
    job.lock->Release(now);
  }
}

// What is sent now may arrive much later, and then the guards have to refuse it.
void Worker::Access(const Belief& hold) {
  ++operations_;
  if (on_access) {
    on_access(hold);
  }
  const Duration late = dice_.OneIn(30) ? dice_.UpTo(Seconds(20)) : dice_.UpTo(Millis(5));
  site_.scheduler().In(late, [this, hold] {
    if (!resources_.Write(hold.resource, hold.Fence())) {
      site_.Count("old token refused by a resource");
    } else if (!hold.SlotName().empty() && !resources_.Write(hold.SlotName(), hold.token)) {
      site_.Count("former holder refused only by its slot");
    }
  });
  if (options_.shares && dice_.OneIn(150)) {
    Break(hold);
  }
}

// The worker stands in for an operator, who breaks this holder or all of them without --now.
void Worker::Break(const Belief& hold) {
  const core::Break request{
      .resource = hold.resource, .reason = "simulated", .token = dice_.OneIn(3) ? 0 : hold.token};
  const int node = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(site_.size())));
  SendCommand(node, {name_, name_space(), request}, [](const engine::Reply& /*reply*/) {});
}

// check::ElectionRules judges the outcome in the log, so the worker only counts it.
void Worker::Proclaim(const Job& job) {
  const std::optional<client::Grant>& grant = job.lock->current().grant;
  if (!grant.has_value()) {
    return;
  }
  const core::Proclaim proclaim{job.resource, ParseId(grant->lease_id).value_or(Id128{}),
                                fmt::format("{}/{}/{}", name_, job.id, operations_)};
  const int node = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(site_.size())));
  SendCommand(node, {name_, name_space(), proclaim}, [this](const engine::Reply& reply) {
    if (const auto* outcome =
            std::get_if<core::Proclaimed>(std::get_if<core::Outcome>(&reply.answer))) {
      site_.Count(outcome->proclaimed ? "value proclaimed" : "former leader's value refused");
    }
  });
}

client::Machine* Worker::MachineOf(std::uint64_t job) {
  const auto found =
      std::find_if(jobs_.begin(), jobs_.end(), [job](const auto& one) { return one->id == job; });
  return found == jobs_.end() ? nullptr : &(*found)->machine();
}

}  // namespace holdfast::sim
