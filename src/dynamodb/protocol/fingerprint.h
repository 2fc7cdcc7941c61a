// The fingerprint that decides whether a transaction with a known token is a retry of the same
// request. It covers the meaning of TransactItems, not its spelling.
#pragma once

#include <string>

#include "dynamodb/protocol/json.h"

namespace holdfast::dynamodb {

// Returns 32 bytes that do not depend on the order of object members, the spelling of numbers or
// the order of set members.
std::string ComputeFingerprint(const Json& transact_items);

}  // namespace holdfast::dynamodb
