// A leader's copy of the global tier, and for how long each record in it has been unchanged.
//
// There are two snapshots. last_read() is the last response to a transaction. It shows a single
// moment, so it may be written to the log. latest() adds the events of the watch, which can have
// gaps. It is used for transaction conditions and for timing takeovers, and is never logged. No
// I/O; not thread-safe.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "service/region/local_region.h"
#include "service/region/tier.h"

namespace holdfast::region {

class TierCache {
 public:
  // `local` must outlive the cache.
  explicit TierCache(const LocalRegion& local) : local_(local) {}

  // Replaces both snapshots by a response of the tier. If `continues` is true, the watch that has
  // been running is still valid, so its events that are newer than the response are kept.
  void OnRead(TierSnapshot snapshot, bool continues, BootTime now);
  // Applies watch events to latest(). Deletions, and values that do not decode, are skipped.
  // Returns whether the controller must react: the topology has changed, or the tier is stopped.
  bool OnWatchEvents(const etcd::WatchChanges& events, BootTime now);

  // Both references stay valid for the life of the cache.
  const TierSnapshot& last_read() const { return last_read_; }
  const TierSnapshot& latest() const { return latest_; }
  // How long a renewal lets a region serve. This is the value in the log, or else in the tier, or
  // else in this node's configuration.
  Duration validity() const;

  // These return how long ago this leader first saw the current version of a record, and zero if it
  // has never seen the record.
  Duration MetaUnchangedFor(BootTime now) const;
  Duration RegionUnchangedFor(const std::string& region, BootTime now) const;
  Duration DomainUnchangedFor(const std::string& domain, BootTime now) const;
  // Returns whether this leader has seen the region's record change within half a validity.
  bool IsRenewing(const std::string& region, BootTime now) const;

 private:
  struct Observation {
    etcd::Revision revision = 0;
    BootTime first_seen{};
    bool replaced_earlier = false;  // This leader has also seen an earlier version.
  };
  using Observations = std::map<std::string, Observation>;

  static Duration UnchangedFor(const Observations& observations, const std::string& name,
                               BootTime now);
  void ObserveRecords(BootTime now);

  const LocalRegion& local_;
  TierSnapshot last_read_;
  TierSnapshot latest_;
  std::vector<etcd::KeyValue> recent_events_;  // The watch events since the last response.
  Observation meta_;
  Observations regions_;
  Observations domains_;
};

}  // namespace holdfast::region
