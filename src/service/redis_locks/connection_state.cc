#include "service/redis_locks/connection_state.h"

#include <array>

namespace holdfast::redis_locks {
namespace {

constexpr std::size_t kBusyKeysMax = 256;
constexpr std::size_t kQueuedMax = 100;
constexpr std::size_t kQueuedBytesMax = std::size_t{256} << 10U;
constexpr std::size_t kChannelsMax = 64;

// KEY#VALUE reads KEY.
std::size_t MarkOf(std::string_view key) {
  return std::hash<std::string_view>()(key.substr(0, key.find('#')));
}

Words KeysOfJob(const Job& job) {
  return job.is == Job::Is::kCommand ? job.lines.front().keys() : Words();
}

const Dialogue::Verb* FindVerb(std::string_view name) {
  for (const Dialogue::Verb& verb : Dialogue::Verbs()) {
    if (IsWord(name, verb.name)) {
      return &verb;
    }
  }
  return nullptr;
}

}  // namespace

std::span<const Dialogue::Verb> Dialogue::Verbs() {
  static constexpr auto kVerbs = std::to_array<Verb>({{"SELECT", 2},
                                                      {"WATCH", -2},
                                                      {"UNWATCH", 1},
                                                      {"MULTI", 1},
                                                      {"EXEC", 1},
                                                      {"DISCARD", 1},
                                                      {"SUBSCRIBE", -2},
                                                      {"UNSUBSCRIBE", -1}});
  return kVerbs;
}

bool Dialogue::Takes(std::string_view name) const {
  return queued_.has_value() ? !IsWord(name, "QUIT")
                             : FindCommand(name) != nullptr || FindVerb(name) != nullptr;
}

bool Dialogue::MustWait(Words words) const {
  if (running_ == 0) {
    return false;
  }
  const Command* command = FindCommand(words[0]);
  const Words keys = command == nullptr ? Words() : KeysOf(*command, words);
  return keys.empty() || busy_.empty() || busy_.size() >= kBusyKeysMax ||
         std::any_of(keys.begin(), keys.end(), [&](std::string_view key) {
           return std::find(busy_.begin(), busy_.end(), MarkOf(key)) != busy_.end();
         });
}

std::variant<Value, Job> Dialogue::Take(Words words, Asker asker) {
  std::variant<Value, Job> taken = Decide(words);
  if (Job* job = std::get_if<Job>(&taken)) {
    job->database = database_;
    job->asker = std::move(asker);
    ++running_;
    for (const std::string_view key : KeysOfJob(*job)) {
      busy_.push_back(MarkOf(key));
    }
  } else if (queued_.has_value() && std::get<Value>(taken).failed()) {
    spoiled_ = true;
  }
  return taken;
}

void Dialogue::Finished(const Exchange& exchange) {
  const Job& job = exchange.job();
  --running_;
  for (const std::string_view key : KeysOfJob(job)) {
    busy_.erase(std::find(busy_.begin(), busy_.end(), MarkOf(key)));
  }
  if (job.is == Job::Is::kWatch) {
    watched_.insert(job.watched.begin(), job.watched.end());
    watch_failed_ = watch_failed_ || exchange.answer().failed();
  } else if (job.is == Job::Is::kQueuedScript) {
    spoiled_ = spoiled_ || exchange.answer().failed();
  }
}

std::variant<Value, Job> Dialogue::Decide(Words words) {
  const Command* command = FindCommand(words[0]);
  const Verb* verb = command == nullptr ? FindVerb(words[0]) : nullptr;
  if (auto wrong = CheckArity(command != nullptr ? command->arity
                              : verb != nullptr  ? verb->arity
                                                 : -1,
                              words)) {
    return *wrong;
  }
  const std::string_view name = verb == nullptr ? "" : verb->name;
  if (name == "EXEC" || name == "DISCARD") {
    return EndTransaction(name == "EXEC");
  }
  Job job;
  job.uses_scripts = command != nullptr && command->keys == Command::Keys::kOfScript;
  if (queued_.has_value()) {
    if (Value queued = Enqueue(command, words); queued.failed() || !job.uses_scripts) {
      return queued;
    }
    job.is = Job::Is::kQueuedScript;
    return job;
  }
  if (command != nullptr) {
    job.lines.emplace_back(*command, words);
    return job;
  }
  if (name == "WATCH") {
    if (watched_.size() + words.size() - 1 > core::kKeysAtOnceMax) {
      watch_failed_ = true;
      return Value::Error(kTooManyKeys);
    }
    job.is = Job::Is::kWatch;
    for (const std::string_view key : words.subspan(1)) {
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
    return name == "SELECT" ? Select(words[1]) : Subscribe(words.subspan(1), name == "SUBSCRIBE");
  }
  return Value::Ok();
}

Value Dialogue::Enqueue(const Command* command, Words words) {
  if (command == nullptr) {
    return Value::Error("ERR unknown command '" + std::string(words[0].substr(0, 64)) +
                        "' in a transaction, which takes only the commands of Redis locks");
  }
  Line line(*command, words);
  std::size_t bytes = line.bytes();
  for (const Line& queued : *queued_) {
    bytes += queued.bytes();
  }
  if (queued_->size() == kQueuedMax || bytes > kQueuedBytesMax) {
    return Value::Error("ERR a transaction has at most 100 commands and 256 KiB");
  }
  queued_->push_back(std::move(line));
  return {Value::Is::kStatus, 0, "QUEUED"};
}

std::variant<Value, Job> Dialogue::EndTransaction(bool run) {
  if (!queued_.has_value()) {
    return Value::Error(run ? "ERR EXEC without MULTI" : "ERR DISCARD without MULTI");
  }
  Job job{.is = Job::Is::kTransaction,
          .lines = *std::exchange(queued_, std::nullopt),
          .watched = std::exchange(watched_, {})};
  const bool spoiled = spoiled_ || watch_failed_;
  spoiled_ = watch_failed_ = false;
  if (!run || spoiled) {
    return run ? Value::Error("EXECABORT Transaction discarded because of previous errors.")
               : Value::Ok();
  }
  return job;
}

Value Dialogue::Select(std::string_view word) {
  const std::int64_t database = IntegerOf(word).value_or(-1);
  if (database < 0 || database >= kDatabases) {
    return Value::Error("ERR DB index is out of range");
  }
  // A transaction is about one database.
  watch_failed_ = watch_failed_ || (database != database_ && !watched_.empty());
  database_ = database;
  return Value::Ok();
}

// Nothing is ever published.
Value Dialogue::Subscribe(Words channels, bool joins) {
  if (joins && channels_.size() + channels.size() > kChannelsMax) {
    return Value::Error("ERR a connection subscribes to at most 64 channels");
  }
  Value all{Value::Is::kPushes};
  const auto tell = [&](const Value& channel) {
    all.items.push_back(Value::Array({Value::Bytes(joins ? "subscribe" : "unsubscribe"), channel,
                                      Value::Integer(std::ssize(channels_))}));
  };
  for (const std::string& channel :
       channels.empty() ? std::vector<std::string>(channels_.begin(), channels_.end())
                        : std::vector<std::string>(channels.begin(), channels.end())) {
    if (joins) {
      channels_.insert(channel);
    } else {
      channels_.erase(channel);
    }
    tell(Value::Bytes(channel));
  }
  if (all.items.empty()) {
    tell(Value());
  }
  return all;
}

}  // namespace holdfast::redis_locks
