#include "tools/sim/key_load.h"

#include <fmt/core.h>

namespace holdfast::sim {
namespace {

constexpr Duration kKeyBelieved = Millis(950);  // of 1000
constexpr Duration kConnectionLost = Seconds(8);

}  // namespace

void KeyLoad::Prepare() {
  for (int node = 0; !prepared_; node = (node + 1) % site_.size()) {
    site_.Serve(node,
                core::Command{"admin", "", core::SetFeatureLevel{core::KeyMessages::kFirstLevel}},
                [this](engine::Reply&& reply) {
                  prepared_ = prepared_ || std::holds_alternative<core::Outcome>(reply.answer);
                });
    site_.RunFor(Millis(500));
  }
  for (const char* name : {"a", "b", "c", "d"}) {
    Begin(lockers_.emplace_back(name, site_.size() == 1));
  }
}

void KeyLoad::Later(Locker& locker, Duration time, const std::function<void()>& act) {
  site_.scheduler().In(time, [this, &locker, turn = locker.turn, act] {
    if (locker.turn == turn && !ending_) {
      act();
    }
  });
}

void KeyLoad::Begin(Locker& locker) {
  ++locker.turn;
  locker.node = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(site_.size())));
  locker.sent = site_.now();
  if (!Runs(locker.node)) {
    return Later(locker, Millis(200), [this, &locker] { Begin(locker); });
  }
  if (dice_.OneIn(20)) {
    site_.Serve(locker.node, core::Command{"redis", "default", core::AllotToken{"elsewhere"}},
                [](engine::Reply&& /*reply*/) {});
  }
  const std::string any_holder = locker.key + '#';
  std::vector<std::string_view> words;
  if (!locker.key.empty() && dice_.OneIn(3)) {
    locker.does = Does::kLook;
    words = {"GET", any_holder};
  } else if (locker.believes_until == BootTime()) {
    locker.does = Does::kTake;
    locker.key = fmt::format("key{}", dice_.Below(2));
    locker.value = locker.desk.id + std::to_string(locker.turn);
    words = {"SET", locker.key, locker.value, "NX", "PX", "1000"};
  } else if (dice_.OneIn(2)) {
    locker.does = Does::kExtend;
    words = {"SET", locker.key, locker.value, "IFEQ", locker.value, "PX", "1000"};
  } else {
    locker.does = Does::kRelease;
    locker.believes_until = {};
    words = {"EVAL", "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1])",
             "1", locker.key, locker.value};
  }
  locker.newest_when_sent = newest_[locker.key];
  redis_locks::Job job{.asker = {"redis", locker.desk.id}};
  job.lines.emplace_back(*redis_locks::FindCommand(words[0]), words);
  Later(locker, kConnectionLost, [this, &locker] { Begin(locker); });
  Proceed(locker, locker.exchange.emplace(locker.desk, std::move(job)).Begin());
}

void KeyLoad::Proceed(Locker& locker, redis_locks::Exchange::Next next) {
  using redis_locks::Exchange;
  if (next == Exchange::Next::kAnswer) {
    Judge(locker, locker.exchange->answer());
    return Later(locker, dice_.UpTo(Millis(dice_.OneIn(8) ? 1500 : 400)),
                 [this, &locker] { Begin(locker); });
  }
  const auto on_reply = [this, &locker, turn = locker.turn](engine::Reply&& reply) {
    if (locker.turn == turn) {
      Proceed(locker, locker.exchange->OnReply(reply, site_.now()));
    }
  };
  // Now and then the front is slow between its read and its change.
  Later(locker,
        next == Exchange::Next::kPauseAndAsk ? Exchange::kPause
                                             : dice_.UpTo(Millis(dice_.OneIn(20) ? 1500 : 2)),
        [this, &locker, on_reply] {
          if (Runs(locker.node)) {
            site_.Serve(locker.node, locker.exchange->Question(), on_reply);
          }
        });
}

void KeyLoad::Judge(Locker& locker, const redis_locks::Value& answer) {
  const bool done = answer.text == "OK";
  if (done) {
    locker.believes_until = locker.sent + kKeyBelieved;
  }
  if (locker.does == Does::kTake && !done && !answer.text.starts_with("UNKNOWNOUTCOME")) {
    denied_.insert(locker.value);
  }
  if (done && !granted_.contains(locker.value)) {
    site_.Violated("I5: a key is answered as taken, and the log does not have it");
  }
  if (const auto token = redis_locks::IntegerOf(answer.text);
      locker.does == Does::kLook && token &&
      static_cast<core::Token>(*token) < locker.newest_when_sent) {
    site_.Violated(
        "I5: a key is said to be held by a lease whose successor was granted before the question");
  }
}

void KeyLoad::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  for (const core::Event& event : applied.events) {
    if (!event.of_key || event.kind != core::EventKind::kGranted) {
      continue;
    }
    newest_[event.resource] = event.token;
    for (const Locker& locker : lockers_) {
      if (locker.key == event.resource && site_.now() < locker.believes_until) {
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

// A restored key may have had successors, which the new log does not know.
void KeyLoad::OnStateLost() {
  newest_.clear();
  for (Locker& locker : lockers_) {
    locker.newest_when_sent = 0;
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
