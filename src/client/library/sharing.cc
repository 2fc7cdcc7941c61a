#include "client/library/sharing.h"

#include "common/base/lock_name.h"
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

Result<std::vector<std::string>> MakeSlotFences(std::uint64_t token, const std::string& resource,
                                                std::uint64_t count) {
  if (token == 0) {
    return InvalidArgument("shared", "an exclusive hold",
                           "only the exclusive holder of a lock has a fence for every slot");
  }
  if (!CheckShareOptions(count, std::nullopt).ok()) {
    return InvalidArgument("count", "1 to 1000000", "count is " + std::to_string(count));
  }
  std::vector<std::string> fences;
  for (std::uint32_t slot = 0; slot < count; ++slot) {
    fences.push_back(FenceOfSlot(token, resource, slot));
  }
  return fences;
}

}  // namespace holdfast::client
