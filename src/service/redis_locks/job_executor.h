// One command, script or transaction on its way: it reads its keys, runs on what it read, and
// proposes what it would change on condition that they are still so; if not, it begins again. What
// changes nothing is not journaled. No I/O, no clock.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "service/engine/front.h"
#include "service/redis_locks/commands.h"

namespace holdfast::redis_locks {

// What the exchanges of one front share.
struct Desk {
  // `unique`: of this start of the front. `is_alone`: the server is no node of a cluster.
  Desk(std::string unique, bool is_alone) : id(std::move(unique)), alone(is_alone) {}

  const std::string id;
  const bool alone;
  ScriptCache scripts;
  std::uint64_t last_sequence = 0;
  absl::btree_set<std::uint64_t> undecided;
  bool told_of_level = false;
};

// A command with a copy of its words.
class Line {
 public:
  Line(const Command& command, Words words);
  Line(Line&&) = default;
  Line& operator=(Line&&) = default;
  ~Line() = default;

  Value Run(Scope& scope) const { return Execute(*command_, scope, words_); }
  Words keys() const { return KeysOf(*command_, words_); }
  // Names the keys that it will surely need.
  void Foresee(Draft& draft) const;
  std::size_t bytes() const { return bytes_.size(); }

 private:
  const Command* command_;
  std::vector<char> bytes_;
  std::vector<std::string_view> words_;
};

using Watched = std::map<std::string, core::KeyStamp>;

struct Job {
  // kQueuedScript runs nothing. It checks the right to a script that was queued after MULTI.
  enum class Is : std::uint8_t { kCommand, kWatch, kTransaction, kQueuedScript };
  Is is = Is::kCommand;
  std::int64_t database = 0;
  Asker asker = {};
  std::vector<Line> lines = {};
  Watched watched = {};       // kWatch fills in the stamps, kTransaction depends on them
  Duration waited{};          // behind earlier commands, which counts against its patience
  bool uses_scripts = false;  // the right to use scripts is checked before anything else
};

class Exchange {
 public:
  // How long it asks again while nobody leads, and how often.
  static constexpr Duration kPatience = Seconds(2);
  static constexpr Duration kPause = Millis(20);
  enum class Next : std::uint8_t { kAsk, kPauseAndAsk, kAnswer };

  Exchange(Desk& desk, Job job);
  ~Exchange() { desk_.undecided.erase(sequence_); }
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  Next Begin();
  engine::Request Question() const;
  // The question prepares the service for a change that the asker had the right to propose, and
  // needs no right itself.
  bool prepares() const { return asks_ == Asks::kLevel || asks_ == Asks::kNamespace; }
  // The question only checks the right to use scripts. A driver that has checked this right itself
  // can call OnScriptsAllowed instead of sending it.
  bool checks_script_right() const { return asks_ == Asks::kScriptRight; }
  Next OnScriptsAllowed() { return Start(); }
  Next OnReply(engine::Reply& reply, BootTime now);
  // Instead of asking.
  Next Fail(const Error& error);

  const Value& answer() const { return answer_; }
  const Job& job() const { return job_; }

 private:
  enum class Asks : std::uint8_t {
    kScriptRight,
    kKeys,
    kChange,
    kFindScript,
    kKeepScript,
    kLevel,
    kNamespace
  };

  Next Start();
  Next Evaluate();
  Value RunJob();
  Next OnOutcome(const core::Outcome& outcome);
  Next OnError(const Error& error, BootTime now);
  Next Ask(Asks what);
  Next Answer(Value value);

  Desk& desk_;
  Job job_;
  Draft draft_;
  ScriptUse scripts_;
  Value answer_;
  Asks asks_ = Asks::kKeys;
  bool glances_;
  std::uint64_t sequence_ = 0;  // of the change that is proposed
  bool may_be_done_ = false;
  // Each preparation is tried once. If the change still fails, the client gets that error.
  bool tried_level_ = false;
  bool tried_namespace_ = false;
  int questions_ = 0;
  std::optional<BootTime> troubled_since_;
};

}  // namespace holdfast::redis_locks
