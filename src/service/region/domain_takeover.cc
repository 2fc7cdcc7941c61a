// Steward: what a renewal writes by itself. Joining, gate one, releases.
#include <algorithm>

#include "common/base/planted.h"
#include "service/region/region_controller.h"

namespace holdfast::region {
namespace {

bool IsAllFenced(const core::Domain& domain) {
  return std::all_of(
      domain.namespaces.begin(), domain.namespaces.end(),
      [](const core::DomainNamespace& entry) { return entry.promise == Duration{}; });
}

}  // namespace

void Steward::Plan(Draft& draft, BootTime now) {
  if (condition_ == Condition::kNew) {
    return Join(draft);
  }
  if (condition_ == Condition::kLost && !fresh_.roll.record.stopped && log().KnowsWorld()) {
    // So that regions which know less do not go on.
    RollRecord& roll = draft.EditRoll();
    if (fresh_.roll.revision == 0) {
      roll = {.id = log().world().id, .era = log().world().era, .validity = V()};
    }
    roll.stopped = true;
  }
  if (condition_ != Condition::kSound) {
    return;
  }
  if (AliasStateOf(log()) == AliasState::kSettled) {
    alias_recorder_.Plan(draft, now);
  }
  const bool tidies = now >= tidy_at_;
  tidy_at_ = tidies ? now + V() / 4 : tidy_at_;
  const bool welcome = IsWelcome(options_.name);
  for (const auto& [name, stored] : fresh_.domains) {
    const core::Domain& domain = stored.record;
    const core::Standing* standing = log().Find(name);
    if (domain.owner != options_.name || domain.released) {
      if (welcome && IsDue(domain, now) && !draft.domains().contains(name)) {
        PassGateOne(draft, domain);
      }
    } else if (standing != nullptr && standing->released && standing->epoch == domain.epoch) {
      core::Domain& released = draft.EditDomain(name);  // G7
      released.released = true;
      released.successor = standing->successor;
      released.floor = std::max(released.floor, member_.machine().last_token());
    } else if (tidies) {
      TidyNamespaces(draft, domain, now);
    }
  }
  // What the watch has told is to be read, so that it can be logged; and tokens must not run out.
  const core::Token ceiling = fresh_.FindRegion(options_.name)->region.ceiling;
  if (fresh_.roll.record.stopped || !fresh_.ToWorld().SaysTheSame(log().world()) ||
      (member_.machine().last_token() + options_.token_step / 2 > ceiling &&
       ceiling < core::kTokenMax)) {
    renew_at_ = now;
  }
}

void Steward::Join(Draft& draft) {
  if (fresh_.ToWorld().regions.size() >= core::kRegionsMax) {
    trouble_ = "the global tier has " + std::to_string(core::kRegionsMax) + " regions already";
    return;
  }
  RollRecord& roll = draft.EditRoll();
  if (fresh_.roll.revision == 0) {
    roll = {.id = member_.log_id(),
            .era = 1,
            .etcd_cluster = fresh_.etcd_cluster,
            .validity = options_.validity};
  }
  RegionRecord& own = draft.EditRegion(options_.name);
  own.region.reborn = own.removed;
  own.region.number = ++roll.last_number;
  own.removed = false;
  own.aliases_recorded = own.aliases_recorded || alias_restorer_.has_record();
}

// G11: whoever asks for promises asks this region too. Those that joined later have seen it.
bool Steward::IsWelcome(const std::string& region) const {
  const std::uint64_t number = fresh_.FindRegion(region)->region.number;
  return std::all_of(fresh_.regions.begin(), fresh_.regions.end(), [&](const auto& entry) {
    const RegionRecord& other = entry.second.record;
    return other.removed || other.region.number >= number || other.region.roll >= number;
  });
}

Duration Steward::StillFor(const std::string& key, BootTime now) const {
  const auto sighting = sightings_.find(key);
  return sighting == sightings_.end() ? Duration{} : now - sighting->second.at;
}

bool Steward::IsAlive(const std::string& region, BootTime now) const {
  const auto sighting = sightings_.find(RegionSighting(region));
  return sighting != sightings_.end() && sighting->second.replaced_one &&
         now - sighting->second.at <= V() / 2;
}

// G4.
bool Steward::MayPassGateOne(const core::Domain& domain, BootTime now) const {
  const Duration wait = Planted(Bug::kPromotedEarly) ? V() * 3 / 4 : WaitForOwner();
  return StillFor(RegionSighting(domain.owner), now) >= wait && IsRenewed(now) &&
         steady_since_.has_value() && now - *steady_since_ >= V() / 2;
}

// G7 and G10. What is released is for anybody when its successor has not come.
bool Steward::IsDue(const core::Domain& domain, BootTime now) const {
  if (domain.released) {
    return domain.successor == options_.name || StillFor(DomainSighting(domain.name), now) >= V();
  }
  const core::Standing* standing = log().Find(domain.name);
  if (domain.frozen || !MayPassGateOne(domain, now) || standing == nullptr ||
      standing->epoch != domain.epoch) {
    return false;
  }
  const Neighbours::Neighbour* owner = neighbours_.Find(domain.owner);
  return (IsAllFenced(domain) ||
          StillFor(RegionSighting(domain.owner), now) >= options_.patience) &&
         (!domain.promoted || member_.machine().now() - standing->since >= options_.patience) &&
         (owner == nullptr || !owner->clock.differs());
}

void Steward::PassGateOne(Draft& draft, const core::Domain& domain) const {
  core::Domain& taken = draft.EditDomain(domain.name);
  const RegionRecord* owner = fresh_.FindRegion(domain.owner);
  BeginEpochAfterLoss(taken, domain.released || owner == nullptr ? 0 : owner->region.ceiling);
  taken.owner = options_.name;
  taken.promoted = !domain.released;
  draft.RecordMove(domain.name,
                   domain.released ? core::move_cause::kPlannedMove : core::move_cause::kPromotion,
                   domain.owner);
  if (domain.released) {
    for (core::DomainNamespace& entry : taken.namespaces) {
      entry.block = {};
    }
  } else {
    draft.RelyOn(domain.owner);
  }
}

// The successor sends one transaction at a time: news of a release that meets one of its renewals
// waits, and nobody serves meanwhile. Its next renewal leaves V/4 after the last one, which was
// seen here up to one and a half commits late; the news takes as long. What is all `fenced` is
// served here until its release, so that had better come just after a renewal.
bool Steward::IsBadMomentToRelease(const core::Domain& domain, BootTime now) const {
  const Duration still = StillFor(RegionSighting(log().Find(domain.name)->successor), now);
  return IsAllFenced(domain) && still + 3 * commit_time_ >= V() / 4;
}

// Only while the tier is there to hear of it, and nothing else is on its way to it.
void Steward::ReleaseWhatIsDrained(BootTime now) {
  if (releasing_ || condition_ != Condition::kSound || !IsRenewed(now) || call_.attempts > 0) {
    return;
  }
  const std::optional<BootTime> since = std::exchange(release_put_off_at_, std::nullopt);
  for (const core::Domain& domain : log().world().domains) {
    if (!log().IsDrained(domain.name, member_.machine().now())) {
      continue;
    }
    if (now - since.value_or(now) < V() / 4 && IsBadMomentToRelease(domain, now)) {
      release_put_off_at_ = since.value_or(now);
      continue;
    }
    releasing_ = true;
    courier_.Log({{}, {}, core::ReleaseDomain{{}, {domain.name, domain.epoch}}},
                 [this](engine::Reply& /*reply*/, BootTime) { releasing_ = false; });
  }
}

}  // namespace holdfast::region
