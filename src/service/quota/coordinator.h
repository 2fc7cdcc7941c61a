// Decides who is offered how much: brings together what agents say of their demand, which nobody
// stores, and the book of the core. A state machine without I/O; desk.h gives it a thread.
//
// A new leader begins without any demand. Until an agent has reported, it is taken to want what it
// has, so that others who report first do not get that.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "service/core/command.h"
#include "service/core/event.h"
#include "service/core/view.h"
#include "service/quota/allocator.h"
#include "service/quota/demand_estimate.h"

namespace holdfast::quota {

// The last request that was not paid for, for people.
struct LastRefusal {
  int reason = 0;  // as in the API; 0: there was none
  MilliTokens cost = 0;
  MilliTokens balance = 0;
  Duration ago{};  // at the time of the report
};

// Of one agent for one pool, since its report before.
struct DemandReport {
  std::string pool;
  MilliTokens rate = 0;
  MilliTokens peak = 0;
  MilliTokens largest_cost = 0;  // that waits for a larger burst
  MilliTokens balance = 0;
  bool denied = false;
  MilliTokens refused = 0;  // of `rate`
  LastRefusal last_refusal{};

  // To the allocator.
  bool SaysTheSame(const DemandReport& other) const {
    return rate == other.rate && peak == other.peak && largest_cost == other.largest_cost &&
           balance == other.balance && denied == other.denied;
  }
};

// What an agent has said last of a pool.
struct Usage {
  std::string agent;
  std::string region;
  DemandReport report;
  Duration ago{};
};

// Of a pool that has another size now, or something free.
struct News {
  std::string name_space;
  std::string pool;
  std::string gone;  // the agent that had it; empty: it is there still
};
std::vector<News> NewsOf(const core::Batch& batch, const core::Applied& applied);

class Coordinator {
 public:
  // An agent without a lease that says nothing for so long has no demand.
  static constexpr Duration kForgetAfter = Seconds(60);

  // All that the agent was asked for since its last report: of a pool that is not named, nothing.
  void Report(const std::string& name_space, const std::string& agent, const std::string& region,
              const std::vector<DemandReport>& reports, Timestamp now);
  void Hear(const News& news);
  // The pools that an agent asks for in vain: true for those that exist, without its region.
  using Vain = std::map<std::string, bool>;
  Vain VainFor(const std::string& name_space, const std::string& agent) const;
  // What is known of the pool, in the order of the agents.
  std::vector<Usage> UsageOf(const std::string& name_space, const std::string& pool,
                             Timestamp now) const;

  // What it wants to know before it can decide, at most so many.
  std::vector<core::DescribePool> Ask(std::size_t at_most);
  bool HasQuestions() const { return !changed_.empty(); }
  // The answer to one of these, and what follows from it.
  std::optional<core::OfferQuota> Decide(const std::string& name_space, const core::PoolView& pool,
                                         Timestamp now);

 private:
  using Key = std::pair<std::string, std::string>;  // namespace, and pool or agent
  struct Demand {
    std::string region;
    DemandEstimate estimate;
    WaitingCost waiting;
    DemandReport last;
    Timestamp reported_at{};
  };
  using Demands = std::map<std::string, Demand, std::less<>>;  // by agent

  // Of agents that have a lease and have not reported yet.
  void AssumeDemands(const std::string& name_space, const core::PoolView& view, Timestamp now);
  // Whether the agent gets nothing of the pool, and why: see Vain.
  void NoteVain(const std::string& name_space, const std::string& agent, const std::string& pool,
                std::optional<bool> exists);
  // Whoever has asked and has no lease yet stands behind those that have one. Forgets who has been
  // silent for long.
  static std::vector<core::PoolLeaseView> WithThoseWhoAsk(
      const std::vector<core::PoolLeaseView>& leases, Demands& demands, Timestamp now);
  Agent AgentOf(const core::PoolLeaseView& lease, const Demands& demands, std::size_t region) const;

  std::map<Key, Demands> demands_;              // by pool
  std::map<Key, std::set<std::string>> asked_;  // by agent: the pools of its last report
  std::map<Key, Vain> vain_;                    // by agent
  std::set<Key> changed_;
  // Pools whose last decision was an offer. It has no effect during the block after a recovery, so
  // the next report has them decided again even if the demand is the same.
  std::set<Key> unsettled_;
  Allocator allocator_;
};

}  // namespace holdfast::quota
