// Handles transactions, SELECT and subscriptions, and orders the commands of one Redis connection.
#include "service/redis_locks/connection_state.h"

#include <array>

namespace holdfast::redis_locks {
namespace {

constexpr std::size_t kMaxBusyKeys = 256;
constexpr std::size_t kMaxQueuedCommands = 100;
constexpr std::size_t kMaxQueuedBytes = std::size_t{256} << 10U;
constexpr std::size_t kMaxChannels = 64;

// The part after '#' is ignored, because KEY#VALUE reads KEY.
std::size_t HashKey(std::string_view key) {
  return std::hash<std::string_view>()(key.substr(0, key.find('#')));
}

Arguments GetJobKeys(const Job& job) {
  return job.type == Job::Type::kCommand ? job.invocations.front().keys() : Arguments();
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
                                                                      {"UNSUBSCRIBE", -1}});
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
  if (name == "WATCH") {
    if (watched_.size() + arguments.size() - 1 > core::kKeysAtOnceMax) {
      watch_failed_ = true;
      return Value::Error(kTooManyKeysError);
    }
    job.type = Job::Type::kWatch;
    for (const std::string_view key : arguments.subspan(1)) {
      job.watched.try_emplace(std::string(key));
    }
    return job;
  }
  if (name == "MULTI") {
    queued_.emplace();
  } else if (name == "UNWATCH") {
    watched_.clear();
    watch_failed_ = false;
  } else {
    return name == "SELECT" ? Select(arguments[1])
                            : Subscribe(arguments.subspan(1), name == "SUBSCRIBE");
  }
  return Value::Ok();
}

Value ConnectionState::Enqueue(const Command* command, Arguments arguments) {
  if (command == nullptr) {
    return Value::Error("ERR unknown command '" + std::string(arguments[0].substr(0, 64)) +
                        "' in a transaction, which accepts only the commands for Redis locks");
  }
  Invocation invocation(*command, arguments);
  std::size_t bytes = invocation.bytes();
  for (const Invocation& queued : *queued_) {
    bytes += queued.bytes();
  }
  if (queued_->size() == kMaxQueuedCommands || bytes > kMaxQueuedBytes) {
    return Value::Error("ERR a transaction is limited to 100 commands and 256 KiB");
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
    return run ? Value::Error("EXECABORT Transaction discarded because of previous errors.")
               : Value::Ok();
  }
  return job;
}

Value ConnectionState::Select(std::string_view argument) {
  const std::int64_t database = ParseInteger(argument).value_or(-1);
  if (database < 0 || database >= kDatabases) {
    return Value::Error("ERR DB index is out of range");
  }
  // A transaction cannot span databases.
  watch_failed_ = watch_failed_ || (database != database_ && !watched_.empty());
  database_ = database;
  return Value::Ok();
}

// Subscriptions are only acknowledged. Nothing is ever published.
Value ConnectionState::Subscribe(Arguments channels, bool is_subscribe) {
  if (is_subscribe && channels_.size() + channels.size() > kMaxChannels) {
    return Value::Error("ERR a connection can subscribe to at most 64 channels");
  }
  Value replies{Value::Type::kPushes};
  const auto add_reply = [&](const Value& channel) {
    replies.items.push_back(Value::Array({Value::Bytes(is_subscribe ? "subscribe" : "unsubscribe"),
                                          channel, Value::Integer(std::ssize(channels_))}));
  };
  for (const std::string& channel :
       channels.empty() ? std::vector<std::string>(channels_.begin(), channels_.end())
                        : std::vector<std::string>(channels.begin(), channels.end())) {
    if (is_subscribe) {
      channels_.insert(channel);
    } else {
      channels_.erase(channel);
    }
    add_reply(Value::Bytes(channel));
  }
  if (replies.items.empty()) {
    add_reply(Value());
  }
  return replies;
}

}  // namespace holdfast::redis_locks
