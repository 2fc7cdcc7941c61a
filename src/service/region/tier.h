// The records of the global tier, the etcd that all regions share, and the transactions that read
// and write them. docs/internals/formats/global.md specifies the format. This code is pure.
//
//   PREFIX/regions    MetaRecord: identifies the tier, and changes when a region joins or leaves.
//   PREFIX/region/R   RegionRecord: each renewal by the leader of region R rewrites it.
//   PREFIX/domain/D   DomainRecord: the owner and epoch of domain D, and its latest moves.
//   PREFIX/aliases/R  AliasRecord: the aliases of region R. Only R reads and writes it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "holdfast/result.h"
#include "service/core/domains/topology.h"
#include "service/core/recovery/messages.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::region {

namespace etcd = journal::etcd;

// A point in the history of the tier: an era, and an etcd revision within that era.
using TierPosition = std::pair<std::uint64_t, etcd::Revision>;

struct MetaRecord {
  static constexpr std::uint32_t kFormat = 1;
  std::uint32_t format = kFormat;
  // Identifies this set of regions. It stays the same when the tier is rebuilt.
  Id128 id{};
  // Rises each time the tier is rebuilt after it has lost state.
  std::uint64_t era = 0;
  // The id of the etcd cluster in which this era began.
  std::uint64_t etcd_cluster = 0;
  // How long a renewal lets a region serve its domains.
  Duration validity{};
  // The number of the region that joined last.
  std::uint64_t last_region_number = 0;
  // Set by the first region that notices that the tier has lost state. No region renews after that.
  bool stopped = false;
};

struct RegionRecord {
  core::Region region = {};
  // The epoch of the leader that wrote the record, and its number for that renewal. Together they
  // tell a leader whether a renewal without a response was applied.
  std::uint64_t leader_epoch = 0;
  std::uint64_t renewal_number = 0;
  // The revision of the tier that the region's log has recorded.
  etcd::Revision logged_revision = 0;
  bool removed = false;
  // Whether the region's AliasRecord is current. It is absent from records of earlier releases.
  bool aliases_recorded = false;
  // For how long clients may rely on the local namespaces of this log after its loss. It is zero
  // in the records of earlier releases, and in those that another region has rebuilt.
  core::BlockTimes longest_promise = {};
};

struct DomainRecord {
  static constexpr std::size_t kMovesMax = 8;
  core::Domain domain = {};
  std::vector<core::DomainMove> moves = {};  // Oldest first.
};

// What a new log of the region must know about one name.
struct AliasEntry {
  std::string name = {};
  // Empty if the name was an alias until recently.
  std::string target = {};
  // Not zero while the alias is being created or removed: local locks under this name may exist,
  // and last at most this long.
  Duration local_lock_time{};
  // Not zero after a removal: locks that were taken through the old alias last at most this long.
  Duration domain_lock_time{};

  bool operator==(const AliasEntry&) const = default;
};

struct AliasRecord {
  std::vector<AliasEntry> entries = {};  // Ordered by name.
};

// A record, and the etcd revision at which it was last written.
template <typename Record>
struct Stored {
  Record record = {};
  etcd::Revision revision = 0;  // Zero if the key does not exist.
};

// The decoded content of the tier.
struct TierSnapshot {
  std::uint64_t etcd_cluster = 0;
  etcd::Revision revision = 0;
  Stored<MetaRecord> meta;
  std::map<std::string, Stored<RegionRecord>> regions;
  std::map<std::string, Stored<core::Domain>> domains;
  std::map<std::string, std::vector<core::DomainMove>> moves;  // By domain.
  // The aliases of the region that has read the tier. Apply does not update them.
  Stored<AliasRecord> aliases;

  // Decodes the response to a TierTxn or a ReadOnlyTxn. Fails with kCorrupt if a value is damaged
  // or out of range, and with kUnsupported if the tier has an unknown format.
  static Result<TierSnapshot> Decode(const std::string& prefix, const etcd::TxnResult& result);
  // Stores one record, unless the snapshot has a newer one. Unknown keys are ignored.
  Status Apply(const std::string& prefix, const etcd::KeyValue& pair);

  TierPosition position() const { return {meta.record.era, revision}; }
  // These return null if there is no such record.
  const RegionRecord* FindRegion(const std::string& name) const;
  const core::Domain* FindDomain(const std::string& name) const;
  // Returns whether the logs of all regions that joined earlier have seen `region`, which must
  // exist. Regions that joined later have seen it in any case. Only such a region may get a domain,
  // because only then does every region ask it for failsafe promises (rule G11).
  bool IsKnownToAllRegions(const std::string& region) const;
  // Returns the part that a region stores in its log. It leaves out removed regions, and the fields
  // that change with each renewal.
  core::Topology ToTopology() const;
  // Returns the moves of all domains, oldest first.
  std::vector<core::DomainMove> RecentMoves() const;
};

