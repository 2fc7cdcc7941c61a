// Decodes the records of the global tier, and builds the etcd transactions that change them.
#include "service/region/tier.h"

#include <algorithm>
#include <set>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/core/domains/messages.h"
#include "service/replication/etcd_layout.h"

namespace holdfast::region {
namespace {

std::string MetaKey(const std::string& prefix) {
  return prefix + "/regions";
}

std::string RegionKey(const std::string& prefix, const std::string& name) {
  return prefix + "/region/" + name;
}

std::string DomainKey(const std::string& prefix, const std::string& name) {
  return prefix + "/domain/" + name;
}

std::string AliasKey(const std::string& prefix, const std::string& region) {
  return prefix + "/aliases/" + region;
}

// This reads only the four kinds of keys, because a region's log may live below the same prefix.
std::vector<etcd::Operation> ReadAll(const std::string& prefix, const std::string& region) {
  const auto all = [](const std::string& begin) {
    return etcd::Get{.key = begin, .end = etcd::PrefixEnd(begin)};
  };
  return {etcd::Get{.key = MetaKey(prefix), .end = {}}, all(RegionKey(prefix, "")),
          all(DomainKey(prefix, "")), etcd::Get{.key = AliasKey(prefix, region), .end = {}}};
}

// Decodes a value into `stored`, unless that holds a newer revision.
template <typename Record>
Status DecodeIfNewer(const etcd::KeyValue& pair, Stored<Record>& stored) {
  Result<Record> record = etcd::DecodeRecord<Record>(pair);
  if (!record.ok()) {
    return record.error();
  }
  if (pair.mod_revision > stored.revision) {
    stored = {std::move(*record), pair.mod_revision};
  }
  return {};
}

template <typename Record>
etcd::Revision RevisionIn(const std::map<std::string, Stored<Record>>& records,
                          const std::string& name) {
  const auto found = records.find(name);
  return found == records.end() ? 0 : found->second.revision;
}

}  // namespace

Result<TierSnapshot> TierSnapshot::Decode(const std::string& prefix,
                                          const etcd::TxnResult& result) {
  TierSnapshot tier;
  tier.etcd_cluster = result.cluster_id;
  tier.revision = result.revision;
  for (const std::vector<etcd::KeyValue>& found : result.gets) {
    for (const etcd::KeyValue& pair : found) {
      const Status applied = pair.key.starts_with(AliasKey(prefix, ""))
                                 ? DecodeIfNewer(pair, tier.aliases)
                                 : tier.Apply(prefix, pair);
      if (!applied.ok()) {
        return applied.error();
      }
    }
  }
  if (tier.meta.record.format != MetaRecord::kFormat) {
    return UnsupportedError("it was written by a newer release");
  }
  if (const Status valid =
          tier.meta.revision == 0 ? Status() : core::CheckTopology(tier.ToTopology());
      !valid.ok()) {
    return CorruptError(valid.error().message);
  }
  return tier;
}

Status TierSnapshot::Apply(const std::string& prefix, const etcd::KeyValue& pair) {
  if (pair.key == MetaKey(prefix)) {
    return DecodeIfNewer(pair, meta);
  }
  if (const std::string begin = RegionKey(prefix, ""); pair.key.starts_with(begin)) {
    return DecodeIfNewer(pair, regions[pair.key.substr(begin.size())]);
  }
  if (const std::string begin = DomainKey(prefix, ""); pair.key.starts_with(begin)) {
    Result<DomainRecord> record = etcd::DecodeRecord<DomainRecord>(pair);
    if (!record.ok()) {
      return record.error();
    }
    const std::string name = pair.key.substr(begin.size());
    if (pair.mod_revision > domains[name].revision) {
      domains[name] = {std::move(record->domain), pair.mod_revision};
      moves[name] = std::move(record->moves);
    }
  }
  return {};
}

const RegionRecord* TierSnapshot::FindRegion(const std::string& name) const {
  const auto found = regions.find(name);
  return found == regions.end() ? nullptr : &found->second.record;
}

const core::Domain* TierSnapshot::FindDomain(const std::string& name) const {
  const auto found = domains.find(name);
  return found == domains.end() ? nullptr : &found->second.record;
}

bool TierSnapshot::IsKnownToAllRegions(const std::string& region) const {
  const RegionRecord* record = FindRegion(region);
  HF_CHECK(record != nullptr, "the region has a record in the tier");
  const std::uint64_t number = record->region.number;
  return std::all_of(regions.begin(), regions.end(), [&](const auto& entry) {
    const RegionRecord& other = entry.second.record;
    return other.removed || other.region.number >= number ||
           other.region.highest_region_seen >= number;
  });
}

core::Topology TierSnapshot::ToTopology() const {
  core::Topology topology{meta.record.id, meta.record.era, revision, meta.record.validity};
  for (const auto& [name, stored] : regions) {
    if (!stored.record.removed) {
      topology.regions.push_back(stored.record.region);
    }
  }
  for (const auto& [name, stored] : domains) {
    topology.domains.push_back(stored.record);
  }
  return topology;
}

std::vector<core::DomainMove> TierSnapshot::RecentMoves() const {
  std::vector<core::DomainMove> all;
  for (const auto& [name, of_domain] : moves) {
    all.insert(all.end(), of_domain.begin(), of_domain.end());
  }
  std::stable_sort(all.begin(), all.end(),
                   [](const auto& left, const auto& right) { return left.at < right.at; });
  return all;
}

etcd::Txn ReadOnlyTxn(const std::string& prefix, const std::string& region) {
  // The guard never holds. The write that it guards makes etcd order the reads in its log.
  const std::string never = prefix + "/never";
  return {.guards = {{never, etcd::Guard::Of::kModified, -1}},
          .then = {etcd::Put{never, {}}},
          .otherwise = ReadAll(prefix, region)};
}

MetaRecord& TierTxn::EditMeta() {
  return meta_.has_value() ? *meta_ : meta_.emplace(base_.meta.record);
}

RegionRecord& TierTxn::EditRegion(const std::string& name) {
  const auto [at, first] = regions_.try_emplace(name);
  if (const RegionRecord* present = base_.FindRegion(name); first && present != nullptr) {
    at->second = *present;
  }
  at->second.region.name = name;
  return at->second;
}

core::Domain& TierTxn::EditDomain(const std::string& name) {
  const auto [at, first] = domains_.try_emplace(name);
  if (first) {
    const core::Domain* present = base_.FindDomain(name);
    at->second = present != nullptr ? *present : core::Domain{.name = name};
    ++at->second.version;
  }
  return at->second;
}

void TierTxn::RecordMove(const std::string& domain, const char* cause, const std::string& from) {
  const auto edited = domains_.find(domain);
  HF_CHECK(edited != domains_.end(), "a move is recorded for a domain that the transaction writes");
  moves_[domain] = {domain, edited->second.epoch, cause, from, edited->second.owner, wall_};
}

void TierTxn::RecordAliases(AliasRecord aliases) {
  HF_CHECK(
      std::is_sorted(aliases.entries.begin(), aliases.entries.end(),
                     [](const auto& left, const auto& right) { return left.name < right.name; }),
      "aliases are recorded in the order of their names");
  EditRegion(region_).aliases_recorded = true;
  aliases_ = std::move(aliases);
}

DomainRecord TierTxn::RecordOf(const core::Domain& domain) const {
  DomainRecord record{.domain = domain};
  if (const auto earlier = base_.moves.find(domain.name); earlier != base_.moves.end()) {
    record.moves = earlier->second;
  }
  if (const auto move = moves_.find(domain.name); move != moves_.end()) {
    record.moves.push_back(move->second);
  }
  while (record.moves.size() > DomainRecord::kMovesMax) {
    record.moves.erase(record.moves.begin());
  }
  return record;
}

etcd::Txn TierTxn::Build(const std::string& prefix) const {
  HF_CHECK(!empty(), "a transaction without writes is a ReadOnlyTxn");
  etcd::Txn txn;
  const auto guard = [&](const std::string& key, etcd::Revision revision) {
    txn.guards.push_back({key, etcd::Guard::Of::kModified, revision});
  };
  guard(MetaKey(prefix), base_.meta.revision);
  if (meta_.has_value()) {
    txn.then.emplace_back(etcd::Put{MetaKey(prefix), etcd::EncodeRecord(*meta_)});
  }
  std::set<std::string> guarded(required_regions_.begin(), required_regions_.end());
  for (const auto& [name, record] : regions_) {
    guarded.insert(name);
    txn.then.emplace_back(etcd::Put{RegionKey(prefix, name), etcd::EncodeRecord(record)});
  }
  for (const std::string& name : guarded) {
    guard(RegionKey(prefix, name), RevisionIn(base_.regions, name));
  }
  for (const auto& [name, record] : domains_) {
    guard(DomainKey(prefix, name), RevisionIn(base_.domains, name));
    txn.then.emplace_back(etcd::Put{DomainKey(prefix, name), etcd::EncodeRecord(RecordOf(record))});
  }
  if (aliases_.has_value()) {
    txn.then.emplace_back(etcd::Put{AliasKey(prefix, region_), etcd::EncodeRecord(*aliases_)});
  }
  txn.otherwise = ReadAll(prefix, region_);
  txn.then.insert(txn.then.end(), txn.otherwise.begin(), txn.otherwise.end());
  return txn;
}

void BeginEpochAfterLoss(core::Domain& domain, core::Token ceiling) {
  ++domain.epoch;
  domain.floor = std::max(domain.floor, ceiling);
  domain.promoted = false;
  domain.released = false;
  domain.successor.clear();
  for (core::DomainNamespace& entry : domain.namespaces) {
    entry.initial_block = entry.promotion_block;
  }
}

}  // namespace holdfast::region
