// The Redis state of one client connection: the selected database, the open transaction, the
// subscriptions, and the commands in progress. It does no I/O.
#pragma once

#include <variant>

#include "service/redis_locks/job_executor.h"
#include "service/redis_locks/subscriptions.h"

namespace holdfast::redis_locks {

class ConnectionState {
 public:
  struct StateCommand {
    std::string_view name;
    int arity = 0;
  };
  // Returns the commands that change this state, such as SELECT and MULTI, or that go through a
  // whole database. They are not in Commands(), so no script or transaction can use them.
  static std::span<const StateCommand> StateCommands();

  // Returns whether a command with this name must be passed to Accept.
  bool Handles(std::string_view name) const;
  // Returns whether the command must wait for the running ones. Commands on different keys run
  // concurrently, so that they can share a commit.
  bool MustWait(Arguments arguments) const;
  // Returns either the reply or a job to execute. After a job, the caller must call OnJobFinished.
  // A job must not run after this object is destroyed.
  std::variant<Value, Job> Accept(Arguments arguments, ClientIdentity client);
  void OnJobFinished(const JobExecutor& executor);
  std::int64_t database() const { return database_; }
  bool subscribed() const { return !subscriptions_.all().empty(); }
  const Subscriptions& subscriptions() const { return subscriptions_; }

 private:
  std::variant<Value, Job> Dispatch(Arguments arguments);
  std::variant<Value, Job> EndTransaction(bool run);
  Value Enqueue(const Command* command, Arguments arguments);
  Value Select(std::string_view argument);
  std::variant<Value, Job> RunStateCommand(std::string_view name, Arguments arguments);
  std::variant<Value, Job> Watch(Arguments keys);
  std::variant<Value, Job> Subscribe(Arguments names, bool are_patterns);

  std::int64_t database_ = 0;
  // This is set from MULTI until EXEC or DISCARD.
  std::optional<std::vector<Invocation>> queued_;
  bool transaction_failed_ = false;
  WatchedKeys watched_;
  bool watch_failed_ = false;
  Subscriptions subscriptions_;
  // The next INCR is taken to ask for the fencing token of this lock.
  AcquiredLock last_lock_;
  std::size_t running_ = 0;
  // This holds the key hashes of the running jobs. It is empty while a job runs that must run
  // alone.
  std::vector<std::size_t> busy_keys_;
};

}  // namespace holdfast::redis_locks
