// Classifies requests, for the time in which a region's aliases cannot be trusted yet.
#include "service/region/alias_state.h"

#include <variant>

namespace holdfast::region {
namespace {

template <typename... Part>
using MessagesOfParts = core::Joined<typename Part::Commands..., typename Part::Queries...>;

template <typename List>
bool RequestIsIn(const engine::Request& request) {
  const auto listed = []<typename Body>(const Body& /*body*/) {
    return List::template IndexOf<Body>() < List::kSize;
  };
  const auto* command = std::get_if<core::Command>(&request);
  return command != nullptr ? std::visit(listed, command->body)
                            : std::visit(listed, std::get<core::Query>(request));
}

}  // namespace

bool IsAboutLocks(const engine::Request& request) {
  return RequestIsIn<MessagesOfParts<core::LockMessages, core::SessionMessages, core::KeyMessages,
                                     core::KubernetesMessages, core::RunMessages>>(request);
}

bool CanGrant(const engine::Request& request) {
  const auto* command = std::get_if<core::Command>(&request);
  return command != nullptr && core::FactsOf(*command).grants;
}

}  // namespace holdfast::region
