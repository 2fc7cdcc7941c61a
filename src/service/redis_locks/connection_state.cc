// Handles transactions, SELECT and subscriptions, and orders the commands of one Redis connection.
#include "service/redis_locks/connection_state.h"

#include <array>

#include "common/base/check.h"

namespace holdfast::redis_locks {
namespace {

constexpr std::size_t kMaxBusyKeys = 256;
constexpr std::size_t kMaxQueuedCommands = 100;
constexpr std::size_t kMaxQueuedBytes = std::size_t{256} << 10U;

// The part after '#' is ignored, because KEY#VALUE reads KEY.
std::size_t HashKey(std::string_view key) {
  return std::hash<std::string_view>()(key.substr(0, key.find('#')));
}

Arguments GetJobKeys(const Job& job) {
  return job.type == Job::Type::kCommand ? job.invocations.front().keys() : Arguments();
}

std::optional<KeyspaceWalk::Type> FindWalkType(std::string_view name) {
  using Type = KeyspaceWalk::Type;
  constexpr auto kWalks =
      std::to_array<std::pair<std::string_view, Type>>({{"SCAN", Type::kScan},
                                                        {"KEYS", Type::kKeys},
                                                        {"DBSIZE", Type::kCount},
                                                        {"FLUSHDB", Type::kFlush}});
  for (const auto& [known, type] : kWalks) {
    if (name == known) {
      return type;
    }
  }
  return std::nullopt;
}

const ConnectionState::StateCommand* FindStateCommand(std::string_view name) {
  for (const ConnectionState::StateCommand& state_command : ConnectionState::StateCommands()) {
    if (EqualsKeyword(name, state_command.name)) {
      return &state_command;
    }
  }
  return nullptr;
}

}  // namespace

std::span<const ConnectionState::StateCommand> ConnectionState::StateCommands() {
  static constexpr auto kStateCommands = std::to_array<StateCommand>({{"SELECT", 2},
                                                                      {"WATCH", -2},
                                                                      {"UNWATCH", 1},
                                                                      {"MULTI", 1},
                                                                      {"EXEC", 1},
                                                                      {"DISCARD", 1},
                                                                      {"SUBSCRIBE", -2},
                                                                      {"UNSUBSCRIBE", -1},
                                                                      {"PSUBSCRIBE", -2},
                                                                      {"PUNSUBSCRIBE", -1},
                                                                      {"SCAN", -2},
                                                                      {"KEYS", 2},
                                                                      {"DBSIZE", 1},
                                                                      {"FLUSHDB", -1}});
  return kStateCommands;
}

bool ConnectionState::Handles(std::string_view name) const {
  return queued_.has_value() ? !EqualsKeyword(name, "QUIT")
                             : FindCommand(name) != nullptr || FindStateCommand(name) != nullptr;
}

bool ConnectionState::MustWait(Arguments arguments) const {
  if (running_ == 0) {
    return false;
  }
  const Command* command = FindCommand(arguments[0]);
  const Arguments keys = command == nullptr ? Arguments() : GetKeyArguments(*command, arguments);
  return keys.empty() || busy_keys_.empty() || busy_keys_.size() >= kMaxBusyKeys ||
         std::any_of(keys.begin(), keys.end(), [&](std::string_view key) {
           return std::find(busy_keys_.begin(), busy_keys_.end(), HashKey(key)) != busy_keys_.end();
         });
}

std::variant<Value, Job> ConnectionState::Accept(Arguments arguments, ClientIdentity client) {
  std::variant<Value, Job> result = Dispatch(arguments);
  if (Job* job = std::get_if<Job>(&result)) {
    job->database = database_;
    job->client = std::move(client);
    job->last_lock = &last_lock_;
    ++running_;
    for (const std::string_view key : GetJobKeys(*job)) {
      busy_keys_.push_back(HashKey(key));
    }
  } else if (queued_.has_value() && std::get<Value>(result).is_error()) {
    transaction_failed_ = true;
  }
  return result;
}

void ConnectionState::OnJobFinished(const JobExecutor& executor) {
  const Job& job = executor.job();
  --running_;
  for (const std::string_view key : GetJobKeys(job)) {
    busy_keys_.erase(std::find(busy_keys_.begin(), busy_keys_.end(), HashKey(key)));
  }
  executor.UpdateLastLock(last_lock_);
  if (job.type == Job::Type::kWatch) {
    watched_.insert(job.watched.begin(), job.watched.end());
    watch_failed_ = watch_failed_ || executor.reply().is_error();
  } else if (job.type == Job::Type::kQueuedScript) {
    transaction_failed_ = transaction_failed_ || executor.reply().is_error();
  }
}

std::variant<Value, Job> ConnectionState::Dispatch(Arguments arguments) {
  const Command* command = FindCommand(arguments[0]);
  const StateCommand* state_command = command == nullptr ? FindStateCommand(arguments[0]) : nullptr;
  if (auto arity_error = CheckArity(command != nullptr         ? command->arity
                                    : state_command != nullptr ? state_command->arity
                                                               : -1,
                                    arguments)) {
    return *arity_error;
  }
  const std::string_view name = state_command == nullptr ? "" : state_command->name;
  if (name == "EXEC" || name == "DISCARD") {
    return EndTransaction(name == "EXEC");
  }
  Job job;
  job.uses_scripts = command != nullptr && command->keys == Command::Keys::kScript;
  if (queued_.has_value()) {
    if (Value queued = Enqueue(command, arguments); queued.is_error() || !job.uses_scripts) {
      return queued;
    }
    job.type = Job::Type::kQueuedScript;
    return job;
  }
  if (command != nullptr) {
    job.invocations.emplace_back(*command, arguments);
    return job;
  }
  return RunStateCommand(name, arguments.subspan(1));
}

std::variant<Value, Job> ConnectionState::RunStateCommand(std::string_view name,
                                                          Arguments arguments) {
  if (const std::optional<KeyspaceWalk::Type> type = FindWalkType(name)) {
    Job job{.type = Job::Type::kWalk, .walk = std::make_unique<KeyspaceWalk>(*type)};
    if (std::optional<Value> failure = job.walk->ParseOptions(arguments)) {
      return *failure;
    }
    return job;
  }
  if (name == "WATCH") {
    return Watch(arguments);
  }
  if (name == "SELECT") {
    return Select(arguments[0]);
  }
  if (name == "SUBSCRIBE" || name == "PSUBSCRIBE") {
    return Subscribe(arguments, name == "PSUBSCRIBE");
  }
  if (name == "UNSUBSCRIBE" || name == "PUNSUBSCRIBE") {
    return subscriptions_.Remove(arguments, name == "PUNSUBSCRIBE");
  }
  if (name == "MULTI") {
    queued_.emplace();
  } else {
    HF_CHECK(name == "UNWATCH", "every state command is handled");
    watched_.clear();
    watch_failed_ = false;
  }
  return Value::Ok();
}

std::variant<Value, Job> ConnectionState::Watch(Arguments keys) {
  if (watched_.size() + keys.size() > core::kKeysAtOnceMax) {
    watch_failed_ = true;
    return Value::Error(kTooManyKeysError, Refusal::kLimit);
  }
  Job job{.type = Job::Type::kWatch};
  for (const std::string_view key : keys) {
    job.watched.try_emplace(std::string(key));
  }
  return job;
}

Value ConnectionState::Enqueue(const Command* command, Arguments arguments) {
  if (command == nullptr) {
    return Value::Error("ERR unknown command '" + std::string(arguments[0].substr(0, 64)) +
                            "' in a transaction, which accepts only the commands for Redis locks",
                        Refusal::kUnknownCommand);
  }
  Invocation invocation(*command, arguments);
  std::size_t bytes = invocation.bytes();
  for (const Invocation& queued : *queued_) {
    bytes += queued.bytes();
  }
  if (queued_->size() == kMaxQueuedCommands || bytes > kMaxQueuedBytes) {
    return Value::Error("ERR a transaction is limited to 100 commands and 256 KiB",
                        Refusal::kLimit);
  }
  queued_->push_back(std::move(invocation));
  return {Value::Type::kStatus, 0, "QUEUED"};
}

std::variant<Value, Job> ConnectionState::EndTransaction(bool run) {
  if (!queued_.has_value()) {
    return Value::Error(run ? "ERR EXEC without MULTI" : "ERR DISCARD without MULTI");
  }
  Job job{.type = Job::Type::kTransaction,
          .invocations = *std::exchange(queued_, std::nullopt),
          .watched = std::exchange(watched_, {})};
  const bool aborted = transaction_failed_ || watch_failed_;
  transaction_failed_ = watch_failed_ = false;
  if (!run || aborted) {
    return run ? Value::Error("EXECABORT Transaction discarded because of previous errors.",
                              Refusal::kNone)
               : Value::Ok();
  }
  return job;
}

Value ConnectionState::Select(std::string_view argument) {
  const std::int64_t database = ParseInteger(argument).value_or(-1);
  if (database < 0 || database >= core::kRedisDatabases) {
    return Value::Error("ERR DB index is out of range");
  }
  // A transaction cannot span databases.
  watch_failed_ = watch_failed_ || (database != database_ && !watched_.empty());
  if (std::exchange(database_, database) != database) {
    last_lock_ = {};
  }
  return Value::Ok();
}

std::variant<Value, Job> ConnectionState::Subscribe(Arguments names, bool are_patterns) {
  Value replies = subscriptions_.Add(names, are_patterns, database_);
  if (replies.is_error()) {
    return replies;
  }
  Job job{.type = Job::Type::kSubscribe,
          .subscribing = std::make_unique<Job::Subscribing>(Job::Subscribing{std::move(replies)})};
  for (const std::string_view name : are_patterns ? Arguments() : names) {
    job.subscribing->channels.emplace_back(name);
  }
  return job;
}

}  // namespace holdfast::redis_locks
