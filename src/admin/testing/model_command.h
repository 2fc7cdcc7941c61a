// One run of a command in the ModelWorld. Time passes between its observation and each of its
// steps, so that other commands and faults come in between.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/plan/change.h"
#include "admin/testing/model_workstation.h"

namespace holdfast::admin {

// Not thread-safe.
class ModelCommand {
 public:
  // The world and the workstation must outlive the object. `options.claim.host` names the latter.
  ModelCommand(ModelWorld& world, ModelWorkstation& workstation, std::shared_ptr<Planner> planner,
               const std::optional<std::string>& only, const ChangeOptions& options);

  // Does what the command does in one tick, and returns the steps that have had their effect.
  // `running` has the IDs of all commands that have not ended.
  std::vector<Step> Advance(const std::set<std::string>& running);

  const std::string& id() const { return claim_.id; }
  const Change& change() const { return change_; }

 private:
  ModelWorld& world_;
  ModelWorkstation& workstation_;
  const std::shared_ptr<Planner> planner_;
  const Claim claim_;
  Change change_;
  std::optional<std::vector<Step>> steps_;
  std::vector<std::optional<Result<Effect>>> results_;
  std::set<std::string> failed_;  // The clusters in which a step of this batch has failed.
};

}  // namespace holdfast::admin
