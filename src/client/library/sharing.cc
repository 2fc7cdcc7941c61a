#include "client/library/sharing.h"

#include "common/base/share.h"

namespace holdfast::client {

Status CheckLockMode(const AcquireRequest& request, bool is_campaign) {
  return is_campaign ? RequireExclusive(request, "an election")
                     : CheckShareOptions(request.limit, request.permits);
}

Status RequireExclusive(const AcquireRequest& request, const std::string& what) {
  if (!request.is_shared()) {
    return {};
  }
  const std::string field = request.shared ? "shared" : request.limit ? "limit" : "permits";
  return InvalidArgument(field, "absent",
                         what + " is always exclusive, so it cannot have the option " + field);
}

Error ExplainMissingSharedLocks(const Error& error) {
  if (error.code != ErrorCode::kUnsupported) {
    return error;
  }
  return error.WithContext(
      "shared locks need feature level 6, and servers and agents newer than 0.2.0");
}

}  // namespace holdfast::client
