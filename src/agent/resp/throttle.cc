// Escapes the key of CL.THROTTLE into a pool name, chooses its price, and computes its reply.
#include "agent/resp/throttle.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/id.h"
#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

constexpr MilliTokens kPriceStep = 1000;
constexpr MilliTokens kPriceMax = kOneToken * kPriceStep * kPriceStep;

std::string PrefixOf(MilliTokens price) {
  return price == kOneToken                ? "throttle/"
         : price == kOneToken * kPriceStep ? "throttle-1k/"
                                           : "throttle-1m/";
}

bool IsPlain(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == ':' || c == '-';
}

std::int64_t SecondsUp(Duration duration) {
  return std::chrono::ceil<std::chrono::seconds>(duration).count();
}

}  // namespace

std::string PoolOfKey(std::string_view key, MilliTokens price) {
  const std::string prefix = PrefixOf(price);
  std::string name = prefix + std::string(key);
  if (!key.starts_with('_') && core::ValidateResource(name).ok()) {
    return name;
  }
  name = prefix + "_";
  for (const char c : key) {
    name += IsPlain(c) ? std::string(1, c) : fmt::format("_{:02x}", static_cast<unsigned char>(c));
  }
  // No escaped byte begins with _h, so hashed names cannot collide with escaped ones.
  return core::ValidateResource(name).ok() ? name : prefix + "__h" + ToHex(Hash128(key));
}

Result<Throttle> ToLeasedThrottle(const resp::ThrottleCommand& command) {
  const std::uint64_t count = command.count;
  const std::uint64_t period = command.period;
  HF_CHECK(period > 0 && std::max(count, command.max_burst) <= kLeasedThrottleCountMax,
           "the numbers of CL.THROTTLE are out of range");
  Throttle throttle;
  throttle.most_at_once = command.max_burst + 1;
  // Raise the price until the rate is accurate to 0.1 %, as far as the burst allows.
  while (throttle.price < kPriceMax && count * throttle.price / period < kPriceStep &&
         count * throttle.price % period != 0 &&
         throttle.most_at_once <= kMilliTokensMax / throttle.price / kPriceStep) {
    throttle.price *= kPriceStep;
  }
  throttle.limit = {count * throttle.price / period, throttle.most_at_once * throttle.price};
  if (throttle.limit.rate == 0) {
    return InvalidArgument("count", "a smaller max_burst, or a higher count per period",
                           "the rate is too low for a burst of this size");
  }
  // All quantities above the limit have the same effect, and a larger one could overflow.
  throttle.cost = std::min(command.quantity, command.max_burst + 2) * throttle.price;
  throttle.pool = PoolOfKey(command.key, throttle.price);
  return throttle;
}

resp::ThrottleReply LeasedThrottleReply(const Throttle& throttle,
                                        const limits::Decision& decision) {
  const MilliTokens left = std::min(decision.remaining, throttle.limit.burst);
  const bool never = throttle.cost > throttle.limit.burst;
  const MilliTokens rate = throttle.limit.rate;
  return {
      .limited = !decision.admitted,
      .limit = throttle.most_at_once,
      .remaining = left / throttle.price,
      .retry_after = decision.admitted || never
                         ? -1
                         : std::max<std::int64_t>(SecondsUp(decision.retry_after), 1),
      .reset_after = static_cast<std::int64_t>((throttle.limit.burst - left + rate - 1) / rate)};
}

}  // namespace holdfast::agent
