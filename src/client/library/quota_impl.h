// The state behind the installed Quota class, and the function with which Client creates one.
#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "client/library/offer_listener.h"
#include "client/library/process_agent.h"
#include "client/library/quota_leases.h"
#include "client/library/runner.h"
#include "holdfast/quota.h"

namespace holdfast::client {

class Quota::Impl {
 public:
  Impl(Runner& owner, const QuotaGoal& goal)
      : runner(owner),
        leases(owner.shared(), agent, QuotaAgentInfo{goal.namespace_name, agent.id(), goal.region},
               agent, owner.Now()) {}

  Runner& runner;
  ProcessAgent agent;
  QuotaLeases leases;
  std::atomic<bool> ended{false};
  // Holds a reference to this Impl, so ~Quota() must reset it.
  std::optional<OfferListener> offers;
};

std::unique_ptr<Quota> StartQuota(Runner& runner, const QuotaGoal& goal);

}  // namespace holdfast::client
