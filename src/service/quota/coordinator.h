// Decides which agent is offered how much of a pool. The coordinator combines the agents' demand
// reports, which are kept only in the leader's memory, with the leases in the replicated state. It
// is a state machine without I/O; coordinator_thread.h runs it.
//
// A new leader knows no demand. It assumes that an agent needs what it has until the agent reports,
// so that agents that report earlier cannot take its share.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "service/core/command.h"
#include "service/core/event.h"
#include "service/core/quota/agent_report.h"
#include "service/core/view.h"
#include "service/quota/allocator.h"
#include "service/quota/demand_estimate.h"

namespace holdfast::quota {

using DemandReport = core::DemandReport;

// An agent's latest report for a pool.
struct Usage {
  std::string agent;
  std::string region;
  DemandReport report;
  Duration ago{};
};

// Reports that a pool's limit or free capacity has changed.
struct PoolChange {
  std::string name_space;
  std::string pool;
  std::string departed_agent;  // The agent whose lease was freed, if any.
  bool defined = false;        // The pool was created, or its definition has changed.
};
// Returns the pool changes that an applied batch caused.
std::vector<PoolChange> FindPoolChanges(const core::Batch& batch, const core::Applied& applied);

// Returns the reports of the batch's successful renewals. Only the leader's batches have any.
std::vector<std::shared_ptr<const core::AgentReport>> FindReports(const core::Applied& applied);

// Why an agent can get no lease in a pool that it has asked for.
enum class UnavailableReason {
  kUnknownPool,    // The pool does not exist.
  kUnknownRegion,  // The pool does not list the agent's region.
};

class Coordinator {
 public:
  // The demand of an agent without a lease is forgotten after this much silence.
  static constexpr Duration kForgetAfter = Seconds(60);

  // Records an agent's demand since its last report. A pool that is not listed has no demand.
  void RecordDemand(const std::string& name_space, const std::string& agent,
                    const std::string& region, const std::vector<DemandReport>& reports,
                    Timestamp now);
  // Marks the pool for a new decision.
  void OnPoolChange(const PoolChange& change);
  // The pools that an agent has asked for and cannot lease.
  using UnavailablePools = std::map<std::string, UnavailableReason>;
  UnavailablePools GetUnavailablePools(const std::string& name_space,
                                       const std::string& agent) const;
  // Returns the recent reports for a pool, ordered by agent.
  std::vector<Usage> GetUsage(const std::string& name_space, const std::string& pool,
                              Timestamp now) const;

  // Returns up to `at_most` queries for the pools that need a decision. Pass each result to
  // DecideOffers().
  std::vector<core::DescribePool> TakePoolQueries(std::size_t at_most);
  // Takes a query that got no result. The next report for that pool then repeats it.
  void OnQueryFailed(const core::DescribePool& query);
  // Given the current state of a pool, returns the command that resizes its leases, if any should
  // change.
  std::optional<core::OfferQuota> DecideOffers(const std::string& name_space,
                                               const core::PoolView& pool, Timestamp now);

 private:
  using Key = std::pair<std::string, std::string>;  // A namespace, and a pool or agent.
  struct Demand {
    std::string region;
    DemandEstimate estimate;
    WaitingCost waiting;
    DemandReport last;
    Timestamp reported_at{};
  };
  using Demands = std::map<std::string, Demand, std::less<>>;  // Keyed by agent.

  // Assumes that agents with a lease and without a report need their current size.
  void AssumeDemands(const std::string& name_space, const core::PoolView& view, Timestamp now);
  // Records why the agent cannot lease the pool, or clears the record if `reason` is empty.
  void SetUnavailable(const std::string& name_space, const std::string& agent,
                      const std::string& pool, std::optional<UnavailableReason> reason);
  // Returns `leases`, followed by an empty lease for each agent that has demand but no lease yet.
  // Also forgets such agents once they have returned the pool or been silent for kForgetAfter.
  static std::vector<core::PoolLeaseView> AppendWaitingAgents(
      const std::vector<core::PoolLeaseView>& leases, Demands& demands, Timestamp now);
  // Returns whether the agent has returned its lease, and no floor or reserve requires it.
  static bool IsReturned(const core::PoolSpec& spec, std::size_t region, const Demands& demands,
                         const std::string& agent);
  // Proposes the leases that the allocator changes, and those whose reserve or mode is out of date.
  // `leases` has one entry for each of `agents`.
  void AddTargets(const core::PoolView& view, const std::vector<Agent>& agents,
                  const std::vector<const core::PoolLeaseView*>& leases, core::OfferQuota& offer);
  Agent MakeAllocatorAgent(const core::PoolLeaseView& lease, const Demands& demands,
                           std::size_t region) const;

  std::map<Key, Demands> demands_;                       // Keyed by pool.
  std::map<Key, std::set<std::string>> reported_pools_;  // The pools in each agent's last report.
  std::map<Key, UnavailablePools> unavailable_;          // Keyed by agent.
  // The pools that need a decision.
  std::set<Key> changed_pools_;
  // The pools whose next report triggers a decision even if the demand is unchanged. Their last
  // query failed, or their last decision was an offer, which has no effect during a recovery's
  // block.
  std::set<Key> unsettled_pools_;
  Allocator allocator_;
};

}  // namespace holdfast::quota
