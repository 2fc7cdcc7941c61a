// Rejects document paths that reach into a key attribute, such as `id.x` or `id[0]`. A key is
// always a scalar, so such a path can never match.
#pragma once

#include <optional>
#include <vector>

#include "dynamodb/items/keys.h"
#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"

namespace holdfast::items {

// These check against the keys of the table and of all its indexes.
std::optional<ActionError> CheckKeyPaths(const Table& table, const Action& action);
std::optional<ActionError> CheckKeyPaths(
    const Table& table, const std::optional<std::vector<expression::Path>>& projection);

// A filter is checked only against the keys of the table, and of the index that is read, if any.
std::optional<ActionError> CheckFilterKeyPaths(const Table& table, const Index* index,
                                               const std::optional<expression::Condition>& filter);

}  // namespace holdfast::items
