// Implements SUBSCRIBE, PSUBSCRIBE and their opposites, and formats messages.
#include "service/redis_locks/subscriptions.h"

#include "common/base/lock_name.h"
#include "service/redis_locks/glob.h"

namespace holdfast::redis_locks {
namespace {

constexpr std::size_t kMaxSubscriptions = 64;

}  // namespace

engine::WatchFilter Subscription::FilterIn(std::string name_space) const {
  return {.name_space = std::move(name_space),
          .prefix = is_pattern ? LockPrefixOfGlob(name) : LockNameOfKey(name),
          .exact = !is_pattern,
          .topic = engine::WatchTopic::kMessages};
}

std::optional<Value> Subscription::PushFor(const core::Event& message) const {
  const std::string channel = KeyOfLockName(message.resource);
  if (is_pattern && !MatchesGlob(name, channel)) {
    return std::nullopt;
  }
  Value push = is_pattern ? Value::Array({Value::Bytes("pmessage"), Value::Bytes(name)})
                          : Value::Array({Value::Bytes("message")});
  push.items.push_back(Value::Bytes(channel));
  push.items.push_back(Value::Bytes(message.value));
  return Value{Value::Type::kPushes, 0, {}, {std::move(push)}};
}

Value Subscriptions::Acknowledge(const char* kind, Value name) const {
  return Value::Array({Value::Bytes(kind), std::move(name), Value::Integer(std::ssize(all_))});
}

Value Subscriptions::Add(Arguments names, bool are_patterns, std::int64_t database) {
  if (all_.size() + names.size() > kMaxSubscriptions) {
    return Value::Error("ERR a connection can subscribe to at most 64 channels and patterns",
                        Refusal::kLimit);
  }
  if (are_patterns && std::any_of(names.begin(), names.end(), IsGlobTooLong)) {
    return Value::Error(kGlobTooLongError, Refusal::kLimit);
  }
  Value replies{Value::Type::kPushes};
  for (const std::string_view name : names) {
    all_.try_emplace({are_patterns, std::string(name)}, database);
    replies.items.push_back(
        Acknowledge(are_patterns ? "psubscribe" : "subscribe", Value::Bytes(name)));
  }
  return replies;
}

Value Subscriptions::Remove(Arguments names, bool are_patterns) {
  std::vector<std::string> ending(names.begin(), names.end());
  for (const auto& [subscription, database] : all_) {
    if (names.empty() && subscription.is_pattern == are_patterns) {
      ending.push_back(subscription.name);
    }
  }
  const char* kind = are_patterns ? "punsubscribe" : "unsubscribe";
  Value replies{Value::Type::kPushes};
  for (const std::string& name : ending) {
    all_.erase({are_patterns, name});
    replies.items.push_back(Acknowledge(kind, Value::Bytes(name)));
  }
  if (replies.items.empty()) {
    replies.items.push_back(Acknowledge(kind, Value()));
  }
  return replies;
}

}  // namespace holdfast::redis_locks
