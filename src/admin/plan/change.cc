#include "admin/plan/change.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/base/value_text.h"

namespace holdfast::admin {
namespace {

// A claim that cannot be released lapses.
constexpr int kReleaseAttempts = 3;

// Changes of identities go to all clusters at once, so that a lost region delays no revocation.
bool IsAboutIdentities(const Step& step) {
  return step.Is<ChangeIdentity, RevokeTokens>();
}

}  // namespace

std::string DescribeLateness(Duration timeout, const std::string& reason) {
  return fmt::format("still waiting after {}, because {}", FormatDuration(timeout), reason);
}

Change::Change(Planner& planner, Directory directory, ChangeOptions options)
    : planner_(planner),
      directory_(std::move(directory)),
      options_(std::move(options)),
      claims_(options_.claim) {
  HF_CHECK(!options_.claim.id.empty(), "a run of a command has an ID");
}

Needs Change::needs() const {
  if (outcome_.has_value()) {
    return {};
  }
  Needs needs = planner_.needs();
  needs.regions = needs.regions || targets().size() > 1;
  return needs;
}

const std::vector<Step>& Change::Decide(Facts observed, BootTime now) {
  HF_CHECK(!is_over_, "a command that has ended decides nothing");
  facts_ = std::move(observed);
  progress_at_ = progress_at_.value_or(now);
  steps_.clear();
  renewals_ = 0;
  waiting_reason_.clear();
  batch_ = Batch::kPlanned;
  if (!outcome_.has_value() && directory_.Update(facts_)) {
    if (const Status chosen = options_.is_dry_run ? Preview(now) : ChooseSteps(now); !chosen.ok()) {
      outcome_ = chosen;
    }
  }
  if (outcome_.has_value()) {
    ChooseRelease();
  }
  HF_CHECK(std::ranges::none_of(steps_, &Step::Is<Wait>), "the caller is given no wait");
  HF_CHECK(!options_.is_dry_run || steps_.empty(), "a dry run changes nothing");
  return steps_;
}

Result<std::optional<Step>> Change::PlanClaims(BootTime now) {
  const std::set<std::string> names = planner_.ListClaims(facts_);
  if (!names.empty()) {
    HF_RETURN_IF_ERROR(facts_.folder_age);
  }
  return claims_.Acquire(facts_, names, now);
}

Status Change::ChooseSteps(BootTime now) {
  if (std::vector<Step> updates = directory_.PlanFolder(facts_); !updates.empty()) {
    batch_ = Batch::kFolder;
    steps_ = std::move(updates);
    return {};
  }
  HF_ASSIGN_OR_RETURN(const std::optional<Step> first, PlanClaims(now));
  Plan plan(taken_);
  if (first.has_value()) {
    batch_ = Batch::kClaim;
    plan.Add(*first);
  } else {
    HF_RETURN_IF_ERROR(planner_.AddSteps(facts_, now, plan));
  }
  return TakeFrom(plan, now);
}

Status Change::TakeFrom(const Plan& plan, BootTime now) {
  if (plan.empty()) {
    outcome_ = Status();
    return {};
  }
  const Step& first = plan.steps().front();
  steps_ = claims_.Renew(facts_, now);
  if (first.Is<StoreRecord>()) {
    // That step renews the claim too, and needs the revision that was observed.
    std::erase_if(steps_, [&](const Step& renewal) { return renewal.cluster == first.cluster; });
  }
  renewals_ = steps_.size();
  if (const Wait* wait = std::get_if<Wait>(&first.action)) {
    return Await(*wait, now);
  }
  for (const Step& step : plan.steps()) {
    if (&step != &first && !(IsAboutIdentities(first) && IsAboutIdentities(step))) {
      break;
    }
    steps_.push_back(step);
  }
  return {};
}

// A dry run refuses whatever the command would refuse before its first step.
Status Change::Preview(BootTime now) {
  preview_ = directory_.PlanFolder(facts_);
  HF_ASSIGN_OR_RETURN(const std::optional<Step> first, PlanClaims(now));
  if (first.has_value() && first->Is<Wait>()) {
    preview_.push_back(*first);
  }
  Plan plan(taken_);
  HF_RETURN_IF_ERROR(planner_.AddSteps(facts_, now, plan));
  const Wait* wait = plan.empty() ? nullptr : std::get_if<Wait>(&plan.steps().front().action);
  if (wait != nullptr && wait->expiry == Wait::Expiry::kRefuse) {
    return Await(*wait, now);
  }
  preview_.insert(preview_.end(), plan.steps().begin(), plan.steps().end());
  outcome_ = Status();
  return {};
}

Status Change::Await(const Wait& wait, BootTime now) {
  if (std::exchange(goal_, wait.goal) != wait.goal) {
    goal_since_ = now;
  }
  const Duration limit = std::min(options_.timeout, wait.limit.value_or(options_.timeout));
  if (now - goal_since_ < limit && now - progress_at_.value_or(now) < options_.timeout) {
    waiting_reason_ = wait.reason;
    return {};
  }
  const std::string late = DescribeLateness(limit, wait.reason);
  switch (wait.expiry) {
    case Wait::Expiry::kTimeOut:
      return DeadlineExceededError(late);
    case Wait::Expiry::kRefuse:
      return UnavailableError(wait.reason);
    case Wait::Expiry::kUnknown:
      return UnknownOutcomeError(late + "; the change goes on, and you can repeat the command");
    case Wait::Expiry::kSucceed:
      break;
  }
  outcome_ = Status();
  return {};
}

void Change::ChooseRelease() {
  Claims::Ending ending = taken_.empty() ? Claims::Ending::kUnchanged : Claims::Ending::kUnfinished;
  if (outcome_.value_or(Status()).ok()) {
    ending = Claims::Ending::kFinished;
  }
  batch_ = Batch::kRelease;
  renewals_ = 0;
  waiting_reason_.clear();
  steps_ = claims_.Release(facts_, ending);
}

Status Change::OnPlannedResult(const Step& step, const Result<Effect>& result, BootTime now) {
  Status handled = result.ok() ? Status() : result.error();
  if (batch_ == Batch::kPlanned) {
    handled = planner_.OnResult(step, result);
  }
  if (!handled.ok() && !MaySucceedLater(handled.error())) {
    return handled;
  }
  const Wait::Expiry expiry = ExpiryOfSteps();
  const std::string name = step.Identify();
  if (!handled.ok()) {
    return Await({name, handled.error().message, expiry}, now);
  }
  // A step that comes again and again must not keep the command from timing out.
  const bool is_repeated =
      std::exchange(last_taken_, name) == name || (step.Is<StoreRecord>() && taken_.contains(name));
  if (batch_ == Batch::kPlanned && result.ok()) {
    taken_.insert(name);
  }
  if (is_repeated) {
    return Await({name, "this has yet to take effect: " + step.Describe(), expiry}, now);
  }
  progress_at_ = now;
  goal_.clear();
  return {};
}

void Change::OnResults(const std::vector<std::optional<Result<Effect>>>& results, BootTime now) {
  HF_CHECK(results.size() == steps_.size(), "each step has a result");
  bool has_failed = false;
  for (std::size_t i = renewals_; i < steps_.size(); ++i) {
    const std::optional<Result<Effect>>& result = results[i];
    has_failed = has_failed || !result.has_value() || !result->ok();
    if (batch_ == Batch::kFolder && result.has_value()) {
      directory_.OnTried(steps_[i]);
    }
    if (batch_ == Batch::kFolder || outcome_.has_value()) {
      continue;
    }
    Status handled;
    if (result.has_value()) {
      handled = OnPlannedResult(steps_[i], *result, now);
    } else if (renewals_ > 0) {
      handled =
          Await({"the claim is renewed", "the claim cannot be renewed", ExpiryOfSteps()}, now);
    }
    if (!handled.ok()) {
      outcome_ = handled;
    }
  }
  is_over_ = batch_ == Batch::kRelease && (!has_failed || ++releases_ == kReleaseAttempts);
  for (ClusterFacts& cluster : facts_.clusters) {
    if (is_over_ && claims_.IsOwn(cluster)) {
      cluster.record->record.claim.reset();  // The caller describes the clusters from these facts.
    }
  }
}

}  // namespace holdfast::admin
