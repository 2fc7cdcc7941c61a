// Drives the simulated Redis clients and checks their replies.
#include "tools/sim/key_load.h"

#include <fmt/core.h>

#include "service/redis_locks/token_counter.h"

namespace holdfast::sim {
namespace {

// A client relies on 950 ms of its 1000 ms TTL.
constexpr Duration kAssumedHoldTime = Millis(950);
constexpr Duration kRedisOperationTimeout = Seconds(8);
constexpr const char* kReleaseAndPublishScript =
    "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) and "
    "redis.call('publish', 'released', ARGV[1])";

}  // namespace

void KeyLoad::Prepare() {
  for (const char* name : {"a", "b", "c", "d"}) {
    StartOperation(redis_clients_.emplace_back(name, site_.size() == 1));
  }
}

void KeyLoad::Schedule(RedisClient& redis, Duration time, const std::function<void()>& action) {
  site_.scheduler().In(time, [this, &redis, generation = redis.generation, action] {
    if (redis.generation == generation && !ending_) {
      action();
    }
  });
}

void KeyLoad::StartOperation(RedisClient& redis) {
  ++redis.generation;
  redis.node = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(site_.size())));
  redis.sent = site_.now();
  if (!IsRunning(redis.node)) {
    return Schedule(redis, Millis(200), [this, &redis] { StartOperation(redis); });
  }
  if (dice_.OneIn(20)) {
    site_.Serve(redis.node, core::Command{"redis", "default", core::AllotToken{"elsewhere"}},
                [](engine::Reply&& /*response*/) {});
  }
  if (dice_.OneIn(60)) {
    site_.Serve(redis.node, core::Command{"admin", "default", core::FlushKeys{}},
                [](engine::Reply&& /*response*/) {});
  }
  const std::string any_holder = redis.key + '#';
  std::vector<std::string_view> arguments;
  if (!redis.key.empty() && dice_.OneIn(3)) {
    redis.operation = Operation::kRead;
    arguments = {"GET", any_holder};
  } else if (dice_.OneIn(6)) {
    redis.operation = Operation::kIncrement;
    arguments = {"INCR", "tokens"};
  } else if (redis.holds_until == BootTime()) {
    redis.operation = Operation::kAcquire;
    redis.key = fmt::format("key{}", dice_.Below(2));
    redis.value = redis.shared.id + std::to_string(redis.generation);
    arguments = {"SET", redis.key, redis.value, "NX", "PX", "1000"};
  } else if (dice_.OneIn(2)) {
    redis.operation = Operation::kExtend;
    arguments = {"SET", redis.key, redis.value, "IFEQ", redis.value, "PX", "1000"};
  } else {
    redis.operation = Operation::kRelease;
    redis.holds_until = {};
    arguments = {"EVAL", kReleaseAndPublishScript, "1", redis.key, redis.value};
  }
  redis.newest_when_sent = newest_[redis.key];
  redis.highest_when_sent = highest_;
  redis_locks::Job job{.client = {"redis", redis.shared.id}};
  job.invocations.emplace_back(*redis_locks::FindCommand(arguments[0]), arguments);
  Schedule(redis, kRedisOperationTimeout, [this, &redis] { StartOperation(redis); });
  Continue(redis, redis.executor.emplace(redis.shared, std::move(job)).Begin());
}

void KeyLoad::Continue(RedisClient& redis, redis_locks::JobExecutor::Next next) {
  using redis_locks::JobExecutor;
  if (next == JobExecutor::Next::kDone) {
    CheckReply(redis, redis.executor->reply());
    return Schedule(redis, dice_.UpTo(Millis(dice_.OneIn(8) ? 1500 : 400)),
                    [this, &redis] { StartOperation(redis); });
  }
  const auto on_reply = [this, &redis, generation = redis.generation](engine::Reply&& response) {
    if (redis.generation == generation) {
      Continue(redis, redis.executor->OnReply(response, site_.now()));
    }
  };
  // Sometimes the front is slow between its read and its change.
  Schedule(redis,
           next == JobExecutor::Next::kRetryAfterDelay
               ? JobExecutor::kRetryDelay
               : dice_.UpTo(Millis(dice_.OneIn(20) ? 1500 : 2)),
           [this, &redis, on_reply] {
             if (IsRunning(redis.node)) {
               site_.Serve(redis.node, redis.executor->BuildRequest(), on_reply);
             }
           });
}

