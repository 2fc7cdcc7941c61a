// Plans the commands of `holdfast identity`. They take no claim, because a revocation must wait for
// nobody. They are safe beside `region add` because each looks for new regions after its change,
// while a new region gets its identities only once the tier lists it.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "admin/plan/planner.h"

namespace holdfast::admin {

// Whether the error says that a token cannot be added because it was revoked.
bool IsRevokedToken(const Error& error);

// Sends one change to all clusters.
class IdentityPlanner final : public Planner {
 public:
  explicit IdentityPlanner(ChangeIdentity change) : change_(std::move(change)) {}

  Needs needs() const override;
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;
  Status OnResult(const Step& step, const Result<Effect>& result) override;

  // Call these once the command has ended without an error. The first fails if no cluster has made
  // the change, and the second names those that have not confirmed it.
  Result<client::IdentityResult> result() const;
  Status CheckComplete() const;

 private:
  bool AddsToken() const;
  bool TakesAway() const;
  // A cluster that does not know the identity has nothing to take away.
  bool IsConfirmed(const Result<client::IdentityResult>& result) const;
  void PlanSending(const Facts& facts, const ClusterFacts& cluster, Plan& plan);
  Status PlanRefusal(Plan& plan) const;

  const ChangeIdentity change_;
  std::map<std::string, Result<client::IdentityResult>> results_;  // The keys name the clusters.
  std::map<std::string, std::vector<std::string>> sent_to_;        // The endpoints that were used.
  Status revoked_;  // It fails if a cluster has revoked the token that is to be added.
  Status unread_;   // It fails if the last look could have overlooked a region or a token.
  bool has_several_ = false;
  bool has_changed_ = false;
};

// Gives all clusters the identities of one of them.
class SyncPlanner final : public Planner {
 public:
  // Without `force`, it refuses a source that lacks a change which another cluster has. `seed` must
  // differ for each run.
  SyncPlanner(std::string source, bool force, std::string seed)
      : source_(std::move(source)), force_(force), seed_(std::move(seed)) {}

  Needs needs() const override;
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;
  Status OnResult(const Step& step, const Result<Effect>& result) override;

 private:
  Status CheckSource(const Facts& facts, const ClusterFacts& source) const;

  const std::string source_;
  const bool force_;
  const std::string seed_;
  std::map<std::string, Error> failures_;  // The keys name the clusters.
};

}  // namespace holdfast::admin
