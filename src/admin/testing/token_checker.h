// Checks the tokens in all logs of a simulated run against what the commands have confirmed.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "admin/testing/model_world.h"
#include "admin/testing/workload.h"

namespace holdfast::admin {

// Not thread-safe.
class TokenChecker {
 public:
  // The world must outlive the object.
  explicit TokenChecker(ModelWorld& world) : world_(world) {}

  // `clusters` are those that take part in the deployment now.
  void OnOpened(std::uint64_t task, const ChangeIdentity& change,
                const std::vector<std::string>& clusters);
  // `began` is when the command began that has finished the task.
  void OnFinished(const Task& task, BootTime began);
  // The region has the identities of a backup until `holdfast identity sync` has finished.
  void OnRestored(const std::string& region) { restored_[region] = world_.now(); }
  bool AreAllCurrent() const { return restored_.empty(); }

  void Check(const std::vector<std::string>& clusters);

 private:
  ModelWorld& world_;
  std::map<std::uint64_t, std::set<std::string>> doomed_;  // What each open task takes away.
  std::set<std::string> valid_;    // A command has added them, and nobody wants them revoked.
  std::set<std::string> revoked_;  // A command has confirmed that they are revoked.
  std::map<std::string, BootTime> restored_;
};

}  // namespace holdfast::admin
