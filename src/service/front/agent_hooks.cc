#include "service/front/agent_hooks.h"

#include "common/base/value_text.h"
#include "service/api/arguments.h"

namespace holdfast::front {

Result<std::optional<Duration>> ReadLinger(std::string_view text) {
  constexpr Duration kLongest = Seconds(86'400);
  if (api::EqualsIgnoringCase(text, "FOREVER")) {
    return std::optional<Duration>();
  }
  const std::optional<Duration> linger = ParseDuration(text);
  if (!linger.has_value() || *linger > kLongest) {
    return InvalidArgument("linger", "0, a time up to 24h such as 5s, or forever",
                           "that does not say how long to linger");
  }
  return linger;
}

}  // namespace holdfast::front
