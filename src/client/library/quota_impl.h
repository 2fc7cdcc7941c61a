// The inside of Quota, for the file that makes it.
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
        leases(owner.shared(), agent, Speaker{goal.namespace_name, agent.id(), goal.region}, agent,
               owner.Now()) {}

  Runner& runner;
  ProcessAgent agent;
  Leases leases;
  std::atomic<bool> ended{false};
  std::optional<OfferListener> offers;  // as long as the Quota lives: it keeps this alive
};

std::unique_ptr<Quota> StartQuota(Runner& runner, const QuotaGoal& goal);

}  // namespace holdfast::client
