// Executes one Redis command, script or transaction with optimistic concurrency control. It reads
// the keys, runs the commands on that state, and proposes the changes on condition that the keys
// are unchanged. If they have changed, it starts over. A job that changes nothing writes nothing to
// the log. This is a state machine without I/O or a clock: the caller sends its requests to the
// engine.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "service/engine/front.h"
#include "service/redis_locks/commands.h"
#include "service/redis_locks/keyspace_walk.h"

namespace holdfast::redis_locks {

// The state that all executors of one RESP front share.
struct SharedState {
  // `unique` identifies this start of the front. `standalone` means that the server is not a node
  // of a cluster.
  SharedState(std::string unique, bool standalone)
      : id(std::move(unique)), is_standalone(standalone) {}

  const std::string id;
  const bool is_standalone;
  ScriptCache scripts;
  std::uint64_t last_sequence = 0;
  // These are the sequence numbers of the changes in flight. The engine may forget the results of
  // all that are lower than the lowest one.
  absl::btree_set<std::uint64_t> pending_sequences;
  // The connections of the front report each refusal to this.
  std::function<void(const RefusalNote&, const RefusedClient&)> on_refusal;
};

// A command together with its own copy of the arguments.
class Invocation {
 public:
  Invocation(const Command& command, Arguments arguments);
  Invocation(Invocation&&) = default;
  Invocation& operator=(Invocation&&) = default;
  ~Invocation() = default;

  Value Run(CommandContext& context) const { return Execute(*command_, context, arguments_); }
  Arguments keys() const { return GetKeyArguments(*command_, arguments_); }
  // Adds the keys that the command is certain to need, so that they are read before the first run.
  void DeclareKeys(WorkingSet& working_set) const;
  std::size_t bytes() const { return bytes_.size(); }

 private:
  const Command* command_;
  std::vector<char> bytes_;
  std::vector<std::string_view> arguments_;
};

// Maps each key of a WATCH to the version that it had then.
using WatchedKeys = std::map<std::string, core::KeyVersion>;

// The work that one command of a client causes.
struct Job {
  // kQueuedScript runs nothing. It checks the right to a script that was queued after MULTI.
  // kSubscribe sends one request before it acknowledges a subscription. That reports a missing
  // right, and makes sure that the subscription of an agent has reached the service.
  enum class Type : std::uint8_t {
    kCommand,
    kWatch,
    kTransaction,
    kQueuedScript,
    kWalk,
    kSubscribe
  };
  struct Subscribing {
    Value acknowledgements;
    std::vector<std::string> channels = {};
  };

  Type type = Type::kCommand;
  std::int64_t database = 0;
  ClientIdentity client = {};
  std::vector<Invocation> invocations = {};
  // kWatch fills in the versions, and kTransaction checks them.
  WatchedKeys watched = {};
  // The time spent behind earlier commands counts against the retry timeout.
  Duration waited{};
  // The right to use scripts is checked before anything else.
  bool uses_scripts = false;
  WallTime now{};  // This is the front's wall clock when the job began.
  // The lock that the connection has acquired last. If it is set, it must outlive the job.
  const AcquiredLock* last_lock = nullptr;
  // These are set for kWalk and for kSubscribe, and are null otherwise.
  std::unique_ptr<KeyspaceWalk> walk = nullptr;
  std::unique_ptr<Subscribing> subscribing = nullptr;
};

class JobExecutor {
 public:
  // While there is no leader, a request is retried for this long, with this delay between attempts.
  static constexpr Duration kRetryTimeout = Seconds(2);
  static constexpr Duration kRetryDelay = Millis(20);
  // Tells the caller what to do: send BuildRequest() now, send it after kRetryDelay, or return
  // reply() to the client.
  enum class Next : std::uint8_t { kSendRequest, kRetryAfterDelay, kDone };

  JobExecutor(SharedState& shared, Job job);
  ~JobExecutor() { shared_.pending_sequences.erase(sequence_); }
  JobExecutor(const JobExecutor&) = delete;
  JobExecutor& operator=(const JobExecutor&) = delete;

  Next Begin();
  engine::Request BuildRequest() const;
  // Returns whether the request only creates the namespace for a change that the client was allowed
  // to propose. Such a request needs no permission of its own.
  bool is_setup_request() const { return request_type_ == RequestType::kCreateNamespace; }
  // Returns whether the request only checks the right to use scripts. A caller that has checked
  // this right itself can call OnScriptsAllowed instead of sending it.
  bool checks_script_right() const { return request_type_ == RequestType::kScriptRight; }
  Next OnScriptsAllowed() { return Start(); }
  Next OnReply(engine::Reply& response, BootTime now);
  // Ends the job with an error instead of sending the request.
  Next Fail(const Error& error);

  const Value& reply() const { return reply_; }
  const Job& job() const { return job_; }
  // Returns why the finished job, or a command in it, was refused. The reason is kNone otherwise.
  const RefusalNote& refusal() const {
    return failure_.reason != Refusal::kNone ? failure_ : working_set_.refusal();
  }
  // Updates the lock that the connection has acquired last with what the finished job has done.
  void UpdateLastLock(AcquiredLock& last) const {
    if (applied_) {
      working_set_.UpdateLastLock(last);
    }
  }

 private:
  enum class RequestType : std::uint8_t {
    kScriptRight,
    kReadKeys,
    kChangeKeys,
    kFindScript,
    kStoreScript,
    kCreateNamespace,
    kWalk,
    kSubscribe
  };

  Next Start();
  Next Evaluate();
  // INCR returns `token` in this run.
  Value RunJob(std::int64_t token);
  Next ProposeChanges();
  Next OnPage(const engine::Reply& response);
  Next OnOutcome(const core::Outcome& outcome);
  Next OnError(const Error& error, BootTime now);
  Next StartRequest(RequestType type);
  Next Finish(Value value);

  SharedState& shared_;
  Job job_;
  WorkingSet working_set_;
  ScriptContext scripts_;
  Value reply_;
  RefusalNote failure_;  // This is set if the job has ended with an error of its own.
  RequestType request_type_ = RequestType::kReadKeys;
  bool allow_stale_read_;
  std::uint64_t sequence_ = 0;  // This numbers the proposed change.
  bool may_have_applied_ = false;
  bool applied_ = false;
  // Each setup request is tried once. If the change still fails, the client gets that error.
  bool tried_namespace_ = false;
  int request_count_ = 0;
  std::optional<BootTime> failing_since_;
};

}  // namespace holdfast::redis_locks
