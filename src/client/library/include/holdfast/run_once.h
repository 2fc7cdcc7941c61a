// Runs a job on one machine only, until it has succeeded once in a period or for a key.
// docs/guides/run-once.md has the rules, and what a failure can do.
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

// A week begins on Monday.
enum class Calendar { kNone, kDay, kWeek, kMonth };

// Set either `period`, or `calendar` and `time_zone`, or `key` and `remember`.
struct Once {
  Duration period{};  // Whole seconds. The service's clock says which period it is.
  std::string key = {};
  Duration remember{};  // It counts from the success.
  Calendar calendar = Calendar::kNone;
  std::string time_zone = {};  // An IANA name, such as Europe/London.

  bool is_periodic() const { return period != Duration{} || calendar != Calendar::kNone; }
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
  // Only CheckPeriod sets it. From this time on the run is missed, and the job must not start.
  std::optional<BootTime> missed_at = std::nullopt;
};

// A refusal means that the job is due, but that there is no room for its record.
using CheckRunResult = std::variant<Refusal, DoneRun, DueRun>;

struct RecordRunResult {
  bool recorded = false;
  Cause cause = Cause::kUnspecified;  // How the lease ended, if that is why nothing was recorded.
  std::optional<Refusal> refusal;
};

struct RunRecord {
  std::string resource;
  DoneRun run;
  Duration remaining{};  // It is 0 for a job's last success that is kept after it has expired.
};

struct RunSearch {
  std::string namespace_name = {};
  std::string prefix = {};      // Of the locks' names.
  bool last_only = false;       // Only the last success of each lock.
  std::uint32_t page_size = 0;  // 0 means 100, and the maximum is 1000.
  std::string page_token = {};  // Empty for the first page.
};

struct RunOnceGoal {
  LockGoal lock;  // Its `acquire.wait` is not used, and its request ID must be empty.
  Once once;
  // How long to wait for the service, and for a run on another machine so as to take over if it
  // fails. By default there is no limit, except that a periodic call ends when its run is missed.
  std::optional<Duration> wait = std::nullopt;
};

// Returns whether the job has succeeded, which does not count after the work was told to stop.
// `key` suits the job as an idempotency key.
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
  // With kNotRun: the call has waited for as long as its period allows, and the job is not done.
  bool missed = false;
};

}  // namespace holdfast::client
