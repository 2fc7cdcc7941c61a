// Parses CL.THROTTLE, escapes its key into a pool name, and writes its reply.
#include "agent/quota/throttle.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/id.h"
#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

constexpr std::uint64_t kNumberMax = 1'000'000'000;  // For counts and for seconds.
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

Result<std::uint64_t> Number(std::string_view text, const char* field, std::uint64_t least) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto [stopped, failed] = std::from_chars(text.data(), end, number);
  if (failed != std::errc() || stopped != end || number < least || number > kNumberMax) {
    return InvalidArgument(field, fmt::format("a whole number from {} to {}", least, kNumberMax),
                           fmt::format("{} is out of range, or not a number", field));
  }
  return number;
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

Result<Throttle> ParseThrottle(const std::vector<std::string_view>& arguments) {
  HF_CHECK(arguments.size() >= 4, "CL.THROTTLE needs four arguments");
  const auto max_burst = Number(arguments[1], "max_burst", 0);
  const auto count = Number(arguments[2], "count", 1);
  const auto period = Number(arguments[3], "period", 1);
  const auto quantity =
      arguments.size() > 4 ? Number(arguments[4], "quantity", 0) : Result<std::uint64_t>(1);
  for (const auto* number : {&max_burst, &count, &period, &quantity}) {
    if (!number->ok()) {
      return number->error();
    }
  }
  Throttle throttle;
  throttle.most_at_once = *max_burst + 1;
  // Raise the price until the rate is accurate to 0.1 %, as far as the burst allows.
  while (throttle.price < kPriceMax && *count * throttle.price / *period < kPriceStep &&
         *count * throttle.price % *period != 0 &&
         throttle.most_at_once <= kMilliTokensMax / throttle.price / kPriceStep) {
    throttle.price *= kPriceStep;
  }
  throttle.limit = {*count * throttle.price / *period, throttle.most_at_once * throttle.price};
  if (throttle.limit.rate == 0) {
    return InvalidArgument("count", "a smaller max_burst, or a higher count per period",
                           "the rate is too low for a burst of this size");
  }
  throttle.cost = *quantity * throttle.price;
  throttle.pool = PoolOfKey(arguments[0], throttle.price);
  return throttle;
}

void WriteThrottleReply(const Throttle& throttle, const bucket::Decision& decision,
                        resp::RespWriter& writer) {
  const MilliTokens left = std::min(decision.left, throttle.limit.burst);
  const bool never = throttle.cost > throttle.limit.burst;
  const MilliTokens rate = throttle.limit.rate;
  writer.Array(5);
  writer.Integer(decision.admitted ? 0 : 1);
  writer.Integer(static_cast<std::int64_t>(throttle.most_at_once));
  writer.Integer(static_cast<std::int64_t>(left / throttle.price));
  writer.Integer(
      decision.admitted || never ? -1 : std::max<std::int64_t>(SecondsUp(decision.retry_after), 1));
  writer.Integer(static_cast<std::int64_t>((throttle.limit.burst - left + rate - 1) / rate));
}

}  // namespace holdfast::agent
