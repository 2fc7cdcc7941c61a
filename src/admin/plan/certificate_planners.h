// Plans `holdfast cluster renew` and `holdfast cluster replace-ca`.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/plan/planner.h"

namespace holdfast::admin {

// It needs no quorum, because expired certificates may be the reason why there is none.
class RenewPlanner final : public Planner {
 public:
  struct Renewal {
    std::string cluster;
    std::string machine;
    Result<Effect> result;
  };

  std::set<std::string> ListClaims(const Facts& facts) const override { return facts.ListNames(); }
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;
  Status OnResult(const Step& step, const Result<Effect>& result) override;

  const std::vector<Renewal>& renewals() const { return renewals_; }

 private:
  std::vector<Renewal> renewals_;
};

// A stolen machine can add itself to the cluster's list, so the operator names the hosts. Fails
// unless they are exactly the machines of these clusters.
Status CheckConfirmed(const Machines& hosts, const std::vector<ClusterFacts>& clusters);

struct ReplaceCaRequest {
  Machines hosts;
  bool clients_ready = false;
  std::optional<std::uint64_t> stop_after = {};
  Duration first_wait = Seconds(60);  // How long the machines may be unhealthy at the start.
};

// Every machine of every cluster reaches a stage before any begins the next, and one changes only
// while all are healthy. How far the replacement has got is read from the machines' credentials.
// docs/internals/protocols/administration.md explains the stages.
class ReplaceCaPlanner final : public Planner {
 public:
  // `owner` is named to other administrators.
  ReplaceCaPlanner(ReplaceCaRequest request, std::string owner)
      : request_(std::move(request)), owner_(std::move(owner)) {}

  Needs needs() const override { return {.credentials = true}; }
  std::set<std::string> ListClaims(const Facts& facts) const override { return facts.ListNames(); }
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;

  // Why the command has ended without an error.
  enum class Ending : std::uint8_t { kFinished, kStopped, kAwaitsClients };
  Ending ending() const { return ending_; }

 private:
  Status CheckRequest(const Facts& facts, const Plan& plan) const;
  Status CheckReplaceable(const Facts& facts) const;
  void PlanTrust(const Facts& facts, Plan& plan) const;
  // Returns whether the nodes' CAs have yet to be replaced.
  bool PlanBeginning(const Facts& facts, Plan& plan) const;
  // Returns whether the request stops before the last of these stages.
  bool PlanNodeStages(const Facts& facts, Plan& plan) const;
  void PlanApiStage(const Facts& facts, Plan& plan);

  const ReplaceCaRequest request_;
  const std::string owner_;
  Ending ending_ = Ending::kFinished;
  bool is_finishing_ = false;  // The folder no longer has the old CAs.
};

}  // namespace holdfast::admin
