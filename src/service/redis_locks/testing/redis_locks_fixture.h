// Runs Redis commands against the core state machine with its invariant checker, in virtual time.
#pragma once

#include <algorithm>
#include <functional>
#include <map>

#include <gmock/gmock.h>

#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/log.h"
#include "service/core/hash.h"
#include "service/redis_locks/connection_state.h"
#include "tools/check/testing/checked_machine.h"

namespace holdfast::redis_locks {

// Returns a reply as text. The items of an array are separated by spaces.
inline std::string TextOf(const Value& value) {  // NOLINT(misc-no-recursion)
  std::string text = value.type <= Value::Type::kNullArray ? "nil"
                     : value.type == Value::Type::kInteger ? std::to_string(value.number)
                                                           : value.text;
  for (const Value& item : value.items) {
    text += (text.empty() ? "" : " ") + TextOf(item);
  }
  return text;
}

class RedisLocks : public ::testing::Test {
 public:
  RedisLocks() { log::SetLevel(log::Level::kNone); }
  ~RedisLocks() override {
    EXPECT_EQ(checked.violation().substr(0, 2), expected_violation) << checked.violation();
  }

  const core::Applied& Apply(std::vector<core::Command> commands, Duration later = {}) {
    const core::Machine& machine = checked.machine();
    return checked.Apply({machine.index() + 1, 1, machine.now() + later, {}, std::move(commands)});
  }
  const core::Outcome& ApplyNative(core::CommandBody body) {
    return Apply({{"p", "default", std::move(body)}}).outcomes[0];
  }
  const core::Outcome& Acquire(const std::string& name, Duration wait = {}) {
    core::Acquire acquire;
    acquire.resource = name;
    acquire.request_id = std::to_string(checked.machine().index());
    acquire.lease_id = Hash128(acquire.request_id);
    acquire.ttl = Seconds(1);
    acquire.wait = wait;
    return ApplyNative(acquire);
  }

  engine::Reply Serve(engine::Request request) {
    if (const auto* query = std::get_if<core::Query>(&request)) {
      if (const auto* read = std::get_if<core::ReadKeys>(query);
          read != nullptr && rejects_long_names &&
          std::any_of(read->resources.begin(), read->resources.end(), [](const std::string& name) {
            return name.size() > kShortLockNameBytesMax;
          })) {
        return {0, InvalidArgument("resource", "at most 255 bytes", "resource is too long")};
      }
      return {0, checked.machine().Answer(*query, checked.machine().now())};
    }
    auto& command = std::get<core::Command>(request);
    if (const Status admitted = checked.machine().Admit(command); !admitted.ok()) {
      return {0, admitted.error()};
    }
    if (auto* change = std::get_if<core::ChangeKeys>(&command.body)) {
      std::exchange(before_next_change, [] {})();
      change->lease_id = Hash128(std::to_string(checked.machine().index()));
    }
    const core::Applied& applied = Apply({command});
    std::copy_if(
        applied.events.begin(), applied.events.end(), std::back_inserter(messages),
        [](const core::Event& event) { return event.kind == core::KeyMessages::kPublished; });
    auto& outcome = const_cast<core::Outcome&>(applied.outcomes[0]);
    return lost_replies-- > 0 ? engine::Reply{0, UnknownOutcomeError("")}
                              : engine::Reply{0, std::move(outcome)};
  }

  std::string Execute(std::initializer_list<std::string_view> arguments,
                      const char* from = "here") {
    ConnectionState& connection = connections[from];
    auto result = connection.Accept({arguments.begin(), arguments.size()}, {"p", from});
    if (Job* job = std::get_if<Job>(&result)) {
      job->now = WallTime(Seconds(1000));
      JobExecutor executor(shared, std::move(*job));
      BootTime now;
      for (auto next = executor.Begin(); next != JobExecutor::Next::kDone;
           now += JobExecutor::kRetryDelay) {
        engine::Reply response = Serve(executor.BuildRequest());
        next = executor.OnReply(response, now);
      }
      connection.OnJobFinished(executor);
      refusal = executor.refusal().reason;
      result = executor.reply();
    }
    return TextOf(std::get<Value>(result));
  }
  std::string Lock(std::string_view key, std::string_view value = "v") {
    return Execute({"SET", key, value, "NX", "PX", "500"});
  }

  check::CheckedMachine checked;
  SharedState shared{"front", true};
  std::map<std::string, ConnectionState> connections;
  // This runs once, between a read and the next change.
  std::function<void()> before_next_change = [] {};
  int lost_replies = 0;
  bool rejects_long_names = false;  // Servers of earlier releases do.
  std::string expected_violation;
  Refusal refusal = Refusal::kNone;  // This is that of the last job.
  std::vector<core::Event> messages;
};

}  // namespace holdfast::redis_locks
