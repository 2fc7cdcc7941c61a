// The list of every command, outcome, query and view. Each part declares its own in the messages.h
// of its folder. service/core/fields.h says how they are stored and shown.
#pragma once

#include "service/core/central/messages.h"
#include "service/core/domains/messages.h"
#include "service/core/inspection/messages.h"
#include "service/core/keys/messages.h"
#include "service/core/kubernetes/messages.h"
#include "service/core/locks/messages.h"
#include "service/core/log/messages.h"
#include "service/core/namespaces/messages.h"
#include "service/core/quota/messages.h"
#include "service/core/recovery/messages.h"
#include "service/core/sessions/messages.h"

namespace holdfast::core {

template <typename... Part>
struct AllOf {
  using Commands = Joined<typename Part::Commands...>;
  using Outcomes = Joined<typename Part::Outcomes...>;
  using Queries = Joined<typename Part::Queries...>;
  using Views = Joined<typename Part::Views...>;

  static constexpr auto kCommandNumbers =
      StoredNumbers<Commands::kSize>({{Part::kPart, Part::Commands::kSize}...});
  // The first feature level at which each command may be journaled.
  static constexpr auto kCommandLevels =
      LevelsOf<Commands::kSize>({{Part::kFirstLevel, Part::Commands::kSize}...});
  static constexpr auto kQueryLevels =
      LevelsOf<Queries::kSize>({{Part::kFirstLevel, Part::Queries::kSize}...});
  static constexpr auto kOutcomeNumbers =
      StoredNumbers<Outcomes::kSize>({{Part::kPart, Part::Outcomes::kSize}...});
  static constexpr auto kQueryNumbers =
      StoredNumbers<Queries::kSize>({{Part::kPart, Part::Queries::kSize}...});
  static constexpr auto kViewNumbers =
      StoredNumbers<Views::kSize>({{Part::kPart, Part::Views::kSize}...});

  // Returns null if no part has such events.
  static const char* EventName(EventKind kind) {
    const char* name = nullptr;
    const auto ask = [&](const char* answer) { name = name == nullptr ? answer : name; };
    (ask(Part::EventName(kind)), ...);
    return name;
  }
};

// A new part must be added at the end.
using Messages = AllOf<LockMessages, SessionMessages, NamespaceMessages, LogMessages, QuotaMessages,
                       KeyMessages, DomainMessages, RecoveryMessages, CentralMessages,
                       InspectionMessages, KubernetesMessages>;

}  // namespace holdfast::core
