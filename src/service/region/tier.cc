#include "service/region/tier.h"

#include <algorithm>
#include <set>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/core/domains/messages.h"
#include "service/replication/etcd_layout.h"

namespace holdfast::region {
namespace {

std::string RollKey(const std::string& prefix) {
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

// Only these kinds: the prefix may be that of a region's log as well.
std::vector<etcd::Operation> ReadAll(const std::string& prefix, const std::string& region) {
  const auto all = [](const std::string& begin) {
    return etcd::Get{.key = begin, .end = etcd::PrefixEnd(begin)};
  };
  return {etcd::Get{.key = RollKey(prefix), .end = {}}, all(RegionKey(prefix, "")),
          all(DomainKey(prefix, "")), etcd::Get{.key = AliasKey(prefix, region), .end = {}}};
}

template <typename Record>
Status Decode(const etcd::KeyValue& pair, Stored<Record>& stored) {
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

Result<Tier> Tier::Read(const std::string& prefix, const etcd::TxnResult& result) {
  Tier tier;
  tier.etcd_cluster = result.cluster_id;
  tier.revision = result.revision;
  for (const std::vector<etcd::KeyValue>& found : result.gets) {
    for (const etcd::KeyValue& pair : found) {
      const Status taken = pair.key.starts_with(AliasKey(prefix, "")) ? Decode(pair, tier.aliases)
                                                                      : tier.Take(prefix, pair);
      if (!taken.ok()) {
        return taken.error();
      }
    }
  }
  if (tier.roll.record.format != RollRecord::kFormat) {
    return UnsupportedError("a newer release has written it");
  }
  if (const Status valid = tier.roll.revision == 0 ? Status() : core::CheckWorld(tier.ToWorld());
      !valid.ok()) {
    return CorruptError(valid.error().message);
  }
  return tier;
}

Status Tier::Take(const std::string& prefix, const etcd::KeyValue& pair) {
  if (pair.key == RollKey(prefix)) {
    return Decode(pair, roll);
  }
  if (const std::string begin = RegionKey(prefix, ""); pair.key.starts_with(begin)) {
    return Decode(pair, regions[pair.key.substr(begin.size())]);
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

const RegionRecord* Tier::FindRegion(const std::string& name) const {
  const auto found = regions.find(name);
  return found == regions.end() ? nullptr : &found->second.record;
}

const core::Domain* Tier::FindDomain(const std::string& name) const {
  const auto found = domains.find(name);
  return found == domains.end() ? nullptr : &found->second.record;
}

core::World Tier::ToWorld() const {
  core::World world{roll.record.id, roll.record.era, revision, roll.record.validity};
  for (const auto& [name, stored] : regions) {
    if (!stored.record.removed) {
      world.regions.push_back(stored.record.region);
    }
  }
  for (const auto& [name, stored] : domains) {
    world.domains.push_back(stored.record);
  }
  return world;
}

std::vector<core::DomainMove> Tier::RecentMoves() const {
  std::vector<core::DomainMove> all;
  for (const auto& [name, of_domain] : moves) {
    all.insert(all.end(), of_domain.begin(), of_domain.end());
  }
  std::stable_sort(all.begin(), all.end(),
                   [](const auto& left, const auto& right) { return left.at < right.at; });
  return all;
}

etcd::Txn Probe(const std::string& prefix, const std::string& region) {
  const std::string never = prefix + "/never";
  return {.guards = {{never, etcd::Guard::Of::kModified, -1}},
          .then = {etcd::Put{never, {}}},
          .otherwise = ReadAll(prefix, region)};
}

RollRecord& Draft::EditRoll() {
  return roll_.has_value() ? *roll_ : roll_.emplace(tier_.roll.record);
}

RegionRecord& Draft::EditRegion(const std::string& name) {
  const auto [at, first] = regions_.try_emplace(name);
  if (const RegionRecord* present = tier_.FindRegion(name); first && present != nullptr) {
    at->second = *present;
  }
  at->second.region.name = name;
  return at->second;
}

core::Domain& Draft::EditDomain(const std::string& name) {
  const auto [at, first] = domains_.try_emplace(name);
  if (first) {
    const core::Domain* present = tier_.FindDomain(name);
    at->second = present != nullptr ? *present : core::Domain{.name = name};
    ++at->second.version;
  }
  return at->second;
}

void Draft::RecordMove(const std::string& domain, const char* cause, const std::string& from) {
  const auto edited = domains_.find(domain);
  HF_CHECK(edited != domains_.end(), "a move is recorded for a domain that the draft writes");
  moves_[domain] = {domain, edited->second.epoch, cause, from, edited->second.owner, wall_};
}

void Draft::RecordAliases(AliasRecord aliases) {
  EditRegion(region_).aliases_recorded = true;
  aliases_ = std::move(aliases);
}

DomainRecord Draft::RecordOf(const core::Domain& domain) const {
  DomainRecord record{.domain = domain};
  if (const auto earlier = tier_.moves.find(domain.name); earlier != tier_.moves.end()) {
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

etcd::Txn Draft::Finish(const std::string& prefix) const {
  etcd::Txn txn;
  const auto guard = [&](const std::string& key, etcd::Revision revision) {
    txn.guards.push_back({key, etcd::Guard::Of::kModified, revision});
  };
  guard(RollKey(prefix), tier_.roll.revision);
  if (roll_.has_value()) {
    txn.then.emplace_back(etcd::Put{RollKey(prefix), etcd::EncodeRecord(*roll_)});
  }
  std::set<std::string> guarded(relied_on_.begin(), relied_on_.end());
  for (const auto& [name, record] : regions_) {
    guarded.insert(name);
    txn.then.emplace_back(etcd::Put{RegionKey(prefix, name), etcd::EncodeRecord(record)});
  }
  for (const std::string& name : guarded) {
    guard(RegionKey(prefix, name), RevisionIn(tier_.regions, name));
  }
  for (const auto& [name, record] : domains_) {
    guard(DomainKey(prefix, name), RevisionIn(tier_.domains, name));
    txn.then.emplace_back(etcd::Put{DomainKey(prefix, name), etcd::EncodeRecord(RecordOf(record))});
  }
  if (aliases_.has_value()) {
    txn.then.emplace_back(etcd::Put{AliasKey(prefix, region_), etcd::EncodeRecord(*aliases_)});
  }
  txn.otherwise = ReadAll(prefix, region_);
  txn.then.insert(txn.then.end(), txn.otherwise.begin(), txn.otherwise.end());
  return txn;
}

}  // namespace holdfast::region
