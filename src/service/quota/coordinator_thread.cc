// The coordinator's thread and its inbox. Each round feeds the inbox to the Coordinator, then
// submits the offers and pool queries that result.
#include "service/quota/coordinator_thread.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include <pthread.h>

#include "common/base/check.h"
#include "common/base/log.h"

namespace holdfast::quota {
namespace {

constexpr std::size_t kQueriesPerRound = 256;

// Returns one notification per offer in the batch. It names only the agent and the pool.
std::vector<core::Event> MakeOfferEvents(const core::Batch& batch, const core::Applied& applied) {
  std::vector<core::Event> events;
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    if (const auto* offered = std::get_if<core::QuotaOffered>(&applied.outcomes[i])) {
      for (const core::QuotaOffered::Offer& offer : offered->offers) {
        core::Event& event = events.emplace_back();
        event.name_space = batch.commands[i].name_space;
        event.resource = offer.agent;
        event.owner = offer.offer.pool;
      }
    }
  }
  return events;
}

}  // namespace

void CoordinatorThread::Start(engine::Runner& runner) {
  HF_CHECK(!thread_.joinable(), "the coordinator thread is already running");
  runner_ = &runner;
  front_ = runner.Attach(*this);
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "quota");
    Run();
  });
}

void CoordinatorThread::Stop() {
  if (!thread_.joinable()) {
    return;
  }
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
  thread_.join();
  runner_->Detach(front_);
}

void CoordinatorThread::RecordClockReading(const std::string& name_space, const std::string& agent,
                                           std::uint64_t start, Duration agent_elapsed,
                                           BootTime now) {
  std::optional<double> gained;
  {
    const std::lock_guard lock(clocks_mutex_);
    gained = clocks_.RecordRenewal(name_space, agent, start, agent_elapsed, now);
  }
  if (gained.has_value()) {
    log::Warning(
        "the clock of an agent runs {:.2f} % fast, so it admits more than its share "
        "namespace={} agent={}",
        *gained * 100, name_space, agent);
  }
}

std::string CoordinatorThread::Metrics(BootTime now) {
  const std::lock_guard lock(clocks_mutex_);
  return metrics_.Text(clocks_.CountFastClocks(now));
}

Coordinator::UnavailablePools CoordinatorThread::GetUnavailablePools(const std::string& name_space,
                                                                     const std::string& agent) {
  const std::lock_guard lock(coordinator_mutex_);
  return coordinator_.GetUnavailablePools(name_space, agent);
}

std::vector<Usage> CoordinatorThread::GetUsage(const std::string& name_space,
                                               const std::string& pool) {
  const Timestamp now = Now();
  const std::lock_guard lock(coordinator_mutex_);
  return coordinator_.GetUsage(name_space, pool, now);
}

Timestamp CoordinatorThread::Now() {
  const std::lock_guard lock(mutex_);
  return now_;
}

void CoordinatorThread::OnReplies(std::vector<engine::Reply>&& replies) {
  {
    const std::lock_guard lock(mutex_);
    inbox_.replies.insert(inbox_.replies.end(), std::make_move_iterator(replies.begin()),
                          std::make_move_iterator(replies.end()));
  }
  wake_.notify_one();
}

void CoordinatorThread::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  if (std::vector<core::Event> offers = MakeOfferEvents(batch, applied); !offers.empty()) {
    metrics_.CountOffers(offers.size());
    offers_.Publish(batch.index, batch.wall, offers);
  }
  std::vector<PoolChange> changes = FindPoolChanges(batch, applied);
  const auto reports = FindReports(applied);
  const std::lock_guard lock(mutex_);
  now_ = batch.time;
  if (std::exchange(epoch_, batch.epoch) != batch.epoch) {
    inbox_ = {};
    inbox_.new_epoch = true;
  }
  std::move(changes.begin(), changes.end(), std::back_inserter(inbox_.changes));
  std::copy(reports.begin(), reports.end(), std::back_inserter(inbox_.reports));
  if (!inbox_.empty()) {
    wake_.notify_one();
  }
}

void CoordinatorThread::Run() {
  for (;;) {
    Inbox inbox;
    {
      std::unique_lock lock(mutex_);
      wake_.wait(lock, [this] { return stop_ || !inbox_.empty(); });
      if (stop_) {
        return;
      }
      std::swap(inbox, inbox_);
    }
    ProcessInbox(std::move(inbox));
  }
}

// The runner publishes its role after it has applied a batch, so a node that is still shown as
// taking over may lead already.
bool CoordinatorThread::MayLead() const {
  const auto member = runner_->Replicated() ? runner_->Stats().member : std::nullopt;
  return !member.has_value() || member->role == engine::Role::kLeading ||
         member->role == engine::Role::kTakingOver;
}

void CoordinatorThread::ProcessInbox(Inbox&& inbox) {
  const Timestamp now = Now();
  const bool leads = MayLead();
  std::vector<engine::Proposal> proposals;
  {
    const std::lock_guard lock(coordinator_mutex_);
    if (inbox.new_epoch || !leads) {
      coordinator_ = Coordinator();
      pending_queries_.clear();
      metrics_.ForgetPools();
    }
    if (leads) {
      proposals = MakeProposals(std::move(inbox), now);
    }
  }
  if (!proposals.empty()) {
    runner_->Submit(front_, std::move(proposals));
  }
}

std::vector<engine::Proposal> CoordinatorThread::MakeProposals(Inbox&& inbox, Timestamp now) {
  for (const PoolChange& change : inbox.changes) {
    coordinator_.OnPoolChange(change);
  }
  for (const auto& report : inbox.reports) {
    coordinator_.RecordDemand(report->name_space, report->agent, report->region, report->demand,
                              now);
  }
  std::vector<engine::Proposal> proposals;
  for (const engine::Reply& reply : inbox.replies) {
    const auto pending = pending_queries_.extract(reply.tag);
    const auto* view = std::get_if<core::View>(&reply.answer);
    const auto* pool = view == nullptr ? nullptr : std::get_if<core::PoolView>(view);
    if (pending.empty()) {
      continue;  // This is the reply to an offer, which needs no handling.
    }
    if (pool == nullptr) {
      coordinator_.OnQueryFailed(pending.mapped());
      metrics_.ForgetPools();  // This node may have been replaced without knowing it.
      continue;
    }
    const std::string& name_space = pending.mapped().name_space;
    metrics_.RecordPool(name_space, *pool, now);
    if (auto offer = coordinator_.DecideOffers(name_space, *pool, now)) {
      proposals.push_back({++last_tag_, core::Command{"", name_space, std::move(*offer)}});
    }
  }
  for (core::DescribePool& query : coordinator_.TakePoolQueries(kQueriesPerRound)) {
    pending_queries_.emplace(++last_tag_, query);
    proposals.push_back({last_tag_, core::Query(std::move(query))});
  }
  return proposals;
}

}  // namespace holdfast::quota
