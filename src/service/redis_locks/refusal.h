// The reasons for which a Redis command is refused. Many lock libraries take any refusal for "the
// lock is held", so a front counts and logs each one. docs/reference/redis.md lists them.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace holdfast::redis_locks {

enum class Refusal : std::uint8_t {
  kNone,
  kOtherAddress,
  kOtherIdentity,
  kNativeLock,
  kNotExtendable,
  kLockLost,
  kExpiry,
  kKeyOrValue,
  kUnconditionalWrite,
  kLimit,
  kGrantsBlocked,
  kFencingRequired,
  kDenied,
  kUnavailable,
  kScriptError,
  kUnknownCommand,
  kInvalidCommand,
  kMessagesLost,
};

// These are the values of the metric's label, in the order of the reasons.
inline constexpr auto kRefusalNames = std::to_array<std::string_view>(
    {"", "other_address", "other_identity", "native_lock", "not_extendable", "lock_lost", "expiry",
     "key_or_value", "unconditional_write", "limit", "grants_blocked", "fencing_required", "denied",
     "unavailable", "script_error", "unknown_command", "invalid_command", "messages_lost"});
static_assert(kRefusalNames.size() == static_cast<std::size_t>(Refusal::kMessagesLost) + 1);

// Describes one refusal. All texts may come from the client.
struct RefusalNote {
  Refusal reason = Refusal::kNone;
  std::string detail = {};
  std::string resource = {};  // This is the escaped name of the key, if one is known.
};

// Says who was refused.
struct RefusedClient {
  std::string_view principal;
  std::string_view owner;
  std::int64_t database = 0;
};

}  // namespace holdfast::redis_locks
