// The list of every command, outcome, query and view. Each part declares its own in the messages.h
// of its folder. service/core/fields.h says how they are stored and shown.
#pragma once

#include "service/core/central/messages.h"
#include "service/core/domains/messages.h"
#include "service/core/identities/messages.h"
#include "service/core/inspection/messages.h"
#include "service/core/keys/messages.h"
#include "service/core/kubernetes/messages.h"
#include "service/core/locks/messages.h"
#include "service/core/log/messages.h"
#include "service/core/namespaces/messages.h"
#include "service/core/quota/messages.h"
#include "service/core/recovery/messages.h"
#include "service/core/runs/messages.h"
#include "service/core/sessions/messages.h"

namespace holdfast::core {

template <typename... Part>
struct AllOf {
  using Commands = Joined<typename Part::Commands...>;
  using Outcomes = Joined<typename Part::Outcomes...>;
  using Queries = Joined<typename Part::Queries...>;
  using Views = Joined<typename Part::Views...>;

  static constexpr auto kCommandNumbers = TagsOf<typename Part::Commands...>();
  // The first feature level at which each command may be journaled.
  static constexpr auto kCommandLevels =
      LevelsOf<Commands::kSize>({{Part::kFirstLevel, Part::Commands::kSize}...});
  static constexpr auto kQueryLevels =
      LevelsOf<Queries::kSize>({{Part::kFirstLevel, Part::Queries::kSize}...});
  static constexpr auto kOutcomeNumbers = TagsOf<typename Part::Outcomes...>();
  static constexpr auto kQueryNumbers = TagsOf<typename Part::Queries...>();
  static constexpr auto kViewNumbers = TagsOf<typename Part::Views...>();

  // Returns null if no part has such events.
  static const char* EventName(EventKind kind) {
    const char* name = nullptr;
    const auto ask = [&](const char* answer) { name = name == nullptr ? answer : name; };
    (ask(Part::EventName(kind)), ...);
    return name;
  }
};

using Messages = AllOf<LockMessages, SessionMessages, NamespaceMessages, LogMessages, QuotaMessages,
                       KeyMessages, DomainMessages, RecoveryMessages, CentralMessages,
                       InspectionMessages, KubernetesMessages, RunMessages, IdentityMessages>;

}  // namespace holdfast::core
