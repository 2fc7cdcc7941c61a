// Passes the commands of central pools to the model of their namespace.
#include "tools/check/central_rules.h"

#include <variant>

#include "common/base/check.h"

namespace holdfast::check {

std::vector<LimitSetModel::Group> GroupsOf(const core::Batch& batch, const core::TakeTokens& take,
                                           const core::TokensTaken& taken) {
  HF_CHECK(taken.results.size() == take.lines.size(), "a take has one result for each line");
  std::vector<LimitSetModel::Group> groups;
  for (std::size_t first = 0, end = 0; first < take.lines.size(); first = end) {
    while (end < take.lines.size() && take.lines[end].group == take.lines[first].group) {
      ++end;
    }
    groups.push_back({std::span(take.lines).subspan(first, end - first),
                      std::span(taken.results).subspan(first, end - first),
                      batch.time.time_since_epoch(), take.stamp});
  }
  return groups;
}

std::string CentralRules::Observe(const core::Batch& batch, const core::Applied& applied,
                                  bool backlog) {
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const core::Command& command = batch.commands[i];
    const core::Outcome& outcome = applied.outcomes[i];
    if (const auto* set = std::get_if<core::CentralPoolSet>(&outcome);
        set != nullptr && set->Succeeded()) {
      const auto& body = std::get<core::SetCentralPool>(command.body);
      namespaces_[command.name_space].Set(body.pool, body.spec, batch.time.time_since_epoch());
    } else if (const auto* drop = std::get_if<core::DropCentralPool>(&command.body);
               drop != nullptr && std::holds_alternative<core::PoolDropped>(outcome)) {
      namespaces_[command.name_space].Drop(drop->pool);
    }
  }
  // The core applies the takes of a batch after its other commands.
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const core::Command& command = batch.commands[i];
    if (const auto* taken = std::get_if<core::TokensTaken>(&applied.outcomes[i])) {
      for (auto& group : GroupsOf(batch, std::get<core::TakeTokens>(command.body), *taken)) {
        group.has_key_limit = !backlog;
        if (const std::string broken = namespaces_[command.name_space].Judge(group);
            !broken.empty()) {
          return broken + " (batch " + std::to_string(batch.index) + ")";
        }
      }
    }
  }
  return {};
}

}  // namespace holdfast::check
