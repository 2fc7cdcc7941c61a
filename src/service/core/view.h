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
// The first feature level whose builds know it.
std::uint32_t LevelToDecode(const Query& query);
// The resource that it is about, or the prefix of several, and the namespace; null: none, the whole
// service.
const std::string* SubjectOf(const Query& query);
const std::string* ScopeOf(const Query& query);
// Whether only a service with regions can answer it.
bool NeedsRegions(const Query& query);

}  // namespace holdfast::core
