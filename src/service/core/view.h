// Queries and their answers. A query never changes the state and is never journaled; the engine
// answers it at a state that is no older than the query's arrival (docs/internals/architecture.md,
// "Reads").
#pragma once

#include <string>

#include "service/core/messages.h"
#include "service/core/one_of.h"

namespace holdfast::core {

struct QueryList : Messages::Queries {
  static constexpr bool kCopyable = true;
};
using Query = OneOf<QueryList>;

struct ViewList : Messages::Views {
  static constexpr bool kCopyable = false;
};
using View = OneOf<ViewList>;

QueryFacts FactsOf(const Query& query);
const char* NameOf(const Query& query);
// Returns the feature level that a peer must support to decode the query, as for a command.
std::uint32_t LevelOf(const Query& query);
// The resource that it is about, or the prefix of several, and the namespace; null: none, the whole
// service.
const std::string* SubjectOf(const Query& query);
const std::string* ScopeOf(const Query& query);
// Whether only a service with regions can answer it.
bool NeedsRegions(const Query& query);

}  // namespace holdfast::core
