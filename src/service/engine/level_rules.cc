#include "service/engine/level_rules.h"

#include <algorithm>
#include <variant>

#include "common/base/lock_name.h"

namespace holdfast::engine {
namespace {

template <typename... Body>
bool HasBody(const core::Command& command) {
  return (std::holds_alternative<Body>(command.body) || ...);
}

bool NeedsExistingCentralPool(const core::Command& command) {
  const auto* take = std::get_if<core::TakeTokens>(&command.body);
  if (take == nullptr) {
    return HasBody<core::DropCentralPool, core::SetKeyPlans>(command);
  }
  return std::none_of(take->lines.begin(), take->lines.end(),
                      [](const core::TakeLine& line) { return line.definition.has_value(); });
}

}  // namespace

const char* MissingTargetOf(const core::Command& command, std::uint32_t level) {
  // Cancel is not among these, because it must also stop an acquire that arrives later.
  const bool needs_holder =
      core::FactsOf(command).caller_holds == core::Held::kLease || HasBody<core::Break>(command);
  if (level < kLongLockNamesLevel && needs_holder &&
      core::SubjectOf(command)->size() > kShortLockNameBytesMax) {
    return "lock with such a name";
  }
  if (const auto* broken = std::get_if<core::Break>(&command.body);
      level < core::kSharedLocksLevel && broken != nullptr && broken->token != 0) {
    return "shared lock";
  }
  if (level < core::QuotaMessages::kFirstLevel &&
      HasBody<core::DropPool, core::OfferQuota, core::RenewQuota, core::LeaveQuota>(command)) {
    return "leased pool";
  }
  if (level < core::CentralMessages::kFirstLevel && NeedsExistingCentralPool(command)) {
    return "central pool";
  }
  if (level < core::KubernetesMessages::kFirstLevel && HasBody<core::DeleteLease>(command)) {
    return "Kubernetes Lease";
  }
  if (const auto* change = std::get_if<core::ChangeIdentity>(&command.body);
      level < core::IdentityMessages::kFirstLevel && change != nullptr && !change->MayCreate()) {
    return "identity in the log";
  }
  return nullptr;
}

std::uint32_t LevelAfter(const core::Batch& batch, std::uint32_t level) {
  for (const core::Command& command : batch.commands) {
    if (const auto* set = std::get_if<core::SetFeatureLevel>(&command.body)) {
      level = std::max(level, set->level);
    }
  }
  return level;
}

}  // namespace holdfast::engine
