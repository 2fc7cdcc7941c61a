// Implements the sorted-set commands of Symfony Lock's scripts.
#include "service/redis_locks/sorted_sets.h"

#include <array>

#include "service/redis_locks/set_commands.h"

namespace holdfast::redis_locks {
namespace {

constexpr std::string_view kWriteMember = "__write__";
// A set has this prefix while it lacks kWriteMember, which is possible only within a script.
constexpr std::string_view kSharedSetPrefix = "holdfast:zset-shared:";

struct LockSet {
  WorkingSet::Key key = WorkingSet::kNoLock;
  bool exists = false;
  bool is_exclusive = false;
  std::string holder = {};
  std::int64_t score = 0;

  std::int64_t size() const { return !exists ? 0 : is_exclusive ? 2 : 1; }
  std::string ToValue() const {
    return std::string(is_exclusive ? kSortedSetPrefix : kSharedSetPrefix) + holder;
  }
};

Value NotALockSetError() {
  return Value::Error(
      "ERR Holdfast stores only the sorted sets of Symfony's exclusive locks; shared locks, "
      "semaphores and other sets are not supported",
      Refusal::kUnknownCommand);
}

// Reads the set that the first argument names, and passes it to the command.
template <Value (*kRun)(CommandContext&, Arguments, LockSet&)>
Value WithLockSet(CommandContext& context, Arguments arguments) {
  WorkingSet& working_set = context.working_set;
  LockSet set{working_set.Find(arguments[1])};
  set.exists = working_set.Exists(set.key);
  if (set.exists) {
    if (!IsSortedSet(working_set, set.key)) {
      return Value::Error("WRONGTYPE Operation against a key holding the wrong kind of value");
    }
    const std::string value = working_set.Peek(set.key);
    set.is_exclusive = value.starts_with(kSortedSetPrefix);
    set.holder = value.substr((set.is_exclusive ? kSortedSetPrefix : kSharedSetPrefix).size());
    // A lock that is held must not look expired in its last millisecond.
    set.score = ToMillis(context.now.time_since_epoch()) +
                std::max<std::int64_t>(ToMillis(working_set.TimeToLive(set.key)), 1);
  }
  return kRun(context, arguments, set);
}

// Naming the holder's token gives the right to change the lock, as naming a value does.
bool IsHolder(CommandContext& context, const LockSet& set, std::string_view member) {
  return set.exists && member == set.holder && context.working_set.Equals(set.key, set.ToValue());
}

// Returns whether the set's score is within the bounds, or nothing if one is not a number.
std::optional<bool> IsScoreWithin(const LockSet& set, std::string_view min, std::string_view max) {
  const auto parse = [](std::string_view bound) {
    return bound == "-inf" ? INT64_MIN : bound == "+inf" ? INT64_MAX : ParseInteger(bound);
  };
  const std::optional<std::int64_t> low = parse(min);
  const std::optional<std::int64_t> high = parse(max);
  return low && high ? std::optional(*low <= set.score && set.score <= *high) : std::nullopt;
}

Value AddMember(CommandContext& context, Arguments arguments, LockSet& set) {
  const std::string_view member = arguments[3];
  const bool is_write = member == kWriteMember;
  const std::int64_t millis =
      MillisUntil(ParseInteger(arguments[2]).value_or(0), {.is_absolute = true}, context.now);
  if (millis == 0 || (set.exists ? !is_write && !IsHolder(context, set, member) : is_write)) {
    return NotALockSetError();
  }
  const std::int64_t size_before = set.size();
  set.holder = set.exists ? set.holder : member;
  set.is_exclusive = set.is_exclusive || is_write;
  set.exists = true;
  Duration ttl{};
  std::optional<Value> failure = ValidateKeyAndValue(set.key, set.ToValue());
  failure = failure ? failure : ToTtl(millis, ttl);
  if (failure) {
    return *failure;
  }
  return context.working_set.Put(set.key, set.ToValue(), ttl)
             ? Value::Integer(set.size() - size_before)
             : Value::Error("ERR the lock belongs to another client");
}

// Removing the holder releases the lock, so "__write__" goes with it.
Value RemoveMember(CommandContext& context, Arguments arguments, LockSet& set) {
  WorkingSet& working_set = context.working_set;
  bool removed = IsHolder(context, set, arguments[2]) && working_set.Erase(set.key);
  if (arguments[2] == kWriteMember && std::exchange(set.is_exclusive, false)) {
    removed = working_set.PutKeepingTtl(set.key, set.ToValue());
  }
  return Value::Integer(removed ? 1 : 0);
}

Value GetScore(CommandContext& context, Arguments arguments, LockSet& set) {
  const bool is_member =
      arguments[2] == kWriteMember ? set.is_exclusive : IsHolder(context, set, arguments[2]);
  return is_member ? Value::Bytes(std::to_string(set.score)) : Value();
}

Value CountByScore(CommandContext& /*context*/, Arguments arguments, LockSet& set) {
  const std::optional<bool> within = IsScoreWithin(set, arguments[2], arguments[3]);
  return within ? Value::Integer(*within ? set.size() : 0) : NotAnIntegerError();
}

Value RemoveByScore(CommandContext& context, Arguments arguments, LockSet& set) {
  const Value count = CountByScore(context, arguments, set);
  return count.number > 0 && !context.working_set.Erase(set.key) ? Value::Integer(0) : count;
}

// Returns the member with the highest score. Both have the same one, so it is the holder.
Value GetLastMember(CommandContext& context, Arguments arguments, LockSet& set) {
  if (arguments[2] != "0" || arguments[3] != "0" || !EqualsKeyword(arguments[4], "WITHSCORES")) {
    return Value::Error("ERR syntax error; accepted: ZREVRANGE key 0 0 WITHSCORES");
  }
  if (!IsHolder(context, set, set.holder)) {
    return Value::Array();
  }
  return Value::Array({Value::Bytes(set.holder), Value::Bytes(std::to_string(set.score))});
}

}  // namespace

std::span<const Command> SortedSetCommands() {
  constexpr Command::Keys kFirst = Command::Keys::kFirst;
  static constexpr auto kCommands = std::to_array<Command>({
      {"ZADD", 4, kFirst, WithLockSet<AddMember>},
      {"ZCOUNT", 4, kFirst, WithLockSet<CountByScore>},
      {"ZREM", 3, kFirst, WithLockSet<RemoveMember>},
      {"ZREMRANGEBYSCORE", 4, kFirst, WithLockSet<RemoveByScore>},
      {"ZREVRANGE", 5, kFirst, WithLockSet<GetLastMember>},
      {"ZSCORE", 3, kFirst, WithLockSet<GetScore>},
  });
  return kCommands;
}

bool IsSortedSet(const WorkingSet& working_set, WorkingSet::Key key) {
  const std::string value = working_set.Peek(key);
  return value.starts_with(kSortedSetPrefix) || value.starts_with(kSharedSetPrefix);
}

std::optional<Value> CheckSortedSetsAreExclusive(const WorkingSet& working_set) {
  return working_set.SetsValueWithPrefix(kSharedSetPrefix) ? std::optional(NotALockSetError())
                                                           : std::nullopt;
}

}  // namespace holdfast::redis_locks