// Returns a transaction that reads everything and changes nothing. It goes through etcd's log like
// a write, so its response is never stale.
etcd::Txn ReadOnlyTxn(const std::string& prefix, const std::string& region);

// Builds one compare-and-swap transaction. It succeeds only if the meta record, and each record
// that it replaces or requires, are still as `base` has them. Whether it succeeds or not, it reads
// everything.
class TierTxn {
 public:
  // `base` must outlive this object. `region` is the region that writes, and `wall` is the time
  // that recorded moves get.
  TierTxn(const TierSnapshot& base, std::string region, WallTime wall)
      : base_(base), region_(std::move(region)), wall_(wall) {}

  // Each returns the record that will be written. It starts as a copy of the current record, if
  // there is one.
  MetaRecord& EditMeta();
  RegionRecord& EditRegion(const std::string& name);
  core::Domain& EditDomain(const std::string& name);
  // Adds the epoch that this transaction begins to the history of a domain that it edits.
  void RecordMove(const std::string& domain, const char* cause, const std::string& from);
  // Replaces the aliases of the region that writes. That region's own record guards them.
  void RecordAliases(AliasRecord aliases);
  // Makes the transaction fail if that region has renewed in the meantime.
  void RequireUnchanged(const std::string& region) { required_regions_.push_back(region); }

  // Whether the transaction writes nothing.
  bool empty() const { return !meta_.has_value() && regions_.empty() && domains_.empty(); }
  bool EditsRegion(const std::string& region) const { return regions_.contains(region); }
  // The domains that the transaction writes.
  const std::map<std::string, core::Domain>& domains() const { return domains_; }
  // Returns the etcd transaction. There must be something to write.
  etcd::Txn Build(const std::string& prefix) const;

 private:
  DomainRecord RecordOf(const core::Domain& domain) const;

  const TierSnapshot& base_;
  const std::string region_;
  const WallTime wall_;
  std::optional<AliasRecord> aliases_;
  std::map<std::string, core::DomainMove> moves_;
  std::optional<MetaRecord> meta_;
  std::map<std::string, RegionRecord> regions_;
  std::map<std::string, core::Domain> domains_;
  std::vector<std::string> required_regions_;
};

// Begins the next epoch of a domain whose previous owner did not hand it over in order. That owner
// may have granted tokens up to `ceiling`, and its leases may still run. So tokens start above the
// ceiling, and each advisory namespace starts blocked.
void BeginEpochAfterLoss(core::Domain& domain, core::Token ceiling);

// The stored form of the records. Fields may only be added at the end.
template <typename A>
void Archive(A& a, MetaRecord& r) {
  a(r.format, r.id, r.era, r.etcd_cluster, r.validity, r.last_region_number, r.stopped);
}
template <typename A>
void Archive(A& a, RegionRecord& r) {
  a(r.region, r.leader_epoch, r.renewal_number, r.logged_revision, r.removed);
  a.Later(r.aliases_recorded);
  a.Later(r.longest_promise.locks);
  a.Later(r.longest_promise.quota);
}
template <typename A>
void Archive(A& a, DomainRecord& r) {
  // A reader ignores the end of a record. So the fields that were added to policies come last, in
  // one list for each feature level. The lists end where
  // all remaining fields have their defaults.
  core::Domain plain = r.domain;
  std::uint32_t follow_bits = 0;
  for (core::DomainNamespace& entry : plain.namespaces) {
    follow_bits |= core::FollowBitsOf(entry.policy);
    core::ResetAddedFields(entry.policy);
  }
  a(plain);
  a.Later(r.moves);
  if constexpr (A::kReading) {
    r.domain = std::move(plain);
    follow_bits = core::kFollowBits;
  }
  std::vector<core::DomainNamespace>& entries = r.domain.namespaces;
  for (std::uint32_t level = core::kFirstPolicyLevel; core::FollowBitOf(level) <= follow_bits;
       ++level) {
    std::uint64_t count = A::kReading ? 0 : entries.size();
    a.Later(count);
    for (std::size_t i = 0; i < std::min<std::uint64_t>(count, entries.size()); ++i) {
      core::ArchiveFieldsOfLevel(a, entries[i].policy, level);
    }
  }
}
template <typename A>
void Archive(A& a, AliasEntry& e) {
  a(e.name, e.target, e.local_lock_time, e.domain_lock_time);
}
template <typename A>
void Archive(A& a, AliasRecord& r) {
  a(r.entries);
}

}  // namespace holdfast::region
