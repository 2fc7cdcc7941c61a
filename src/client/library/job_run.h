// The checks and the record around one job that runs once (rule C25). Client::RunOnce and
// `holdfast lock` share it, and differ in how they hold the lock and run the job. Its methods
// block.
#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "client/library/run_call.h"
#include "holdfast/client.h"

namespace holdfast::client {

class JobRun {
 public:
  // The call begins now. `wait` is as in RunOnceGoal.
  JobRun(Client& client, AcquireRequest lock, Once once, std::optional<Duration> wait,
         std::stop_token stop = {});

  // Call this before the acquire and again under the lock. It returns whether the job is due,
  // and otherwise result() says why not.
  bool Check();
  // Returns for how long the caller still waits, or nothing if that has no limit.
  std::optional<Duration> WaitLeft() const;
  // Returns the wait of the next acquire, in a namespace that allows `wait_max`.
  Duration PlanWait(Duration wait_max);
  // Returns whether the caller tries again after a check or an acquire has ended like this.
  bool KeepsWaiting(const LockUpdate& end) const;
  // Ends the call after KeepsWaiting has returned false. The job may turn out to be done, because
  // the lock's holder can have succeeded meanwhile.
  void GiveUp(LockUpdate end);
  // Records the success of the job, which the last check has found due. It retries for a minute, as
  // long as `may_retry` returns true. Afterwards result() is kSucceeded or kNotRecorded.
  void Record(const std::string& lease_id, const std::function<bool()>& may_retry);
  // Leaves the job without a record although it has reported a success.
  void SkipRecord(const std::string& reason);

  const RunOnceResult& result() const { return result_; }

 private:
  Status Validate() const;
  Result<CheckRunResult> SendCheck();

  Client& client_;
  const AcquireRequest lock_;
  RunCall call_;
  const std::stop_token stop_;
  bool is_last_wait_ = true;  // Whether the latest acquire asked for all that was left.
  DueRun due_;
  RunOnceResult result_;
};

}  // namespace holdfast::client
