// What a Member tells clients and operators about itself.
#include <string>

#include "common/base/id.h"
#include "service/replication/member.h"

namespace holdfast::engine {

std::string Member::WhyNowhere() const {
  if (role_ == Role::kFailed) {
    return "this node has failed: " + error_.message + "; nothing was done";
  }
  if (refusing_) {
    return "etcd is not committing writes (" + last_failure_ + "); nothing was done";
  }
  if (LacksRegionSettings()) {
    return "there is no leader, and " + ExplainRegionSettings() + "; nothing was done";
  }
  if (NeedsConfirmation()) {
    return "there is no leader, and " + ExplainConfirmation() + "; nothing was done";
  }
  return "there is no leader; nothing was done";
}

std::string Member::WhyNotServing() const {
  const std::string etcd = last_failure_.empty() ? "" : " (" + last_failure_ + ")";
  switch (role_) {
    case Role::kFailed:
      return error_.message;
    case Role::kJoining:
      return joining_.fetches_snapshot
                 ? "it is fetching a snapshot from another node, because the log was trimmed"
             : IsZero(log_id_) ? "it has not read the log in etcd yet" + etcd
                               : "it is reading the log" + etcd;
    case Role::kStandby:
      if (LacksRegionSettings()) {
        return ExplainRegionSettings();
      }
      if (NeedsConfirmation()) {
        return ExplainConfirmation();
      }
      if (RouteOf() == Route::kNowhere) {
        return "there is no leader" + etcd;
      }
      return now_ - silence_.heard_at >= options_.refuse_after
                 ? "it receives no updates from the leader" + etcd
                 : "";
    case Role::kTakingOver:
    case Role::kLeading:
      break;
  }
  return refusing_                             ? "etcd is not committing writes" + etcd
         : leading_ && leading_->stepping_down ? "it is handing over leadership"
                                               : "";
}

MemberStatus Member::Look() const {
  MemberStatus status;
  status.name = options_.name;
  status.log_id = log_id_;
  status.role = role_;
  if (!known_.epoch.vacant) {
    status.leader = known_.epoch.node;
    status.leader_address = known_.epoch.address;
    if (const auto peer = peers_.find(known_.epoch.node);
        role_ == Role::kStandby && peer != peers_.end()) {
      status.leader_client_address = peer->second.record.client_address;
    }
  }
  status.epoch = known_.epoch.epoch;
  status.index = follower_.last().index;
  status.phi = role_ == Role::kStandby ? detector_.Phi(now_) : 0;
  status.first_index = known_.trim.first_index;
  status.snapshot_index = snapshots_.last.index;
  status.takeovers = counters_.takeovers;
  status.takeovers_held_back = counters_.takeovers_held_back;
  status.appends = counters_.appends;
  status.appended_bytes = counters_.appended_bytes;
  status.unknown_appends = counters_.unknown_appends;
  status.relists = counters_.relists;
  status.etcd_answers = !refusing_ && !IsZero(log_id_);
  status.store = store_.endpoints;
  status.problem = WhyNotServing();
  status.store_quota_bytes = store_.quota_bytes;
  status.store_full = store_.full;
  status.compaction = compaction_.Status();
  if (NeedsConfirmation()) {
    status.unconfirmed_entry = follower_.last().index;
  }
  if (name_conflict_.exists()) {
    status.name_used_at = name_conflict_.other_address();
  }
  status.leader_changes = known_.epoch.changes;
  for (const auto& [name, peer] : peers_) {
    status.peers.push_back(peer);
  }
  return status;
}

}  // namespace holdfast::engine
