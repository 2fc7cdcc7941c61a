#include "admin/plan/identity_planners.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/plan/identity_copy.h"
#include "common/base/check.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"

namespace holdfast::admin {
namespace {

// This outlasts a change of leader.
constexpr Duration kReadWait = Seconds(10);

// It gets the identities of the others before it can serve anybody.
bool HasYetToStart(const Facts& facts, const ClusterFacts& cluster) {
  return !cluster.is_global() && facts.IsJoining(cluster.name) &&
         !facts.tier_regions.contains(cluster.name) && !cluster.region.ok();
}

bool LeadsElsewhere(const ClusterFacts& cluster) {
  return !cluster.region.ok() && cluster.region.error().code == ErrorCode::kNotFound;
}

Error UnconfirmedError(const std::map<std::string, Error>& failures) {
  std::vector<std::string> texts;
  for (const auto& [name, error] : failures) {
    texts.push_back(name + " (" + error.message + ")");
  }
  return UnknownOutcomeError(
      fmt::format("the change is not confirmed by {}", fmt::join(texts, ", nor by ")));
}

}  // namespace

bool IsRevokedToken(const Error& error) {
  return error.code == ErrorCode::kAlreadyExists && error.field == "token";
}

bool IdentityPlanner::AddsToken() const {
  return (change_.call == IdentityCall::kAdd || change_.call == IdentityCall::kAddToken) &&
         !change_.request.token_sha256.empty();
}

bool IdentityPlanner::TakesAway() const {
  return change_.call == IdentityCall::kRemove || change_.call == IdentityCall::kRevokeToken;
}

bool IdentityPlanner::IsConfirmed(const Result<client::IdentityResult>& result) const {
  return result.ok() || (TakesAway() && result.error().code == ErrorCode::kNotFound);
}

Needs IdentityPlanner::needs() const {
  if (!results_.empty() && !result().ok()) {
    return {};  // Nothing has changed, so no region can have missed it.
  }
  Needs needs{
      .regions = true, .insists_on_api = true, .is_urgent = TakesAway() && results_.empty()};
  if (AddsToken() && results_.empty()) {
    needs.revoked = change_.request.token_sha256;
  } else if (TakesAway() && !results_.empty()) {
    needs.revoked = "";
  }
  return needs;
}

// A cluster that could not be told of the revocation must not keep the token.
Status IdentityPlanner::PlanRefusal(Plan& plan) const {
  const bool has_created = change_.call == IdentityCall::kAdd && !change_.request.update;
  for (const auto& [name, result] : results_) {
    if (result.ok() && result->changed) {
      const IdentityCall call = has_created ? IdentityCall::kRemove : IdentityCall::kRevokeToken;
      plan.AddOnce({name, ChangeIdentity{call, change_.request}});
    }
  }
  return plan.empty() ? revoked_ : Status();
}

void IdentityPlanner::PlanSending(const Facts& facts, const ClusterFacts& cluster, Plan& plan) {
  sent_to_[cluster.name] = cluster.endpoints;
  if (LeadsElsewhere(cluster)) {
    results_.emplace(cluster.name, UnavailableError(cluster.region.error().message));
  } else if (!HasYetToStart(facts, cluster)) {
    plan.Add({cluster.name, change_});
  }
}

Status IdentityPlanner::AddSteps(const Facts& facts, BootTime /*now*/, Plan& plan) {
  has_several_ = facts.has_regions();
  if (AddsToken() && has_several_ && results_.empty() && !ListAllRevoked(facts).empty()) {
    revoked_ =
        Error{ErrorCode::kAlreadyExists, "that token was revoked: use a new one", "token", {}};
  }
  if (!revoked_.ok()) {
    return PlanRefusal(plan);
  }
  const bool has_sent = !results_.empty();
  Status unread = facts.region_list;
  // The change is sent again to a cluster that has turned out to be elsewhere.
  std::erase_if(results_, [&](const auto& entry) {
    const ClusterFacts* cluster = facts.Find(entry.first);
    return cluster == nullptr || HasYetToStart(facts, *cluster) || LeadsElsewhere(*cluster) ||
           cluster->endpoints != sent_to_[entry.first];
  });
  for (const ClusterFacts& each : facts.clusters) {
    if (!results_.contains(each.name)) {
      PlanSending(facts, each, plan);
    } else if (has_several_ && TakesAway() && IsConfirmed(results_.at(each.name))) {
      // A cluster may not have had a token that is on its way there, as part of a copy.
      PlanRevocations(ListAllRevoked(facts), each, plan);
      if (!each.identities.ok()) {
        unread = each.identities.error().WithContext(each.name + " has not listed its revocations");
      }
    }
  }
  // An administrator who has just revoked their own token cannot look again.
  if (!has_sent || unread.ok() || unread.error().code != ErrorCode::kUnauthenticated) {
    unread_ = unread;
  }
  const auto is_confirmed = [this](const auto& entry) { return IsConfirmed(entry.second); };
  if (plan.empty() && !unread_.ok() && result().ok() &&
      std::ranges::all_of(results_, is_confirmed)) {
    plan.Add({{},
              Wait{"all regions are known to have the change", unread_.error().message,
                   Wait::Expiry::kSucceed, kReadWait}});
  }
  return {};
}

Status IdentityPlanner::OnResult(const Step& step, const Result<Effect>& result) {
  if (!revoked_.ok() && results_.contains(step.cluster)) {
    return Planner::OnResult(step, result);
  }
  if (!result.ok()) {
    results_.insert_or_assign(step.cluster, result.error());
    revoked_ = IsRevokedToken(result.error()) ? result.error() : revoked_;
  } else if (step.Is<ChangeIdentity>()) {
    results_.insert_or_assign(step.cluster, result->identity);
    has_changed_ = has_changed_ || result->identity.changed;
  }
  return {};
}

Result<client::IdentityResult> IdentityPlanner::result() const {
  HF_CHECK(!results_.empty(), "the change was sent");
  Result<client::IdentityResult> best = results_.begin()->second;
  for (const auto& [name, result] : results_) {
    if (result.ok() && !best.ok()) {
      best = result;
    }
  }
  if (best.ok()) {
    best->changed = has_changed_;
  }
  return best;
}

Status IdentityPlanner::CheckComplete() const {
  std::map<std::string, Error> failures;
  bool is_uncertain = false;
  for (const auto& [name, result] : results_) {
    if (!IsConfirmed(result)) {
      failures.emplace(name, result.error());
      is_uncertain = is_uncertain || MaySucceedLater(result.error());
    }
  }
  if (has_several_ && !failures.empty() && (result().ok() || is_uncertain)) {
    return UnconfirmedError(failures);
  }
  if (!unread_.ok() && result().ok()) {
    return UnknownOutcomeError("the change may have missed a region, because " +
                               unread_.error().message);
  }
  return {};
}

Needs SyncPlanner::needs() const {
  return {.regions = true, .identities = true, .revoked = "", .insists_on_api = true};
}

Status SyncPlanner::CheckSource(const Facts& facts, const ClusterFacts& source) const {
  constexpr std::size_t kNamesShown = 5;
  for (const ClusterFacts& each : facts.clusters) {
    if (!each.identities.ok() || force_ || Planted(Bug::kSyncTrustsSource)) {
      continue;
    }
    std::vector<std::string> names = ListNewer(*source.identities, *each.identities);
    if (names.size() > kNamesShown) {
      const std::size_t others = names.size() - kNamesShown;
      names.resize(kNamesShown);
      names.push_back(fmt::format("{} more", others));
    }
    if (!names.empty()) {
      return InvalidArgument(
          "--from", "a cluster that has all changes",
          fmt::format(
              "{} is behind {}, which has later changes of {}; copy from a cluster that has "
              "them, or pass --force to undo them, which revokes their tokens for good",
              source.name, each.name, fmt::join(names, ", ")));
    }
  }
  return {};
}

Status SyncPlanner::AddSteps(const Facts& facts, BootTime /*now*/, Plan& plan) {
  const ClusterFacts* source = source_.empty() ? nullptr : facts.Find(source_);
  if (source == nullptr) {
    return InvalidArgument("--from", "a region of the profile, or global",
                           "there is no region named " + source_);
  }
  if (!source->identities.ok()) {
    if (!MaySucceedLater(source->identities.error())) {
      return source->identities.error().WithContext(source_);
    }
    plan.AddWait(*source, {"it lists its identities", source->identities.error().message,
                           Wait::Expiry::kRefuse, kReadWait});
    return {};
  }
  HF_RETURN_IF_ERROR(CheckSource(facts, *source));
  const std::vector<std::string> revoked = ListAllRevoked(facts);
  std::map<std::string, Error> missing = failures_;
  for (const ClusterFacts& each : facts.clusters) {
    if (failures_.contains(each.name) || HasYetToStart(facts, each)) {
      continue;
    }
    if (each.identities.ok()) {
      PlanCopy(source->identities->list, revoked, each, seed_, plan);
    } else {
      missing.emplace(each.name, each.identities.error());
    }
  }
  plan.AnnounceAll();
  if (!plan.empty() || (missing.empty() && facts.region_list.ok())) {
    return {};
  }
  const Error error = missing.empty() ? facts.region_list.error() : UnconfirmedError(missing);
  if (!failures_.empty()) {
    return error;
  }
  plan.Add({{}, Wait{"all clusters respond", error.message, Wait::Expiry::kUnknown, kReadWait}});
  return {};
}

Status SyncPlanner::OnResult(const Step& step, const Result<Effect>& result) {
  if (!result.ok()) {
    failures_.emplace(step.cluster, result.error());
  }
  return {};
}

}  // namespace holdfast::admin
