// Translates the lock operations of the stream into HTTP requests, and the responses back. It
// handles only the fields that the load generators use, because protobuf's JSON mapping is slow.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace holdfast::v1 {
class Operation;
class OperationResult;
}  // namespace holdfast::v1

namespace holdfast::bench {

enum class HttpRoute : std::uint8_t { kAcquire, kRenew, kRelease, kCancel };

// Appends the request for an acquire, a renewal, a release or a cancel, and returns its route.
HttpRoute AppendHttpOperation(const v1::Operation& operation, std::string_view host,
                              std::string& out);

// Removes one response from the front of `in` and puts it into `result`, or returns false if it is
// incomplete. A response that cannot be understood becomes a problem with the code INTERNAL.
bool TakeHttpResult(HttpRoute route, std::string_view& in, v1::OperationResult& result);

}  // namespace holdfast::bench
