// Parses the linger that a client of an agent asks for.
#include "service/front/agent_hooks.h"

#include "common/base/value_text.h"
#include "service/api/arguments.h"

namespace holdfast::front {

Result<std::optional<Duration>> ParseLinger(std::string_view text) {
  constexpr Duration kLingerMax = Seconds(86'400);
  if (api::EqualsIgnoringCase(text, "FOREVER")) {
    return std::optional<Duration>();
  }
  const std::optional<Duration> linger = ParseDuration(text);
  if (!linger.has_value() || *linger > kLingerMax) {
    return InvalidArgument("linger", "0, a duration up to 24h such as 5s, or forever",
                           "the linger value is not valid");
  }
  return linger;
}

}  // namespace holdfast::front
