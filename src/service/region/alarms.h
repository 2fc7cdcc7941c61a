// The alarms of a region's leader. Each says what is wrong, under a stable code, and since when.
// docs/operating/regions.md lists the codes. Not thread-safe.
#pragma once

#include <string>
#include <vector>

#include "service/core/domains/messages.h"
#include "service/region/alias_restorer.h"
#include "service/region/peer_regions.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::region {

using AlarmList = std::vector<core::AlarmView>;

// Each of these appends the alarms of one source. A message must not change while its cause lasts.
void AddVoterAlarms(const std::vector<etcd::EndpointHealth>& voters, AlarmList& alarms);
// `renews` tells whether that region is renewing in the global tier.
void AddPeerAlarms(const std::string& region, const PeerRegions::Peer& peer, bool renews,
                   AlarmList& alarms);
void AddAliasAlarms(const AliasRestorer& restorer, BootTime now, AlarmList& alarms);

// Remembers when each alarm was raised.
class ActiveAlarms {
 public:
  // Gives each alarm the time at which it was raised, which is `wall` for a new one.
  AlarmList WithStartTimes(AlarmList alarms, WallTime wall) const;
  // Replaces the active alarms, and logs the new ones with `last_error`.
  void Update(AlarmList alarms, WallTime wall, const std::string& last_error);
  std::size_t size() const { return active_.size(); }

 private:
  const core::AlarmView* Find(const core::AlarmView& alarm) const;

  AlarmList active_;
};

}  // namespace holdfast::region
