// One run of a command, as a state machine without I/O. Its caller observes the targets, takes the
// steps that it is given, reports their results, and repeats that until there is an outcome.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "admin/plan/claims.h"
#include "admin/plan/directory.h"
#include "admin/plan/planner.h"

namespace holdfast::admin {

struct ChangeOptions {
  Claim claim;
  Duration timeout = Seconds(600);  // How long the command may go without progress.
  bool is_dry_run = false;
};

std::string DescribeLateness(Duration timeout, const std::string& reason);

// Not thread-safe.
class Change {
 public:
  static constexpr Duration kPause = Millis(250);

  // The planner must outlive the object.
  Change(Planner& planner, Directory directory, ChangeOptions options);

  const std::vector<Target>& targets() const { return directory_.targets(); }
  Needs needs() const;

  // Takes an observation of the targets, and returns the steps to take now, which are never waits.
  // Those of one cluster must be taken in order, and those after a failure left out. Different
  // clusters may go at the same time.
  const std::vector<Step>& Decide(Facts observed, BootTime now);
  // Takes a result for each of those steps, or nothing for one that was left out.
  void OnResults(const std::vector<std::optional<Result<Effect>>>& results, BootTime now);

  // The last observation, to which the steps refer.
  const Facts& facts() const { return facts_; }
  // If this is not empty, the caller should pause before the next observation.
  const std::string& waiting_reason() const { return waiting_reason_; }
  // This is set once the command has ended.
  std::optional<Status> outcome() const { return is_over_ ? outcome_ : std::nullopt; }
  // The steps that a dry run has found.
  const std::vector<Step>& preview() const { return preview_; }

 private:
  enum class Batch : std::uint8_t { kFolder, kClaim, kPlanned, kRelease };

  Result<std::optional<Step>> PlanClaims(BootTime now);
  Status ChooseSteps(BootTime now);
  Status Preview(BootTime now);
  Status TakeFrom(const Plan& plan, BootTime now);
  // Returns an error, or sets the outcome, once the wait has lasted too long.
  Status Await(const Wait& wait, BootTime now);
  Status OnPlannedResult(const Step& step, const Result<Effect>& result, BootTime now);
  Wait::Expiry ExpiryOfSteps() const {
    return taken_.empty() ? Wait::Expiry::kTimeOut : Wait::Expiry::kUnknown;
  }
  void ChooseRelease();

  Planner& planner_;
  Directory directory_;
  const ChangeOptions options_;
  Claims claims_;

  Facts facts_;
  Batch batch_ = Batch::kPlanned;
  std::vector<Step> steps_;
  std::size_t renewals_ = 0;  // So many of the steps only renew the claims, and come first.
  std::set<std::string> taken_;
  std::string last_taken_;
  std::vector<Step> preview_;

  std::optional<BootTime> progress_at_;
  std::string goal_;  // That of the current wait.
  BootTime goal_since_{};
  std::string waiting_reason_;

  std::optional<Status> outcome_;
  int releases_ = 0;
  bool is_over_ = false;
};

}  // namespace holdfast::admin