void KeyLoad::CheckReply(RedisClient& redis, const redis_locks::Value& reply) {
  const bool done = reply.text == "OK";
  if (done) {
    redis.holds_until = redis.sent + kAssumedHoldTime;
  }
  if (redis.operation == Operation::kAcquire && !done &&
      !reply.text.starts_with("UNKNOWNOUTCOME")) {
    denied_.insert(redis.value);
  }
  if (redis.operation == Operation::kIncrement && !reply.is_error()) {
    const auto token = static_cast<core::Token>(reply.number);
    if (token <= redis.highest_when_sent || reply.number == redis_locks::kTokenPlaceholder) {
      site_.Violated("I2: INCR returns a token that is not above those before it");
    }
    site_.Count("token drawn by INCR");
  }
  if (done && !granted_.contains(redis.value)) {
    site_.Violated("I5: a key is answered as taken, and the log does not have it");
  }
  if (const auto token = redis_locks::ParseInteger(reply.text);
      redis.operation == Operation::kRead && token &&
      static_cast<core::Token>(*token) < redis.newest_when_sent) {
    site_.Violated(
        "I5: a key is said to be held by a lease whose successor was granted before the question");
  }
}

void KeyLoad::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  for (const core::Outcome& outcome : applied.outcomes) {
    if (const auto* changed = std::get_if<core::KeysChanged>(&outcome)) {
      highest_ = std::max(highest_, changed->token);
    } else if (std::holds_alternative<core::KeysFlushed>(outcome)) {
      flushed_at_ = site_.now();
      site_.Count("keys flushed");
    }
  }
  for (const core::Event& event : applied.events) {
    if (event.kind == core::KeyMessages::kPublished) {
      site_.Count("message published");
    }
    if (!event.of_key || event.kind != core::EventKind::kGranted) {
      continue;
    }
    newest_[event.resource] = event.token;
    highest_ = std::max(highest_, event.token);
    for (const RedisClient& redis : redis_clients_) {
      if (redis.key == event.resource && site_.now() < redis.holds_until &&
          flushed_at_ < redis.holds_until - kAssumedHoldTime) {
        site_.Violated("I7: " + event.resource + " is granted while a Redis client may rely on it");
      }
    }
  }
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    if (const auto* changed = std::get_if<core::KeysChanged>(&applied.outcomes[i]);
        changed != nullptr && changed->done) {
      granted_.insert(std::get<core::ChangeKeys>(batch.commands[i].body).steps.front().value);
      site_.Count(changed->repeated ? "change of keys found made" : "keys changed");
    }
  }
}

// A restored key may have had later holders that the new log does not know.
void KeyLoad::OnStateLost() {
  newest_.clear();
  highest_ = 0;
  for (RedisClient& redis : redis_clients_) {
    redis.newest_when_sent = 0;
    redis.highest_when_sent = 0;
  }
}

void KeyLoad::CheckAtEnd() {
  const std::size_t before = granted_.size();
  if (!site_.RunUntil([&] { return granted_.size() > before; }, Seconds(30))) {
    site_.Violated("liveness: no Redis client gets a lock");
  }
  ending_ = true;
  site_.RunFor(Seconds(1));
  for (const std::string& value : denied_) {
    if (granted_.contains(value)) {
      site_.Violated("I6: a Redis client was told no, and got the lock");
    }
  }
}

}  // namespace holdfast::sim
