// What makes two requests with the same token the same request: everything that TransactItems says,
// and nothing of how it is written.
#pragma once

#include <string>

#include "dynamodb/protocol/json.h"

namespace holdfast::dynamodb {

// The same for JSON that differs only in the order of members, the spelling of numbers or the order
// of the members of sets. 32 bytes.
std::string FingerprintOf(const Json& transact_items);

}  // namespace holdfast::dynamodb
