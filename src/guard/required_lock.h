// Finds the lock that a request to the guard needs. Besides its request line, a request can name
// another method or a second path in a header (docs/reference/guards.md has the list). No I/O.
#pragma once

#include <string>

#include "guard/message_parser.h"
#include "guard/routes.h"
#include "holdfast/result.h"

namespace holdfast::guard {

// Returns the lock, whose key is empty if the request only reads or if no lock guards what it
// writes. The errors are those of Routes::FindLock, and kPermissionDenied if the request can change
// the paths of more than one lock, which one fence cannot cover.
Result<GuardedLock> RequiredLock(const Routes& routes, const std::string& method,
                                 const std::string& target, const MessageHead& head);

}  // namespace holdfast::guard
