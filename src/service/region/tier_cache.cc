// Merges the global tier's responses and watch events, and times how long records stay unchanged.
#include "service/region/tier_cache.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::region {

Duration TierCache::validity() const {
  return local_.domains().HasTopology()  ? local_.topology().validity
         : last_read_.meta.revision != 0 ? last_read_.meta.record.validity
                                         : local_.options().validity;
}

void TierCache::OnRead(TierSnapshot snapshot, bool continues, BootTime now) {
  const bool same_era = snapshot.meta.record.era == last_read_.meta.record.era;
  HF_CHECK(same_era || !continues, "revisions of different eras cannot be compared");
  last_read_ = std::move(snapshot);
  latest_ = last_read_;
  for (const etcd::KeyValue& pair : std::exchange(recent_events_, {})) {
    if (continues && pair.mod_revision > last_read_.revision) {
      const Status applied = latest_.Apply(local_.options().prefix, pair);
      HF_CHECK(applied.ok(), "only events that have decoded are kept");
    }
  }
  if (!same_era) {
    meta_ = {};
    regions_.clear();
    domains_.clear();
  }
  ObserveRecords(now);
}

bool TierCache::OnWatchEvents(const etcd::WatchChanges& events, BootTime now) {
  constexpr std::ptrdiff_t kEventsKept = 256;
  const core::Topology before = latest_.ToTopology();
  for (const etcd::Change& change : events.changes) {
    TierSnapshot changed = latest_;  // A failed Apply may leave an empty record behind.
    if (!change.deleted && changed.Apply(local_.options().prefix, change.pair).ok()) {
      latest_ = std::move(changed);
      recent_events_.push_back(change.pair);
    }
  }
  recent_events_.erase(recent_events_.begin(),
                       recent_events_.end() - std::min(std::ssize(recent_events_), kEventsKept));
  ObserveRecords(now);
  return !before.HasSameContent(latest_.ToTopology()) || latest_.meta.record.stopped;
}

void TierCache::ObserveRecords(BootTime now) {
  const auto observe = [now](Observation& observation, etcd::Revision revision) {
    if (observation.revision != revision) {
      observation = {revision, now, observation.revision != 0};
    }
  };
  observe(meta_, latest_.meta.revision);
  for (const auto& [name, stored] : latest_.regions) {
    observe(regions_[name], stored.revision);
  }
  for (const auto& [name, stored] : latest_.domains) {
    observe(domains_[name], stored.revision);
  }
}

Duration TierCache::UnchangedFor(const Observations& observations, const std::string& name,
                                 BootTime now) {
  const auto found = observations.find(name);
  return found == observations.end() ? Duration{} : now - found->second.first_seen;
}

Duration TierCache::MetaUnchangedFor(BootTime now) const {
  return meta_.revision == 0 ? Duration{} : now - meta_.first_seen;
}

Duration TierCache::RegionUnchangedFor(const std::string& region, BootTime now) const {
  return UnchangedFor(regions_, region, now);
}

Duration TierCache::DomainUnchangedFor(const std::string& domain, BootTime now) const {
  return UnchangedFor(domains_, domain, now);
}

bool TierCache::IsRenewing(const std::string& region, BootTime now) const {
  const auto found = regions_.find(region);
  return found != regions_.end() && found->second.replaced_earlier &&
         now - found->second.first_seen <= validity() / 2;
}

}  // namespace holdfast::region
