#include "tools/sim/level_checker.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/core.h>

namespace holdfast::sim {
namespace {

bool IsRise(const core::Command& command) {
  return std::holds_alternative<core::SetFeatureLevel>(command.body);
}

bool IsOfEngine(const core::Command& command) {
  return IsRise(command) || std::holds_alternative<core::EpochStart>(command.body) ||
         std::holds_alternative<core::BeginRecovery>(command.body);
}

}  // namespace

std::string CheckSealedLevel(const core::Batch& batch, std::uint32_t level) {
  if (level < core::kFeatureLevelMin) {
    return fmt::format("level: entry {} leaves the log at feature level {}", batch.index, level);
  }
  const auto of_client = std::ranges::find_if_not(batch.commands, IsOfEngine);
  if (of_client != batch.commands.end() && std::ranges::any_of(batch.commands, IsRise)) {
    return fmt::format("level: entry {} has {} together with a rise of the feature level",
                       batch.index, core::NameOf(*of_client));
  }
  return {};
}

void RiseChecker::ObserveNodes(const journal::etcd::FakeEtcd& store,
                               const journal::etcd::Layout& layout) {
  if (supported_ == core::kFeatureLevelMax) {
    return;
  }
  const std::string prefix = layout.Nodes();
  std::map<std::uint32_t, std::string> by_level;
  for (auto at = store.pairs().lower_bound(prefix);
       at != store.pairs().end() && at->first.starts_with(prefix); ++at) {
    const auto record = journal::etcd::DecodeRecord<journal::etcd::NodeRecord>(at->second);
    by_level.emplace(record.ok() ? record->feature_level_max : 0, at->first.substr(prefix.size()));
  }
  if (!by_level.empty()) {
    supported_ = std::max(supported_, by_level.begin()->first);
    oldest_node_ = by_level.begin()->second;
  }
}

std::string RiseChecker::CheckBatch(const core::Batch& batch) const {
  for (const core::Command& command : batch.commands) {
    if (const auto* rise = std::get_if<core::SetFeatureLevel>(&command.body);
        rise != nullptr && rise->level > supported_ && !oldest_node_.empty()) {
      return fmt::format("level: entry {} raises the log to feature level {}, which {} lacks",
                         batch.index, rise->level, oldest_node_);
    }
  }
  return {};
}

}  // namespace holdfast::sim
