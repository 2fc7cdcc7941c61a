// What a Member tells clients and operators about itself.
#include <string>

#include <fmt/core.h>

#include "common/base/id.h"
#include "service/replication/member.h"

namespace holdfast::engine {

bool Member::NeedsConfirmation() const {
  return role_ == Role::kStandby && rollback_.NeedsConfirmation() &&
         now_ - silence_.heard_at >= options_.refuse_after;
}

std::string Member::ExplainConfirmation() const {
  return fmt::format(
      "this node cannot become leader, because it has not seen the end of the log and cannot check "
      "whether etcd was restored from a backup: start the node that ran last, or if etcd was not "
      "restored, restart this one with etcd.confirm_entry={}; if it was, run `holdfast recover`",
      follower_.last().index);
}

std::string Member::WhyNowhere() const {
  if (role_ == Role::kFailed) {
    return "this node has failed: " + error_.message + "; nothing was done";
  }
  if (refusing_) {
    return "etcd is not committing writes (" + last_failure_ + "); nothing was done";
  }
  if (FindTooOldNode() != nullptr) {
    return ExplainTooOldNode() + "; nothing was done";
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
      if (FindTooOldNode() != nullptr) {
        return ExplainTooOldNode();
      }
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

bool Member::FollowsLog() const {
  return role_ == Role::kStandby ? now_ - silence_.heard_at < options_.refuse_after
                                 : role_ != Role::kJoining && role_ != Role::kFailed && !refusing_;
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
  status.feature_level = machine().feature_level();
  status.phi = role_ == Role::kStandby ? detector_.Phi(now_) : 0;
  status.first_index = trimmer_.first_index();
  status.snapshot_index = snapshots_.last().index;
  status.takeovers = counters_.takeovers;
  status.takeovers_held_back = counters_.takeovers_held_back;
  status.appends = counters_.appends;
  status.appended_bytes = counters_.appended_bytes;
  status.unknown_appends = counters_.unknown_appends;
  status.relists = counters_.relists;
  status.etcd_answers = !refusing_ && !IsZero(log_id_);
  status.store = etcd_monitor_.endpoints();
  status.problem = WhyNotServing();
  status.has_own_etcd = options_.has_own_etcd;
  status.stated_round_trip = options_.round_trip;
  status.store_quota_bytes = etcd_monitor_.quota_bytes();
  status.damaged_members = etcd_monitor_.damaged_members();
  status.store_full = etcd_monitor_.is_full();
  status.compaction = etcd_monitor_.compaction();
  if (NeedsConfirmation()) {
    status.unconfirmed_entry = follower_.last().index;
  }
  if (name_conflict_.exists()) {
    status.name_used_at = name_conflict_.other_address();
  }
  const etcd::NodeRecord own = MyRecord();
  status.file_identities = own.file_identities;
  status.identities_revision = own.identities_revision;
  status.leader_changes = known_.epoch.changes;
  for (const auto& [name, peer] : peers_) {
    status.peers.push_back(peer);
    if (name == options_.name) {
      status.peers.back().is_behind = !snapshots_.IsWholeCopy(trimmer_.first_index());
    }
  }
  return status;
}

}  // namespace holdfast::engine
