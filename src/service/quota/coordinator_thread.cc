#include "service/quota/coordinator_thread.h"

#include <iterator>
#include <optional>

#include <pthread.h>

#include "common/base/log.h"

namespace holdfast::quota {
namespace {

constexpr std::size_t kQuestionsAtOnce = 256;

// For those who listen. Only the names count.
std::vector<core::Event> OffersOf(const core::Batch& batch, const core::Applied& applied) {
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

void Desk::Start(engine::Runner& runner) {
  runner_ = &runner;
  front_ = runner.Attach(*this);
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "quota");
    Work();
  });
}

void Desk::Stop() {
  if (!thread_.joinable()) {
    return;
  }
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  work_.notify_one();
  thread_.join();
  runner_->Detach(front_);
}

void Desk::Report(const std::string& name_space, const std::string& agent,
                  const std::string& region, std::vector<DemandReport>&& reports) {
  {
    const std::lock_guard lock(mutex_);
    inbox_.reports.push_back({name_space, agent, region, std::move(reports)});
  }
  work_.notify_one();
}

void Desk::HearClock(const std::string& name_space, const std::string& agent, std::uint64_t start,
                     Duration counted, BootTime now) {
  std::optional<double> gained;
  {
    const std::lock_guard lock(clocks_mutex_);
    gained = clocks_.Hear(name_space, agent, start, counted, now);
  }
  if (gained.has_value()) {
    log::Warning(
        "the clock of an agent runs {:.2f} % fast, so it admits more than its share "
        "namespace={} agent={}",
        *gained * 100, name_space, agent);
  }
}

std::string Desk::Metrics(BootTime now) {
  const std::lock_guard lock(clocks_mutex_);
  return meter_.Text(clocks_.fast(now));
}

Coordinator::Vain Desk::VainFor(const std::string& name_space, const std::string& agent) {
  const std::lock_guard lock(coordinator_mutex_);
  return coordinator_.VainFor(name_space, agent);
}

std::vector<Usage> Desk::UsageOf(const std::string& name_space, const std::string& pool) {
  const Timestamp now = Now();
  const std::lock_guard lock(coordinator_mutex_);
  return coordinator_.UsageOf(name_space, pool, now);
}

Timestamp Desk::Now() {
  const std::lock_guard lock(mutex_);
  return now_;
}

void Desk::OnReplies(std::vector<engine::Reply>&& replies) {
  {
    const std::lock_guard lock(mutex_);
    inbox_.replies.insert(inbox_.replies.end(), std::make_move_iterator(replies.begin()),
                          std::make_move_iterator(replies.end()));
  }
  work_.notify_one();
}

void Desk::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  if (std::vector<core::Event> offers = OffersOf(batch, applied); !offers.empty()) {
    meter_.CountOffers(offers.size());
    offers_.Publish(batch.index, batch.wall, offers);
  }
  std::vector<News> news = NewsOf(batch, applied);
  const std::lock_guard lock(mutex_);
  now_ = batch.time;
  if (!news.empty()) {
    inbox_.news.insert(inbox_.news.end(), std::make_move_iterator(news.begin()),
                       std::make_move_iterator(news.end()));
    work_.notify_one();
  }
}

void Desk::Work() {
  for (;;) {
    Inbox inbox;
    {
      std::unique_lock lock(mutex_);
      work_.wait(lock, [this] { return stop_ || !inbox_.empty(); });
      if (stop_) {
        return;
      }
      std::swap(inbox, inbox_);
    }
    Turn(std::move(inbox));
  }
}

void Desk::Turn(Inbox&& inbox) {
  const Timestamp now = Now();
  std::vector<engine::Proposal> proposals;
  {
    const std::lock_guard lock(coordinator_mutex_);
    proposals = Decide(std::move(inbox), now);
  }
  if (!proposals.empty()) {
    runner_->Submit(front_, std::move(proposals));
  }
}

std::vector<engine::Proposal> Desk::Decide(Inbox&& inbox, Timestamp now) {
  for (const News& news : inbox.news) {
    coordinator_.Hear(news);
  }
  for (const Reported& reported : inbox.reports) {
    coordinator_.Report(reported.name_space, reported.agent, reported.region, reported.reports,
                        now);
  }
  std::vector<engine::Proposal> proposals;
  for (const engine::Reply& reply : inbox.replies) {
    const auto asked = asked_.extract(reply.tag);
    const auto* view = std::get_if<core::View>(&reply.answer);
    const auto* pool = view == nullptr ? nullptr : std::get_if<core::PoolView>(view);
    if (asked.empty()) {
      continue;  // of an offer
    }
    if (pool == nullptr) {
      meter_.ForgetPools();
      continue;  // this node does not lead, and decides nothing
    }
    meter_.See(asked.mapped(), *pool, now);
    if (auto offer = coordinator_.Decide(asked.mapped(), *pool, now)) {
      proposals.push_back({++last_tag_, core::Command{"", asked.mapped(), std::move(*offer)}});
    }
  }
  for (core::DescribePool& question : coordinator_.Ask(kQuestionsAtOnce)) {
    asked_.emplace(++last_tag_, question.name_space);
    proposals.push_back({last_tag_, core::Query(std::move(question))});
  }
  return proposals;
}

}  // namespace holdfast::quota
