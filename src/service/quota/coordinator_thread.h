// Runs the Coordinator inside a server. It observes the applied batches, which on the leader also
// carry the agents' reports. One thread, which sleeps while nothing changes, reads the affected
// pools and submits offers to the log. On a standby it decides nothing.
//
// An agent receives its offers in the response to its next renewal. Every node notifies the agents
// that keep a Listen stream open to it through offers(), so that they renew at once.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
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

class CoordinatorThread final : public engine::Front, public engine::Observer {
 public:
  CoordinatorThread() = default;
  // Stop() must be called first.
  ~CoordinatorThread() override = default;
  CoordinatorThread(const CoordinatorThread&) = delete;
  CoordinatorThread& operator=(const CoordinatorThread&) = delete;

  // Starts the thread. This object must already be an observer of `runner`, which must live until
  // Stop().
  void Start(engine::Runner& runner);
  void Stop();

  // The remaining public methods are thread-safe.
  //
  // Records the clock reading in a renewal, and logs a warning if the agent's clock runs fast.
  // `agent_elapsed` is the time on that clock since incarnation `start` began.
  void RecordClockReading(const std::string& name_space, const std::string& agent,
                          std::uint64_t start, Duration agent_elapsed, BootTime now);
  // These two forward to the Coordinator methods of the same names.
  Coordinator::UnavailablePools GetUnavailablePools(const std::string& name_space,
                                                    const std::string& agent);
  std::vector<Usage> GetUsage(const std::string& name_space, const std::string& pool);
  void OnReplies(std::vector<engine::Reply>&& replies) override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;

  // Publishes one event per committed offer. The event's `resource` is the agent and its `owner` is
  // the pool.
  engine::WatchHub& offers() { return offers_; }
  // Returns the quota metrics in the Prometheus text format.
  std::string Metrics(BootTime now);

 private:
  // The input that has arrived since the thread last woke up.
  struct Inbox {
    bool new_epoch = false;  // What the coordinator knows from before is out of date.
    std::vector<std::shared_ptr<const core::AgentReport>> reports;
    std::vector<PoolChange> changes;
    std::vector<engine::Reply> replies;
    bool empty() const {
      return !new_epoch && reports.empty() && changes.empty() && replies.empty();
    }
  };

  void Run();
  void ProcessInbox(Inbox&& inbox);
  // Requires coordinator_mutex_.
  std::vector<engine::Proposal> MakeProposals(Inbox&& inbox, Timestamp now);
  bool MayLead() const;
  Timestamp Now();

  engine::WatchHub offers_;
  CoordinatorMetrics metrics_;
  std::mutex clocks_mutex_;
  ClockDriftDetector clocks_;
  engine::Runner* runner_ = nullptr;
  engine::FrontId front_ = 0;
  std::thread thread_;

  std::mutex mutex_;
  std::condition_variable wake_;
  Inbox inbox_;
  Timestamp now_{};          // The state time of the last applied batch.
  std::uint64_t epoch_ = 0;  // The epoch of that batch.
  bool stop_ = false;

  // Held while the thread processes its inbox, and by readers.
  std::mutex coordinator_mutex_;
  Coordinator coordinator_;

  // Only the coordinator's thread uses the remaining members.
  //
  // The queries that have no reply yet, by tag.
  std::map<std::uint64_t, core::DescribePool> pending_queries_;
  std::uint64_t last_tag_ = 0;
};

}  // namespace holdfast::quota
