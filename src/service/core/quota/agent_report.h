// What an agent tells the coordinator with each renewal. A report travels with its RenewQuota from
// the front to the leader, but is not written to the log, and the state never depends on it (Q16).
#pragma once

#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::core {

// The last request that an agent refused. It is only shown to operators.
struct LastRefusal {
  int reason = 0;  // A v1::QuotaRefusal::Reason, or 0 if there was no refusal.
  MilliTokens cost = 0;
  MilliTokens balance = 0;
  Duration ago{};  // Relative to the time of the report.
};

// One agent's demand for one pool since its previous report.
struct DemandReport {
  std::string pool;
  MilliTokens rate = 0;
  MilliTokens peak = 0;
  MilliTokens largest_cost = 0;  // The largest cost that is waiting for a larger burst.
  MilliTokens balance = 0;
  bool denied = false;
  MilliTokens refused = 0;  // The part of `rate` that was refused.
  LastRefusal last_refusal{};
  bool returned = false;  // The pool is idle, and the agent no longer wants its lease (Q15).

  // Compares only the fields that the allocator uses.
  bool HasSameDemand(const DemandReport& other) const {
    return rate == other.rate && peak == other.peak && largest_cost == other.largest_cost &&
           balance == other.balance && denied == other.denied && returned == other.returned;
  }
};

struct AgentReport {
  std::string name_space;
  std::string agent;
  std::string region;
  std::vector<DemandReport> demand;  // Only for the pools that the caller may lease.
};

// Validates a report that another node has sent.
Status Check(const AgentReport& report);

// This encoding is used only between nodes.
template <typename A>
void Archive(A& a, DemandReport& r) {
  LastRefusal& last = r.last_refusal;
  a(r.pool, r.rate, r.peak, r.largest_cost, r.balance, r.denied, r.refused, r.returned);
  a(last.reason, last.cost, last.balance, last.ago);
}
template <typename A>
void Archive(A& a, AgentReport& r) {
  a(r.name_space, r.agent, r.region, r.demand);
}

}  // namespace holdfast::core
