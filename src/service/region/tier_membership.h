// Decides from each response of the global tier whether this region is a member of it, and if not,
// why. It also writes the two changes that follow from that: joining the tier, and stopping a tier
// that has lost state. No I/O; not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "service/region/local_region.h"
#include "service/region/tier.h"

namespace holdfast::region {

enum class MembershipState : std::uint8_t {
  kUnknown,        // The tier has not responded to this leader yet.
  kMember,         // The tier is intact and has this log's record. Only a member renews.
  kNotJoined,      // The tier has no record of this region, or is empty. The region will join.
  kNameTaken,      // The record under this region's name belongs to another log.
  kRemoved,        // An operator has removed this region.
  kTierLostState,  // The tier was emptied or restored from a backup.
  kTierUnusable,   // The tier belongs to other regions or does not decode, or the name is wrong.
  kDeposed,        // A later leader of the same log has renewed.
};

class TierMembership {
 public:
  // `local` must outlive this object.
  explicit TierMembership(const LocalRegion& local);

  // Classifies a response. `expected` is the furthest position that any region was known to have
  // seen when the request was sent. A tier that is behind it has lost state.
  void OnRead(const TierSnapshot& tier, TierPosition expected);
  // Records a response that could not be decoded.
  void OnUnreadable(const Error& error);
  // Records why the last step failed, for messages. An empty string clears it.
  void set_last_error(std::string error) { last_error_ = std::move(error); }
  // Returns false, and makes the tier unusable, if the log belongs to a region of another name.
  bool CheckRegionName();

  // Adds this region's record to `txn`, and the meta record if the tier is empty. The state must be
  // kNotJoined or kRemoved. `aliases_recorded` tells whether the tier knows the region's aliases.
  void PlanJoin(const TierSnapshot& tier, bool aliases_recorded, TierTxn& txn);
  // Marks a tier that has lost state as stopped, so that regions which cannot detect the loss do
  // not keep using it. The state must be kTierLostState.
  void PlanStop(const TierSnapshot& tier, TierTxn& txn) const;

  MembershipState state() const { return state_; }
  bool is_member() const { return state_ == MembershipState::kMember; }
  // Returns whether `tier`, which may be newer than the last response, still lets this leader
  // renew.
  bool MayRenewIn(const TierSnapshot& tier) const;
  // The furthest position of an intact tier that this leader or its log has seen.
  TierPosition position() const { return position_; }
  const std::string& last_error() const { return last_error_; }
  // Returns what is wrong, for an operator. It is empty while the tier responds to a member.
  std::string DescribeProblem() const;
  // Returns the alarm code of the state, or null if the state is normal or passes by itself.
  const char* AlarmCode() const;

 private:
  MembershipState Classify(const TierSnapshot& tier, TierPosition expected);
  MembershipState ClassifyOwnRecord(const TierSnapshot& tier) const;
  bool HasLostState(const TierSnapshot& tier, TierPosition expected) const;

  const LocalRegion& local_;
  MembershipState state_ = MembershipState::kUnknown;
  std::string last_error_;
  // An era that has lost state stays lost, even after its revision has caught up.
  std::optional<std::uint64_t> lost_era_;
  TierPosition position_;
};

}  // namespace holdfast::region
