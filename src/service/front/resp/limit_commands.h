// The arguments and the replies of the rate limit commands, which servers and agents share. One is
// HOLDFAST.ALLOW. The other is CL.THROTTLE, the command of the Redis module redis-cell
// (https://github.com/brandur/redis-cell). The code does no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "service/front/resp/resp_session.h"
#include "service/front/resp/resp_writer.h"
#include "service/limits/price.h"

namespace holdfast::resp {

enum class LimitCommand : std::uint8_t { kNone, kAllow, kThrottle };

// Returns both commands, as COMMAND lists them.
const std::vector<RespCommand>& LimitCommands();
// Finds a command by its name, in any case.
LimitCommand FindLimitCommand(std::string_view name);

// Writes the error of one of the Parse functions below. As in Redis, a wrong number of arguments
// has the code ERR.
void WriteParseError(const Error& error, RespWriter& writer);

struct AllowCommand {
  limits::Price price;
  std::optional<std::string> name_space{};
};

// Parses `HOLDFAST.ALLOW pool [cost] [KEY key] [ACTION action] [WAIT ms] [WINDOW start]
// [NAMESPACE ns]`.
Result<AllowCommand> ParseAllow(const std::vector<std::string_view>& arguments);

// Writes the map of a decision, or an error if the caller has made a mistake. `cause` adds detail
// to the decision's reason.
void WriteAllowReply(std::string_view pool, const limits::Decision& decision, RespWriter& writer,
                     limits::Reason cause = limits::Reason::kNone);

// The largest max_burst or count. A bucket of max_burst + 2 tokens is still a valid amount.
inline constexpr std::uint64_t kThrottleCountMax = kMilliTokensMax / kOneToken - 2;

struct ThrottleCommand {
  std::string_view key;  // It points into the arguments.
  std::uint64_t max_burst = 0;
  std::uint64_t count = 0;
  std::uint64_t period = 0;
  // It is at most kThrottleCountMax + 2. It may be above max_burst + 1 and still fit, because a
  // plan or an administrator's pool can hold more.
  std::uint64_t quantity = 1;
};

// Parses `CL.THROTTLE key max_burst count period [quantity]`.
Result<ThrottleCommand> ParseThrottle(const std::vector<std::string_view>& arguments,
                                      std::uint64_t count_max = kThrottleCountMax);

// Returns the take of a command in the central and local modes, without a definition. All keys
// with the same max_burst, count and period share a pool, such as "auto/throttle/15-30-60".
limits::Price ThrottlePrice(const ThrottleCommand& command);
// Returns the definition of that pool.
core::LimitSpec ThrottleSpec(const ThrottleCommand& command);

// The five integers of a reply to CL.THROTTLE. Times are in seconds.
struct ThrottleReply {
  bool limited = false;
  std::uint64_t limit = 0;
  std::uint64_t remaining = 0;
  std::int64_t retry_after = -1;  // It is -1 if the request was admitted, or never can be.
  std::int64_t reset_after = 0;
};
void WriteThrottleReply(const ThrottleReply& reply, RespWriter& writer);

// Writes the reply for the decision about a ThrottlePrice(). `limit` is max_burst + 1.
void WriteThrottleDecision(std::uint64_t limit, const limits::Decision& decision,
                           RespWriter& writer);

}  // namespace holdfast::resp
