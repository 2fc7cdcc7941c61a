#include <algorithm>
#include <variant>

#include "service/core/command.h"
#include "service/core/limits.h"
#include "service/core/outcome.h"
#include "service/core/view.h"

namespace holdfast::core {
namespace {

static_assert(AreDistinct(Messages::kCommandNumbers) && AreDistinct(Messages::kOutcomeNumbers) &&
                  AreDistinct(Messages::kQueryNumbers) && AreDistinct(Messages::kViewNumbers),
              "two messages of one kind have the same tag");

template <typename Body>
constexpr CommandFacts CheckedFactsOf() {
  static_assert(IsDeclaredCommand<Body>(), "see at_agent and caller_holds in facts.h");
  return Body::kFacts;
}

template <typename... Body>
constexpr std::array<CommandFacts, sizeof...(Body)> FactsIn(Types<Body...> /*commands*/) {
  return {CheckedFactsOf<Body>()...};
}

// The facts of every command, by its index in CommandBody. The engine looks them up several times
// for each command.
constexpr auto kFacts = FactsIn(Messages::Commands{});

bool IsOfDomain(const std::string* name_space) {
  return name_space != nullptr && !DomainOf(*name_space).empty();
}

// A later field of a policy would have to count in LevelOf, and be left out of the responses to
// peers at kFeatureLevelMin, which cannot decode it.
static_assert(kLastPolicyLevel <= kFeatureLevelMin);

}  // namespace

const CommandFacts& FactsOf(const Command& command) {
  return kFacts[command.body.index()];
}

const char* NameOf(const Command& command) {
  return std::visit(
      []<typename Body>(const Body& body) {
        if constexpr (requires { body.Name(); }) {
          return body.Name();
        } else {
          return Body::kFacts.name;
        }
      },
      command.body);
}

std::uint32_t LevelOf(const Command& command) {
  return std::max(
      {Messages::kCommandLevels[command.body.index()], FactsOf(command).first_level,
       std::visit([](const auto& body) { return AddedFieldsLevelOf(body); }, command.body)});
}

QueryFacts FactsOf(const Query& query) {
  return std::visit(
      []<typename Any>(const Any& /*query*/) {
        static_assert(Any::kFacts.at_agent != AtAgent::kUndeclared, "see at_agent in facts.h");
        return Any::kFacts;
      },
      query);
}

std::uint32_t LevelOf(const Query& query) {
  return std::max({Messages::kQueryLevels[query.index()], FactsOf(query).first_level,
                   std::visit([](const auto& any) { return AddedFieldsLevelOf(any); }, query)});
}

bool TakesSpace(const Command& command) {
  return std::visit(
      []<typename Body>(const Body& body) {
        if constexpr (requires { body.TakesSpace(); }) {
          return body.TakesSpace();
        } else {
          return Body::kFacts.takes_space;
        }
      },
      command.body);
}

const std::string* SubjectOf(const Command& command) {
  return std::visit([](const auto& body) { return body.Subject(); }, command.body);
}

const std::string* ScopeOf(const Command& command) {
  return std::visit(
      [&]<typename Body>(const Body& body) -> const std::string* {
        if constexpr (Body::kFacts.in_namespace) {
          return &command.name_space;
        } else {
          return body.Scope();
        }
      },
      command.body);
}

bool NeedsRegions(const Command& command) {
  return Messages::kCommandNumbers[command.body.index()] >> 8U == DomainMessages::kPart ||
         IsOfDomain(ScopeOf(command));
}

bool NeedsRegions(const Query& query) {
  return Messages::kQueryNumbers[query.index()] >> 8U == DomainMessages::kPart ||
         IsOfDomain(ScopeOf(query));
}

bool Succeeded(const Outcome& outcome) {
  return std::visit([](const auto& any) { return any.Succeeded(); }, outcome);
}

const char* NameOf(const Query& query) {
  return FactsOf(query).name;
}

const std::string* SubjectOf(const Query& query) {
  return std::visit([](const auto& any) { return any.Subject(); }, query);
}

const std::string* ScopeOf(const Query& query) {
  return std::visit(
      []<typename Any>(const Any& any) -> const std::string* {
        if constexpr (Any::kFacts.in_namespace) {
          return &any.name_space;
        } else {
          return any.Scope();
        }
      },
      query);
}

}  // namespace holdfast::core
