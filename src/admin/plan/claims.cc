#include "admin/plan/claims.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"

namespace holdfast::admin {
namespace {

Step StoreClaim(const ClusterFacts& cluster, std::optional<Claim> claim, const char* purpose) {
  Record record = cluster.record->record;
  record.claim = std::move(claim);
  return {cluster.name, StoreRecord{std::move(record), purpose}};
}

}  // namespace

std::string DescribeClaim(const Claim& claim) {
  return fmt::format("{} began `{}` at {}", claim.owner(), claim.command,
                     FormatRfc3339Seconds(claim.began));
}

bool Claims::IsOwn(const ClusterFacts& cluster) const {
  return cluster.holder() == own_.id;
}

Result<std::optional<Step>> Claims::AwaitOther(const ClusterFacts& cluster, BootTime now) {
  const VersionedRecord& stored = *cluster.record;
  const std::optional<Claim>& claim = stored.record.claim;
  if (held_.contains(cluster.name) && held_.at(cluster.name).is_confirmed) {
    // A recovery starts a new etcd, which has no record at all.
    std::string why =
        stored.revision == 0
            ? "the cluster was recovered meanwhile, so repeat the command if it still applies"
            : "this command was silent for too long, and another one has taken its place";
    if (claim.has_value()) {
      why += "; " + DescribeClaim(*claim);
    }
    return BusyError(cluster.Qualify(why));
  }
  if (!claim.has_value() || !claim->is_running || stored.is_owner_gone) {
    return std::optional<Step>();
  }
  Sighting& seen = others_[cluster.name];
  if (seen.id != claim->id) {
    seen = {claim->id, stored.revision, now};
  }
  if (seen.revision != stored.revision) {
    return BusyError(cluster.Qualify(DescribeClaim(*claim) +
                                     ", which is still running; make one change at a time"));
  }
  if (now - seen.since >= kLapseTime) {
    return std::optional<Step>();
  }
  const std::string description = DescribeClaim(*claim);
  return std::optional(
      Step{cluster.name, Wait{"this has ended: " + description,
                              cluster.Qualify(description + ", which may still be running")}});
}

// All commands take the clusters in the same order, so one of two that begin together gets them
// all.
Result<std::optional<Step>> Claims::Acquire(const Facts& facts, const std::set<std::string>& names,
                                            BootTime now) {
  std::optional<Step> wait;
  const ClusterFacts* next = nullptr;
  for (const ClusterFacts& cluster : facts.clusters) {
    if (!names.contains(cluster.name) || Planted(Bug::kIgnoresClaim)) {
      continue;
    }
    if (!cluster.record.ok()) {
      others_.erase(cluster.name);  // The owner cannot renew its claim now either.
    } else if (IsOwn(cluster)) {
      held_[cluster.name].is_confirmed = true;
    } else {
      HF_ASSIGN_OR_RETURN(const std::optional<Step> other, AwaitOther(cluster, now));
      wait = other.has_value() ? other : wait;
      next = next == nullptr && !cluster.IsOutOfSpace() ? &cluster : next;
    }
  }
  if (wait.has_value() || next == nullptr) {
    return wait;
  }
  const std::optional<Claim>& previous = next->record->record.claim;
  held_[next->name] = {previous, now, false};
  Step step = StoreClaim(*next, own_, "that this command changes the cluster");
  if (previous.has_value() && previous->owner() != own_.owner()) {
    step.notice = DescribeClaim(*previous) + ", and has not finished it; this command takes over";
  }
  return std::optional(std::move(step));
}

std::vector<Step> Claims::Renew(const Facts& facts, BootTime now) {
  std::vector<Step> steps;
  for (const ClusterFacts& cluster : facts.clusters) {
    if (IsOwn(cluster) && !cluster.IsOutOfSpace() &&
        now - held_[cluster.name].renewed_at >= kRenewalInterval) {
      held_[cluster.name].renewed_at = now;
      steps.push_back(StoreClaim(cluster, own_, "that this command still runs"));
    }
  }
  return steps;
}

std::vector<Step> Claims::Release(const Facts& facts, Ending ending) const {
  std::vector<Step> steps;
  for (const ClusterFacts& cluster : facts.clusters) {
    if (!IsOwn(cluster)) {
      continue;
    }
    std::optional<Claim> reminder;
    if (ending != Ending::kFinished) {
      reminder = ending == Ending::kUnfinished ? own_ : held_.at(cluster.name).previous;
    }
    if (reminder.has_value()) {
      reminder->is_running = false;
    }
    steps.push_back(StoreClaim(cluster, std::move(reminder), "that this command has ended"));
  }
  return steps;
}

}  // namespace holdfast::admin
