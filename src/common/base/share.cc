#include "common/base/share.h"

#include <string>

#include "common/base/errors.h"

namespace holdfast {

Status CheckShareOptions(std::optional<std::uint64_t> limit, std::optional<std::uint64_t> permits) {
  if (limit.has_value() && (*limit == 0 || *limit > kShareLimitMax)) {
    return InvalidArgument("limit", "1 to " + std::to_string(kShareLimitMax),
                           "limit is " + std::to_string(*limit));
  }
  if (!permits.has_value()) {
    return {};
  }
  if (!limit.has_value()) {
    return InvalidArgument("permits", "absent without a limit", "permits needs a limit");
  }
  if (*permits == 0 || *permits > *limit) {
    return InvalidArgument(
        "permits", "1 to the limit",
        "permits is " + std::to_string(*permits) + ", but the limit is " + std::to_string(*limit));
  }
  return {};
}

}  // namespace holdfast
