// The records of the global tier, and swaps of them. Format: docs/formats/global.md. Pure.
//
//   PREFIX/regions    which world this is; written whenever a region comes or goes
//   PREFIX/region/R   written by each renewal of R's leader
//   PREFIX/domain/D   who owns D, under which epoch, and its latest moves
//   PREFIX/aliases/R  the aliases of region R; only R reads and writes it
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "holdfast/result.h"
#include "service/core/domains/topology.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::region {

namespace etcd = journal::etcd;

// How far the tier has come: its era, and its revision within that.
using Progress = std::pair<std::uint64_t, etcd::Revision>;

struct RollRecord {
  static constexpr std::uint32_t kFormat = 1;
  std::uint32_t format = kFormat;
  Id128 id{};
  std::uint64_t era = 0;
  std::uint64_t etcd_cluster = 0;
  Duration validity{};
  std::uint64_t last_number = 0;  // of a region
  bool stopped = false;           // somebody has noticed that state was lost (G12)
};

struct RegionRecord {
  core::Region region = {};
  std::uint64_t leader_epoch = 0;
  std::uint64_t beat = 0;   // counts the renewals of that leader
  etcd::Revision seen = 0;  // of the tier, by the region's log
  bool removed = false;
  // Whether the region's AliasRecord is current. A released build drops this field when it writes
  // the record, which is right, because it changes aliases without recording them.
  bool aliases_recorded = false;
};

struct DomainRecord {
  static constexpr std::size_t kMovesMax = 8;
  core::Domain domain = {};
  std::vector<core::DomainMove> moves = {};  // oldest first; a released build drops them
};

// What a new log of the region must know about one name.
struct AliasEntry {
  std::string name = {};
  std::string target = {};  // empty: the name was an alias until recently
  // Not zero while the alias is being created or removed: local locks under this name may exist,
  // and last at most this long.
  Duration local_promise{};
  // Not zero after a removal: locks that were taken through the old alias last at most this long.
  Duration domain_promise{};

  bool operator==(const AliasEntry&) const = default;
};

struct AliasRecord {
  std::vector<AliasEntry> entries = {};  // ordered by name
};

template <typename Record>
struct Stored {
  Record record = {};
  etcd::Revision revision = 0;  // 0: there is none
};

struct Tier {
  std::uint64_t etcd_cluster = 0;
  etcd::Revision revision = 0;
  Stored<RollRecord> roll;
  std::map<std::string, Stored<RegionRecord>> regions;
  std::map<std::string, Stored<core::Domain>> domains;
  std::map<std::string, std::vector<core::DomainMove>> moves;  // by domain
  Stored<AliasRecord> aliases;  // of the region that has read the tier; Take leaves it as it is

  // Of the answer to a transaction of Draft or Probe. kCorrupt, kUnsupported.
  static Result<Tier> Read(const std::string& prefix, const etcd::TxnResult& result);
  // A record in place of an older one. Keys that this build does not know are passed over.
  Status Take(const std::string& prefix, const etcd::KeyValue& pair);

  Progress progress() const { return {roll.record.era, revision}; }
  const RegionRecord* FindRegion(const std::string& name) const;
  const core::Domain* FindDomain(const std::string& name) const;
  core::World ToWorld() const;
  // The moves of all domains, oldest first.
  std::vector<core::DomainMove> RecentMoves() const;
};

// Reads everything and changes nothing. It passes through etcd's log as a write does, so that its
// answer is never an old one.
etcd::Txn Probe(const std::string& prefix, const std::string& region);

// One transaction in the making. It is guarded by the roll, and by each record that it replaces or
// relies on, as `tier` has them; done or not, it reads everything.
class Draft {
 public:
  // `region` is the one that writes. `wall` is the time that recorded moves get.
  Draft(const Tier& tier, std::string region, WallTime wall)
      : tier_(tier), region_(std::move(region)), wall_(wall) {}

  // Each gives the record that will be written: at first a copy of the present one, if there is
  // one.
  RollRecord& EditRoll();
  RegionRecord& EditRegion(const std::string& name);
  core::Domain& EditDomain(const std::string& name);
  // Adds the epoch that this draft begins to the history of the domain.
  void RecordMove(const std::string& domain, const char* cause, const std::string& from);
  // Replaces the aliases of the region that writes. Its own record guards them.
  void RecordAliases(AliasRecord aliases);
  void RelyOn(const std::string& region) { relied_on_.push_back(region); }

  bool empty() const { return !roll_.has_value() && regions_.empty() && domains_.empty(); }
  bool Edits(const std::string& region) const { return regions_.contains(region); }
  const std::map<std::string, core::Domain>& domains() const { return domains_; }
  etcd::Txn Finish(const std::string& prefix) const;

 private:
  DomainRecord RecordOf(const core::Domain& domain) const;

  const Tier& tier_;
  const std::string region_;
  const WallTime wall_;
  std::optional<AliasRecord> aliases_;
  std::map<std::string, core::DomainMove> moves_;
  std::optional<RollRecord> roll_;
  std::map<std::string, RegionRecord> regions_;
  std::map<std::string, core::Domain> domains_;
  std::vector<std::string> relied_on_;
};

template <typename A>
void Archive(A& a, RollRecord& r) {
  a(r.format, r.id, r.era, r.etcd_cluster, r.validity, r.last_number, r.stopped);
}
template <typename A>
void Archive(A& a, RegionRecord& r) {
  a(r.region, r.leader_epoch, r.beat, r.seen, r.removed);
  a.Later(r.aliases_recorded);
}
template <typename A>
void Archive(A& a, DomainRecord& r) {
  a(r.domain);
  a.Later(r.moves);
}
template <typename A>
void Archive(A& a, AliasEntry& e) {
  a(e.name, e.target, e.local_promise, e.domain_promise);
}
template <typename A>
void Archive(A& a, AliasRecord& r) {
  a(r.entries);
}

}  // namespace holdfast::region
