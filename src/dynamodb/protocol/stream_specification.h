// The StreamSpecification of CreateTable and UpdateTable, which enables or disables a stream.
#pragma once

#include <optional>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

struct StreamSpecification {
  bool enabled = false;
  std::optional<items::StreamView> view;
};

// Returns nullopt if the request has none. Errors are recorded in the reader's RequestErrors.
std::optional<StreamSpecification> ReadStreamSpecification(const MemberReader& request);

// Validates the specification and adds its effect to `change`. `old` is the table being updated, or
// null for a new table.
std::optional<items::Failure> ChangeStream(const StreamSpecification& specification,
                                           const Context& context, const items::Table* old,
                                           items::TableChange& change);

}  // namespace holdfast::dynamodb
