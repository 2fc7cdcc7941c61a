// The list of the parts as far as data goes: every command, outcome, query and view there is.
//
// Each part has its messages in messages.h of its folder and, in fields.h, two functions for each:
//
//   Archive(a, x)  the fields in the order in which they are stored and sent. Append only; a change
//                  of meaning needs a new feature level.
//   Show(s, x)     the same value for people and programs: the audit log, RESP replies, the journal
//                  inspector, scenarios and checkers all read it from here, under these names. `s`
//                  decides how a value looks, and has
//     s.Word(key, word)    what came of it: "GRANTED"
//     s(key, value)        text, a number, a duration, a time, a bool
//     s.IfAny(key, value)  the same, left out when it is empty, zero, false or no cause
//     s.Token(key, token)  a fencing token
//     s.Id(key, id)        a capability, whole only for whom it was made: the id of a "lease", a
//                          "session" or a "request"
//     s.Drawn(key, id)     in a command: what the id will be if it succeeds
//     s.Mark(key, id)      somebody else's, never whole
//     s.Texts(key, entries), s.Inner(key, x), s.List(key, xs)
#pragma once

#include "core/domains/fields.h"
#include "core/keys/fields.h"
#include "core/locks/fields.h"
#include "core/log/fields.h"
#include "core/namespaces/fields.h"
#include "core/quota/fields.h"
#include "core/sessions/fields.h"

namespace holdfast::core {

template <typename... Part>
struct AllOf {
  using Commands = Joined<typename Part::Commands...>;
  using Outcomes = Joined<typename Part::Outcomes...>;
  using Queries = Joined<typename Part::Queries...>;
  using Views = Joined<typename Part::Views...>;

  static constexpr auto kCommandNumbers =
      StoredNumbers<Commands::kSize>({{Part::kPart, Part::Commands::kSize}...});
  // The feature level from which on each may be journaled.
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

  // Null if no part has such events.
  static const char* EventName(EventKind kind) {
    const char* name = nullptr;
    const auto ask = [&](const char* answer) { name = name == nullptr ? answer : name; };
    (ask(Part::EventName(kind)), ...);
    return name;
  }
};

// A new part goes to the end.
using Messages = AllOf<LockMessages, SessionMessages, NamespaceMessages, LogMessages, QuotaMessages,
                       KeyMessages, DomainMessages>;

}  // namespace holdfast::core
