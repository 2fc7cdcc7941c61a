// The checks and the record around one job that runs once (rule C25). Client::RunOnce and
// `holdfast lock` share it, and differ in how they hold the lock and run the job. Its methods
// block.
#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "holdfast/client.h"

namespace holdfast::client {

class JobRun {
 public:
  JobRun(Client& client, AcquireRequest lock, Once once, std::stop_token stop = {});

  // Call this before the acquire and again under the lock. It returns whether the job is due,
  // and otherwise result() says why not.
  bool Check();
  // Call this if the lock was not acquired, because its holder may have succeeded meanwhile. It
  // returns whether the job is done.
  bool CheckAfterRefusal();
  // Records the success of the job, which the last check has found due. It retries for a minute, as
  // long as `may_retry` returns true. Afterwards result() is kSucceeded or kNotRecorded.
  void Record(const std::string& lease_id, const std::function<bool()>& may_retry);
  // Leaves the job without a record although it has reported a success.
  void SkipRecord(const std::string& reason);

  const RunOnceResult& result() const { return result_; }

 private:
  Client& client_;
  const AcquireRequest lock_;
  Once once_;
  const std::stop_token stop_;
  DueRun due_;
  RunOnceResult result_;
};

}  // namespace holdfast::client
