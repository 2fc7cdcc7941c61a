// Parses and executes the requests of the admin API that inject faults into a stream.
#pragma once

#include <string>

#include "common/base/time.h"
#include "dynamodb/items/store.h"
#include "dynamodb/protocol/json.h"

namespace holdfast::dynamodb {

// Returns the JSON of the response, which is valid only after the next Store::Commit succeeds. Call
// it from the store's writer thread.
items::Outcome<std::string> InjectStreamFault(items::Store& store, items::StreamFault::Kind kind,
                                              const JsonObject& request, WallTime now);

}  // namespace holdfast::dynamodb
