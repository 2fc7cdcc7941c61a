// Where the coordinator works: takes what agents report and what the log says, and puts its offers
// into the log. One thread, which sleeps while nothing changes. Agents get the offers with their
// next renewal; those that listen are told when there is one.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "service/engine/front.h"
#include "service/engine/observer.h"
#include "service/engine/runner.h"
#include "service/engine/watch_hub.h"
#include "service/quota/clock_drift_detector.h"
#include "service/quota/coordinator.h"
#include "service/quota/coordinator_metrics.h"

namespace holdfast::quota {

class Desk final : public engine::Front, public engine::Observer {
 public:
  Desk() = default;
  // Stop must have come first.
  ~Desk() override = default;
  Desk(const Desk&) = delete;
  Desk& operator=(const Desk&) = delete;

  // As an observer it must be added before; the runner must live until Stop.
  void Start(engine::Runner& runner);
  void Stop();

  // Any thread.
  // A renewal of that start of an agent arrives, whose clock has counted so much since it began.
  void HearClock(const std::string& name_space, const std::string& agent, std::uint64_t start,
                 Duration counted, BootTime now);
  void Report(const std::string& name_space, const std::string& agent, const std::string& region,
              std::vector<DemandReport>&& reports);
  Coordinator::Vain VainFor(const std::string& name_space, const std::string& agent);
  std::vector<Usage> UsageOf(const std::string& name_space, const std::string& pool);
  void OnReplies(std::vector<engine::Reply>&& replies) override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;

  // An event for each offer in the log: its resource is the agent, its owner the pool. Any thread.
  engine::WatchHub& offers() { return offers_; }
  std::string Metrics(BootTime now);

 private:
  struct Reported {
    std::string name_space;
    std::string agent;
    std::string region;
    std::vector<DemandReport> reports;
  };
  // What came since the thread looked last.
  struct Inbox {
    std::vector<Reported> reports;
    std::vector<News> news;
    std::vector<engine::Reply> replies;
    bool empty() const { return reports.empty() && news.empty() && replies.empty(); }
  };

  void Work();
  void Turn(Inbox&& inbox);
  // With coordinator_mutex_.
  std::vector<engine::Proposal> Decide(Inbox&& inbox, Timestamp now);
  Timestamp Now();

  engine::WatchHub offers_;
  Meter meter_;
  std::mutex clocks_mutex_;
  ClockWatch clocks_;
  engine::Runner* runner_ = nullptr;
  engine::FrontId front_ = 0;
  std::thread thread_;

  std::mutex mutex_;
  std::condition_variable work_;
  Inbox inbox_;
  Timestamp now_{};  // state time of the last batch
  bool stop_ = false;

  // Only for a turn, or to look.
  std::mutex coordinator_mutex_;
  Coordinator coordinator_;

  // Only the thread.
  std::map<std::uint64_t, std::string> asked_;  // namespaces, by tag
  std::uint64_t last_tag_ = 0;
};

}  // namespace holdfast::quota
