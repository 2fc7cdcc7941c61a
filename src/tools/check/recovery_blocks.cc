#include "tools/check/recovery_blocks.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace holdfast::check {
namespace {

// The new log of a region begins the same block as a recovery that lists no namespace.
std::optional<core::BeginRecovery> BlocksBegunBy(const core::Command& command) {
  if (const auto* begin = std::get_if<core::BeginRecovery>(&command.body)) {
    return *begin;
  }
  const auto* raise = std::get_if<core::RaiseTokens>(&command.body);
  if (raise != nullptr && raise->block != core::BlockTimes{}) {
    return core::BeginRecovery{.namespaces = {}, .others = raise->block};
  }
  return std::nullopt;
}

}  // namespace

void RecoveryBlocks::BeginBatch(const core::Batch& batch, const core::Applied& applied) {
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const auto* lift = std::get_if<core::LiftBlock>(&batch.commands[i].body);
    if (lift == nullptr || !core::Succeeded(applied.outcomes[i])) {
      continue;
    }
    if (lift->name.empty()) {
      *this = {};
    } else {
      namespaces_[lift->name] = {};
    }
  }
}

void RecoveryBlocks::EndBatch(const core::Batch& batch) {
  for (const core::Command& command : batch.commands) {
    const std::optional<core::BeginRecovery> begin = BlocksBegunBy(command);
    if (!begin.has_value()) {
      continue;
    }
    RecoveryBlocks next;
    const auto longer = [&](const std::string& name, const core::BlockTimes& times) {
      const core::BlockTimes left = Left(name, batch.time);
      return core::BlockTimes{std::max(left.locks, times.locks), std::max(left.quota, times.quota)};
    };
    next.begun_ = batch.time;
    next.others_ = longer({}, begin->others);
    for (const core::NamespaceBlock& block : begin->namespaces) {
      next.namespaces_[block.name] = longer(block.name, block.times);
    }
    *this = std::move(next);
  }
}

core::BlockTimes RecoveryBlocks::Left(const std::string& name_space, Timestamp now) const {
  if (!core::DomainOf(name_space).empty()) {
    return {};
  }
  const auto found = namespaces_.find(name_space);
  const core::BlockTimes& times = found == namespaces_.end() ? others_ : found->second;
  const Duration passed = now - begun_;
  return {std::max(times.locks - passed, Duration{}), std::max(times.quota - passed, Duration{})};
}

}  // namespace holdfast::check
