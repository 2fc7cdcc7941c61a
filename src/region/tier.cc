#include "region/tier.h"

#include <set>

#include "core/domains/messages.h"
#include "journal/etcd_layout.h"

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

// Only these three kinds: the prefix may be that of a region's log as well.
std::vector<etcd::Operation> ReadAll(const std::string& prefix) {
  const auto all = [](const std::string& begin) {
    return etcd::Get{.key = begin, .end = etcd::PrefixEnd(begin)};
  };
  return {etcd::Get{.key = RollKey(prefix), .end = {}}, all(RegionKey(prefix, "")),
          all(DomainKey(prefix, ""))};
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
      if (const Status taken = tier.Take(prefix, pair); !taken.ok()) {
        return taken.error();
      }
    }
  }
  if (tier.roll.record.format != RollRecord::kFormat) {
    return Error{ErrorCode::kUnsupported, "a newer release has written it", {}, {}};
  }
  if (const Status valid = tier.roll.revision == 0 ? Status() : core::CheckWorld(tier.ToWorld());
      !valid.ok()) {
    return Error{ErrorCode::kCorrupt, valid.error().message, {}, {}};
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
    return Decode(pair, domains[pair.key.substr(begin.size())]);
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

etcd::Txn Probe(const std::string& prefix) {
  const std::string never = prefix + "/never";
  return {.guards = {{never, etcd::Guard::Of::kModified, -1}},
          .then = {etcd::Put{never, {}}},
          .otherwise = ReadAll(prefix)};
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
    txn.then.emplace_back(etcd::Put{DomainKey(prefix, name), etcd::EncodeRecord(record)});
  }
  txn.otherwise = ReadAll(prefix);
  txn.then.insert(txn.then.end(), txn.otherwise.begin(), txn.otherwise.end());
  return txn;
}

}  // namespace holdfast::region
