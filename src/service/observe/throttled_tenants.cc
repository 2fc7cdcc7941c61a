#include "service/observe/throttled_tenants.h"

#include <algorithm>
#include <variant>

#include "common/base/text.h"

namespace holdfast::observe {
namespace {

// Returns null unless a limit has refused the command.
const char* ThrottlingCause(const core::Outcome& outcome) {
  if (const auto* refused = std::get_if<core::Refused>(&outcome)) {
    return refused->code == core::RefusalCode::kTenantLimit ||
                   refused->code == core::RefusalCode::kQueueFull
               ? core::RefusalName(refused->code)
               : nullptr;
  }
  if (const auto* session = std::get_if<core::SessionRefused>(&outcome)) {
    return session->reason == core::SessionRefusal::kLimit
               ? core::SessionRefusalName(session->reason)
               : nullptr;
  }
  const auto* taken = std::get_if<core::TokensTaken>(&outcome);
  const auto is_refused = [](const core::TakeResult& result) {
    return !result.admitted && (result.verdict == core::TakeVerdict::kEmpty ||
                                result.verdict == core::TakeVerdict::kKeyLimit);
  };
  return taken != nullptr && std::any_of(taken->results.begin(), taken->results.end(), is_refused)
             ? "RATE_LIMIT"
             : nullptr;
}

}  // namespace

void ThrottledTenants::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  const std::lock_guard lock(mutex_);
  sketch_.Advance(batch.time);
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    if (const char* cause = ThrottlingCause(applied.outcomes[i])) {
      Count(batch.commands[i], cause);
    }
  }
}

void ThrottledTenants::Count(const core::Command& command, std::string_view cause) {
  name_.assign(cause).append(" ").append(command.principal);
  sketch_.Add(command.name_space, name_, /*acquire=*/true, /*wait=*/false);
}

std::vector<ThrottledTenants::Entry> ThrottledTenants::List() const {
  const std::lock_guard lock(mutex_);
  const HotResourcesView view =
      sketch_.Top(HotResources::kPlacesMax,
                  [](std::string_view /*name_space*/, std::string_view /*name*/) { return true; });
  std::vector<Entry> entries;
  for (const HotResource& entry : view.resources) {
    std::string_view principal = entry.resource;
    const std::string_view cause = CutAt(principal, ' ');
    if (entry.acquires > 0) {
      entries.push_back({entry.name_space, std::string(principal), std::string(cause),
                         view.PerSecond(entry.acquires)});
    }
  }
  return entries;
}

}  // namespace holdfast::observe
