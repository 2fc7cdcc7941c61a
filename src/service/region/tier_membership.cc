// Decides whether this region is a member of the global tier, and whether the tier has lost state.
#include "service/region/tier_membership.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/check.h"

namespace holdfast::region {

TierMembership::TierMembership(const LocalRegion& local)
    : local_(local), position_(local.topology().era, local.topology().revision) {}

void TierMembership::OnRead(const TierSnapshot& tier, TierPosition expected) {
  last_error_.clear();
  state_ = Classify(tier, expected);
  if (is_member()) {
    position_ = std::max(position_, tier.position());
  }
}

void TierMembership::OnUnreadable(const Error& error) {
  state_ = MembershipState::kTierUnusable;
  last_error_ = "the global tier cannot be read: " + error.message;
}

bool TierMembership::CheckRegionName() {
  const core::Domains& domains = local_.domains();
  if (!domains.HasTopology() || domains.region() == local_.name()) {
    return true;
  }
  state_ = MembershipState::kTierUnusable;
  last_error_ = fmt::format("global.region is {} on this node, but its log belongs to region {}",
                            local_.name(), domains.region());
  return false;
}

MembershipState TierMembership::Classify(const TierSnapshot& tier, TierPosition expected) {
  const MetaRecord& meta = tier.meta.record;
  const bool has_joined = local_.domains().HasTopology();
  if (tier.meta.revision == 0) {
    return has_joined || !tier.domains.empty() ? MembershipState::kTierLostState
                                               : MembershipState::kNotJoined;
  }
  if (has_joined && meta.id != local_.topology().id) {
    last_error_ =
        "the keys under global.prefix in global.etcd belong to the global tier of another set of "
        "regions";
    return MembershipState::kTierUnusable;
  }
  if (meta.stopped || lost_era_ == meta.era || HasLostState(tier, expected)) {
    lost_era_ = meta.era;
    return MembershipState::kTierLostState;
  }
  return ClassifyOwnRecord(tier);
}

MembershipState TierMembership::ClassifyOwnRecord(const TierSnapshot& tier) const {
  const RegionRecord* own = tier.FindRegion(local_.name());
  const bool of_this_log = own != nullptr && own->region.log_id == local_.log_id();
  if (own == nullptr || own->removed) {
    return of_this_log ? MembershipState::kRemoved : MembershipState::kNotJoined;
  }
  if (!of_this_log) {
    return MembershipState::kNameTaken;
  }
  return own->leader_epoch > local_.leader_epoch() ? MembershipState::kDeposed
                                                   : MembershipState::kMember;
}

// The tier has lost state if it is older than what some region has seen (rule G12). A restored etcd
// may have its old cluster id, and new writes may have raised its revision again, so the records
// themselves are compared with the log too.
bool TierMembership::HasLostState(const TierSnapshot& tier, TierPosition expected) const {
  if (tier.meta.record.etcd_cluster != tier.etcd_cluster || tier.position() < expected) {
    return true;
  }
  const core::Topology& logged = local_.topology();
  const auto domain_went_back = [&](const core::Domain& domain) {
    const core::Domain* stored = tier.FindDomain(domain.name);
    return stored == nullptr || stored->version < domain.version || stored->epoch < domain.epoch;
  };
  const auto region_went_back = [&](const core::Region& region) {
    const RegionRecord* stored = tier.FindRegion(region.name);
    return stored == nullptr || stored->region.ceiling < region.ceiling;
  };
  return tier.meta.record.era == logged.era &&
         (std::any_of(logged.domains.begin(), logged.domains.end(), domain_went_back) ||
          std::any_of(logged.regions.begin(), logged.regions.end(), region_went_back));
}

bool TierMembership::MayRenewIn(const TierSnapshot& tier) const {
  return !tier.meta.record.stopped && ClassifyOwnRecord(tier) == MembershipState::kMember;
}

void TierMembership::PlanJoin(const TierSnapshot& tier, bool aliases_recorded, TierTxn& txn) {
  HF_CHECK(state_ == MembershipState::kNotJoined || state_ == MembershipState::kRemoved,
           "only a region without a live record joins");
  if (tier.ToTopology().regions.size() >= core::kRegionsMax) {
    last_error_ = "the global tier has reached its limit of " + std::to_string(core::kRegionsMax) +
                  " regions";
    return;
  }
  MetaRecord& meta = txn.EditMeta();
  if (tier.meta.revision == 0) {
    meta = {.id = local_.log_id(),
            .era = 1,
            .etcd_cluster = tier.etcd_cluster,
            .validity = local_.options().validity};
  }
  RegionRecord& own = txn.EditRegion(local_.name());
  own.region.had_earlier_log = own.removed;
  own.region.number = ++meta.last_region_number;
  own.removed = false;
  own.aliases_recorded = own.aliases_recorded || aliases_recorded;
}

void TierMembership::PlanStop(const TierSnapshot& tier, TierTxn& txn) const {
  HF_CHECK(state_ == MembershipState::kTierLostState, "an intact tier is never stopped");
  if (tier.meta.record.stopped || !local_.domains().HasTopology()) {
    return;
  }
  MetaRecord& meta = txn.EditMeta();
  if (tier.meta.revision == 0) {
    const core::Topology& logged = local_.topology();
    meta = {.id = logged.id, .era = logged.era, .validity = logged.validity};
  }
  meta.stopped = true;
}

std::string TierMembership::DescribeProblem() const {
  switch (state_) {
    case MembershipState::kNameTaken:
      return fmt::format(
          "another cluster is registered as region {} in the global tier: give this cluster "
          "another global.region, or, if it replaces a cluster that is gone, run `holdfast region "
          "recover`",
          local_.name());
    case MembershipState::kRemoved:
      return "this region was removed; run `holdfast region recover` to join again";
    case MembershipState::kTierLostState:
      return "the global tier has lost state: run `holdfast region recover`";
    case MembershipState::kDeposed:
      return "a newer leader of this region has renewed in the global tier";
    case MembershipState::kUnknown:
    case MembershipState::kNotJoined:
      return last_error_.empty() ? "this region has not joined the global tier yet" : last_error_;
    case MembershipState::kMember:
    case MembershipState::kTierUnusable:
      break;
  }
  return last_error_;
}

const char* TierMembership::AlarmCode() const {
  switch (state_) {
    case MembershipState::kNameTaken:
      return "NAME_TAKEN";
    case MembershipState::kRemoved:
      return "REGION_REMOVED";
    case MembershipState::kTierLostState:
      return "TIER_LOST_STATE";
    case MembershipState::kTierUnusable:
      return "TIER_UNUSABLE";
    case MembershipState::kDeposed:
      return "LEADER_DEPOSED";
    case MembershipState::kUnknown:
    case MembershipState::kNotJoined:
    case MembershipState::kMember:
      break;
  }
  return nullptr;
}

}  // namespace holdfast::region
