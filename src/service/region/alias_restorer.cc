// Restores the aliases of a new or restored log from their copy in the global tier.
#include "service/region/alias_restorer.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/log.h"

namespace holdfast::region {

void AliasRestorer::OnTierRead(const TierSnapshot& tier, const RegionRecord* own, bool intact) {
  has_read_tier_ = true;
  record_.reset();
  if (AliasStateOf(local_.domains()) == AliasState::kSettled || !intact) {
    return;
  }
  // A region that the tier has never heard of has no aliases, unless the tier was lost as well.
  if (own != nullptr ? own->aliases_recorded : !ShowsLostState(local_.domains())) {
    record_ = own != nullptr ? tier.aliases.record : AliasRecord{};
  }
}

AliasRestorer::Obstacle AliasRestorer::ObstacleTo(const AliasEntry& entry, BootTime now) const {
  if (local_.domains().HasTopology() && local_.domains().aliases().contains(entry.name)) {
    return Obstacle::kDone;
  }
  const Duration wait =
      core::AddClockDrift(std::max(entry.local_lock_time, entry.domain_lock_time));
  if (!started_at_.has_value() || !local_.domains().HasTopology()) {
    return wait > Duration{} ? Obstacle::kHolders : Obstacle::kNone;
  }
  if (now - *started_at_ < wait) {
    return Obstacle::kHolders;
  }
  if (entry.target.empty()) {
    return Obstacle::kDone;
  }
  if (local_.topology().FindNamespace(entry.target) == nullptr) {
    return confirmed_ ? Obstacle::kDone : Obstacle::kNoTarget;
  }
  return local_.domains().IsUnused(entry.name, local_.machine().now()) ? Obstacle::kNone
                                                                       : Obstacle::kInUse;
}

std::vector<AliasRestorer::Pending> AliasRestorer::ListPending(BootTime now) const {
  std::vector<Pending> pending;
  if (!record_.has_value() || AliasStateOf(local_.domains()) == AliasState::kSettled) {
    return pending;
  }
  for (const AliasEntry& entry : record_->entries) {
    if (const Obstacle obstacle = ObstacleTo(entry, now); obstacle != Obstacle::kDone) {
      pending.push_back({entry.name, obstacle});
    }
  }
  return pending;
}

// An alias that was being changed when the log was lost is stale too: it comes back after its wait.
std::vector<std::string> AliasRestorer::StaleAliases() const {
  std::vector<std::string> stale;
  if (!record_.has_value() || AliasStateOf(local_.domains()) != AliasState::kNotJoined) {
    return stale;
  }
  for (const auto& [name, target] : local_.domains().aliases()) {
    const AliasEntry* entry = core::FindByName(record_->entries, name);
    if (entry == nullptr || *entry != AliasEntry{.name = name, .target = target}) {
      stale.push_back(name);
    }
  }
  return stale;
}

void AliasRestorer::Advance(BootTime now) {
  constexpr Duration kRetryInterval = Millis(100);
  if (!record_.has_value()) {
    return;
  }
  started_at_ = started_at_.value_or(now);
  if (in_flight_ > 0 || now < retry_at_) {
    return;
  }
  retry_at_ = now + kRetryInterval;
  for (const std::string& name : StaleAliases()) {
    Submit(name, {});
  }
  if (AliasStateOf(local_.domains()) != AliasState::kRestoring) {
    return;
  }
  for (const AliasEntry& entry : record_->entries) {
    if (ObstacleTo(entry, now) == Obstacle::kNone) {
      Submit(entry.name, entry.target);
    }
  }
}

// The target's tokens were raised above the local ones before the alias was recorded.
void AliasRestorer::Submit(const std::string& name, const std::string& target) {
  log::Info("restoring an alias from the global tier name={} target=\"{}\"", name, target);
  ++in_flight_;
  client_.Propose({{}, {}, core::SetAlias{{}, name, target, core::kTokenMax}},
                  [this](engine::Reply& /*reply*/, BootTime /*now*/) { --in_flight_; });
}

bool AliasRestorer::MarkAliasState(core::Topology& topology, BootTime now) const {
  const AliasState state = AliasStateOf(local_.domains());
  if (state == AliasState::kSettled) {
    return true;
  }
  if (!StaleAliases().empty()) {
    return false;
  }
  if (NeedsConfirmation()) {
    // The log ignores a topology with a lower revision than it has in that era.
    const bool stays = state == AliasState::kRestoring && topology.era == local_.topology().era;
    topology.revision = stays ? kRevisionWhileRestoring : kRevisionWhileUnconfirmed;
  } else if (!ListPending(now).empty()) {
    topology.revision = kRevisionWhileRestoring;
  }
  return true;
}

bool AliasRestorer::NeedsConfirmation() const {
  return has_read_tier_ && !record_.has_value() && !confirmed_ &&
         AliasStateOf(local_.domains()) != AliasState::kSettled;
}

bool AliasRestorer::HasWorkDue(BootTime now) const {
  if (AliasStateOf(local_.domains()) == AliasState::kSettled || NeedsConfirmation()) {
    return false;
  }
  const std::vector<Pending> pending = ListPending(now);
  return pending.empty() || std::any_of(pending.begin(), pending.end(), [](const Pending& one) {
           return one.obstacle == Obstacle::kNone;
         });
}

std::string AliasRestorer::WhyNotLocal(const std::string& name, BootTime now) const {
  HF_CHECK(has_read_tier_, "only the tier can say which names are local");
  if (!record_.has_value()) {
    return kConfirmationAdvice;
  }
  const AliasEntry* entry = core::FindByName(record_->entries, name);
  const Obstacle obstacle = entry == nullptr ? Obstacle::kDone : ObstacleTo(*entry, now);
  return obstacle == Obstacle::kDone ? "" : Explain({name, obstacle});
}

std::string AliasRestorer::Explain(const Pending& pending) {
  const std::string subject =
      "the name " + pending.name + " was an alias before this region lost its state";
  switch (pending.obstacle) {
    case Obstacle::kHolders:
      return subject + ", and is not served until the locks taken under it have expired";
    case Obstacle::kInUse:
      return subject +
             ", and will be restored when the local namespace of that name has no locks, sessions, "
             "pools or block";
    case Obstacle::kNoTarget:
      return subject +
             ", and its target no longer exists: create the target again, or drop the alias with "
             "`holdfast region recover --confirm-aliases`";
    case Obstacle::kDone:
    case Obstacle::kNone:
      break;
  }
  return subject + ", and will be restored by `holdfast region recover`";
}

}  // namespace holdfast::region
