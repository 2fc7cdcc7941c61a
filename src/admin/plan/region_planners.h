// Plans `holdfast region add` and `holdfast region remove`.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "admin/plan/founding.h"

namespace holdfast::admin {

class AddRegionPlanner final : public Planner {
 public:
  // `seed` must differ for each run.
  AddRegionPlanner(std::string name, Machines machines, std::string seed)
      : name_(std::move(name)), machines_(std::move(machines)), founding_(std::move(seed), name_) {}

  Needs needs() const override { return founding_.needs(); }
  std::set<std::string> ListClaims(const Facts& /*facts*/) const override {
    return {cluster::kGlobalName};
  }
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;
  Status OnResult(const Step& step, const Result<Effect>& result) override {
    return founding_.OnResult(step, result);
  }

 private:
  const std::string name_;
  const Machines machines_;
  FoundPlanner founding_;
};

// Without an administrator's folder that has regions, it only tells the tier.
class RemoveRegionPlanner final : public Planner {
 public:
  // It gives up once the tier has kept the request pending for `wait`.
  RemoveRegionPlanner(std::string name, std::string reason, Duration wait = Seconds(900))
      : name_(std::move(name)), reason_(std::move(reason)), wait_(wait) {}

  Needs needs() const override { return {.regions = true, .insists_on_api = true}; }
  std::set<std::string> ListClaims(const Facts& facts) const override;
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;
  Status OnResult(const Step& step, const Result<Effect>& result) override;

  // The tier's last response, or its expected refusal.
  const client::SteerResult& response() const { return response_; }

 private:
  Status Refuse(std::string message);
  Status PlanLeavingTier(const Facts& facts, Plan& plan);
  // Returns nothing if neither the folder, the tier nor the record knows the region.
  std::optional<Machines> FindMachines(const Facts& facts) const;

  const std::string name_;
  const std::string reason_;
  const Duration wait_;
  std::optional<BootTime> pending_since_;
  client::SteerResult response_;
  std::optional<Machines> machines_;
};

}  // namespace holdfast::admin
