#include "admin/testing/model_command.h"

namespace holdfast::admin {

ModelCommand::ModelCommand(ModelWorld& world, ModelWorkstation& workstation,
                           std::shared_ptr<Planner> planner, const std::optional<std::string>& only,
                           const ChangeOptions& options)
    : world_(world),
      workstation_(workstation),
      planner_(std::move(planner)),
      claim_(options.claim),
      change_(*planner_, workstation.CreateDirectory(only), options) {}

std::vector<Step> ModelCommand::Advance(const std::set<std::string>& running) {
  if (!steps_.has_value()) {
    steps_ = change_.Decide(
        workstation_.Observe(change_.targets(), change_.needs(), claim_.host, running),
        world_.now());
  }
  std::vector<Step> taken;
  while (results_.size() < steps_->size()) {
    if (world_.has_faults() && world_.OneIn(3)) {
      return taken;
    }
    const Step& step = steps_->at(results_.size());
    if (failed_.contains(step.cluster)) {
      results_.emplace_back();
      continue;
    }
    Result<Effect> result = workstation_.Take(step, change_.facts());
    if (result.ok()) {
      taken.push_back(step);
    }
    const bool is_remote =
        step.Is<StoreRecord, GrantPermit, StoreMachines, RemoveMember, InstallCredentials,
                ChangeIdentity, RevokeTokens, RemoveFromTier>();
    if (is_remote && world_.has_faults() && world_.OneIn(40)) {
      result = UnknownOutcomeError("the response was lost");
    }
    if (!result.ok()) {
      failed_.insert(step.cluster);
    }
    results_.emplace_back(std::move(result));
  }
  change_.OnResults(std::exchange(results_, {}), world_.now());
  steps_.reset();
  failed_.clear();
  return taken;
}

}  // namespace holdfast::admin
