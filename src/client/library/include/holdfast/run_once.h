// Runs a job on one machine only, until it has succeeded once in a period or for a key. It needs
// feature level 6. docs/guides/run-once.md has the rules, and what a failure can do.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>

#include "holdfast/hold.h"
#include "holdfast/states.h"
#include "holdfast/time.h"
#include "holdfast/types.h"

namespace holdfast::client {

// Set either `period`, or `key` and `remember`.
struct Once {
  Duration period{};  // Whole seconds. The service's clock says which period it is.
  std::string key = {};
  Duration remember{};  // It counts from the success.
};

struct DoneRun {
  std::string key;
  // These describe the lease under which the job succeeded.
  std::string owner;
  std::uint64_t fencing_token = 0;
  WallTime succeeded_at{};  // For display only.
};

struct DueRun {
  std::string key;  // For a period, its start and length, such as 2027-01-31T12:00:00Z/PT3600S.
  Duration remember{};
};

// A refusal means that the job is due, but that there is no room for its record.
using CheckRunResult = std::variant<Refusal, DoneRun, DueRun>;

struct RecordRunResult {
  bool recorded = false;
  Cause cause = Cause::kUnspecified;  // How the lease ended, if that is why nothing was recorded.
  std::optional<Refusal> refusal;
};

struct RunOnceGoal {
  LockGoal lock;  // Its `acquire.wait` is not used, and its request ID must be empty.
  Once once;
  // How long to wait for a run on another machine, so as to take over if it fails. By default there
  // is no limit.
  std::optional<Duration> wait = std::nullopt;
};

// Returns whether the job has succeeded. `key` suits the job as an idempotency key.
using Job = std::function<bool(Work& work, const std::string& key)>;

struct RunOnceResult {
  enum class Outcome {
    kNotRun,       // `lock.refusal` or `lock.error` says why.
    kAlreadyDone,  // `done` describes the run that succeeded.
    kSucceeded,
    kFailed,
    kLost,         // The lock was lost before the job ended. `lock.cause` says how.
    kNotRecorded,  // The job succeeded, but may run again. `lock.error` says why.
  };
  Outcome outcome = Outcome::kNotRun;
  std::string key;
  std::optional<DoneRun> done;
  LockUpdate lock;  // The last state of the lock, if it was requested.
};

}  // namespace holdfast::client
