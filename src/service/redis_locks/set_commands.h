// The commands that give a key a value: SET with its options, MSET, SETNX and MSETNX.
#pragma once

#include "service/redis_locks/commands.h"

namespace holdfast::redis_locks {

// Says how an argument gives an expiry.
struct ExpiryFormat {
  std::int64_t unit_millis = 1;
  bool is_absolute = false;  // It counts from the Unix epoch.
};

// Returns the milliseconds from now until an expiry, which are 0 if it has passed.
std::int64_t MillisUntil(std::int64_t count, ExpiryFormat format, WallTime now);
// Converts milliseconds to the TTL of a lock, or returns an error reply.
std::optional<Value> ToTtl(std::int64_t millis, Duration& ttl);
// Returns an error reply unless a lock can have this key and this value.
std::optional<Value> ValidateKeyAndValue(WorkingSet::Key key, std::string_view value);

// Symfony Lock sets this key for a millisecond to find out whether a script may write after TIME.
// The write is ignored, so that it needs neither a right nor a commit.
inline bool IsSymfonyProbe(std::string_view key) {
  return key.ends_with("symfony_check_support_time");
}

Value Set(CommandContext& context, Arguments arguments);
Value SetAll(CommandContext& context, Arguments arguments);
Value SetAllIfAbsent(CommandContext& context, Arguments arguments);

}  // namespace holdfast::redis_locks
