#include "admin/testing/model_world.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/id.h"
#include "service/region/succession.h"

namespace holdfast::admin {
namespace {

using cluster::kGlobalName;

constexpr Duration kLeaseTime = Seconds(600);
// So many rounds after the last change, a whole cluster's reports no longer change.
constexpr int kSettlingRounds = 4;

bool IsSettled(const cluster::ModelCluster& hosts) {
  return hosts.IsWhole() && std::ranges::none_of(hosts.hosts(), [](const cluster::ModelHost& host) {
           return host.is_up && host.supervisor.report.node_is_outdated;
         });
}

}  // namespace

bool CanTalk(const Trust& one, const Trust& other) {
  return one.authorities.contains(other.issuer) && other.authorities.contains(one.issuer);
}

ModelWorld::ModelWorld(std::uint32_t seed) : random_(seed) {}

std::string ModelWorld::CreateId() {
  const std::string half = ToHex(Hash128(std::to_string(++last_id_)));
  return half + half;
}

ModelSite& ModelWorld::Touch(const std::string& cluster) {
  const auto [entry, is_new] = sites_.try_emplace(cluster, random_, now_);
  ModelSite& site = entry->second;
  if (is_new) {
    site.hosts.set_can_talk([&site](const Machine& from, const Machine& to) {
      return site.credentials.contains(to.name) &&
             CanTalk(site.credentials.at(from.name).node, site.credentials.at(to.name).node);
    });
  }
  site.quiet_rounds = 0;
  return site;
}

Machines ModelWorld::ListMachines(const std::string& cluster) const {
  const cluster::ModelEtcd* etcd =
      sites_.contains(cluster) ? sites_.at(cluster).hosts.FindNewestEtcd() : nullptr;
  return etcd == nullptr ? Machines() : etcd->view().machines;
}

std::optional<std::size_t> ModelWorld::FindHost(const std::string& cluster,
                                                const std::string& machine) const {
  for (std::size_t id = 0; sites_.contains(cluster) && id < sites_.at(cluster).hosts.hosts().size();
       ++id) {
    if (sites_.at(cluster).hosts.hosts()[id].folder.self.name == machine) {
      return id;
    }
  }
  return std::nullopt;
}

ModelLog* ModelWorld::FindLog(const std::string& cluster,
                              const std::vector<std::string>& endpoints) {
  if (!sites_.contains(cluster)) {
    return nullptr;
  }
  ModelSite& site = sites_.at(cluster);
  for (const cluster::ModelHost& host : site.hosts.hosts()) {
    const cluster::Report& report = host.supervisor.report;
    if (host.is_up && report.node_is_ready && report.has_quorum &&
        std::ranges::contains(endpoints, host.folder.self.Address(cluster::Port::kClients))) {
      return &site.logs.at(report.membership.cluster.etcd_id);
    }
  }
  return nullptr;
}

ModelLog* ModelWorld::FindNewestLog(const std::string& cluster) {
  if (!sites_.contains(cluster)) {
    return nullptr;
  }
  ModelSite& site = sites_.at(cluster);
  NoteNewLogs(cluster, site);
  const cluster::ModelEtcd* etcd = site.hosts.FindNewestEtcd();
  return etcd == nullptr ? nullptr : &site.logs.at(etcd->view().etcd_id);
}

void ModelWorld::Install(const std::string& cluster, const ModelRole& role) {
  const std::string& name = role.folder.self.name;
  const std::optional<std::size_t> id = FindHost(cluster, name);
  ModelSite& site = Touch(cluster);
  if (!id.has_value()) {
    site.credentials[name] = role.credentials;
    site.hosts.AddHost(role.folder);
  } else if (!site.hosts.hosts()[*id].disk.membership.has_value()) {
    site.credentials[name] = role.credentials;
    site.hosts.InstallFolder(*id, role.folder);
    site.hosts.Start(*id);
  }
}

void ModelWorld::Apply(const std::string& machine,
                       void (cluster::ModelCluster::*fault)(std::size_t)) {
  for (auto& [name, site] : sites_) {
    if (const std::optional<std::size_t> id = FindHost(name, machine)) {
      (Touch(name).hosts.*fault)(*id);
    }
  }
}

bool ModelWorld::AdmitsOutsider() const {
  std::set<std::string> accepted;
  std::set<std::string> outside;
  for (const auto& [name, site] : sites_) {
    const bool takes_part = name.empty() || name == kGlobalName || IsInTier(name);
    const Machines listed = takes_part ? ListMachines(name) : Machines();
    for (const auto& [machine, credentials] : site.credentials) {
      if (FindMachine(listed, machine) != nullptr) {
        accepted.insert_range(credentials.node.authorities);
      } else {
        outside.insert(credentials.node.issuer);
      }
    }
  }
  return std::ranges::any_of(outside,
                             [&](const auto& issuer) { return accepted.contains(issuer); });
}

bool ModelWorld::IsInTier(const std::string& region) const {
  const region::RegionRecord* record = tier_.FindRegion(region);
  return record != nullptr && !record->removed;
}

Result<client::SteerResult> ModelWorld::RemoveFromTier(const std::string& region) {
  if (!sites_.at(kGlobalName).hosts.HasQuorum()) {
    return client::SteerResult{client::SteerOutcome::kPending, "the tier has no quorum"};
  }
  if (tier_.FindRegion(region) == nullptr) {
    return client::SteerResult{client::SteerOutcome::kRefused, "there is no region " + region};
  }
  tier_.regions.at(region).record.removed = true;
  return client::SteerResult{client::SteerOutcome::kDone, "it has been removed"};
}

client::DetailedRegionsStatus ModelWorld::DescribeRegions(const std::string& region,
                                                          const ModelLog& log) const {
  client::DetailedRegionsStatus detailed;
  detailed.status.region = region;
  detailed.status.renewed = log.is_renewed;
  for (const auto& [name, machines] : log.regions) {
    detailed.status.regions.push_back({.name = name, .client_addresses = EndpointsOf(machines)});
  }
  detailed.global_endpoints = EndpointsOf(ListMachines(kGlobalName));
  return detailed;
}

void ModelWorld::NoteNewLogs(const std::string& name, ModelSite& site) {
  for (; site.logs_seen < site.hosts.new_logs().size(); ++site.logs_seen) {
    const cluster::ModelCluster::NewLog& created = site.hosts.new_logs()[site.logs_seen];
    const bool has_run = name.empty() || name == kGlobalName ? !site.logs.empty() : IsInTier(name);
    Require(created.is_recovery || !has_run, "no second log is founded");
    ModelLog& log = site.logs[created.etcd_id];
    log.id = Hash128(CreateId());
    log.is_restored = created.is_recovery;
    if (log.is_restored) {
      log.identities = site.backup;
      log.last_token = site.last_token + 1000;
      log.blocked_until = now_ + kLeaseTime;
    }
  }
}

// The operator of a restored region has run `holdfast region recover`.
void ModelWorld::Renew(const std::string& name, ModelLog& log) {
  const region::RegionRecord* record = tier_.FindRegion(name);
  const bool is_own = record != nullptr && record->region.log_id == log.id;
  const bool may_join = !log.has_joined && (!IsInTier(name) || log.is_restored);
  log.is_renewed = sites_.contains(kGlobalName) && sites_.at(kGlobalName).hosts.HasQuorum() &&
                   (is_own ? !record->removed : may_join);
  // A region's list is as old as its last renewal.
  if (!log.is_renewed || (is_own && has_faults_ && !OneIn(3))) {
    return;
  }
  if (!is_own && !log.is_restored) {
    const region::Succession succession = PlanSuccession(tier_, name, log.id);
    log.last_token = succession.token_floor;
    log.blocked_until = now_ + succession.block.locks;
    // Most runs end before the block does, and so before the first grant.
    Require(log.last_token >= sites_.at(name).last_token, "fencing tokens rise");
  }
  log.has_joined = true;
  region::RegionRecord& own = tier_.regions[name].record;
  own.region.log_id = log.id;
  own.region.ceiling = log.last_token + 100;
  own.longest_promise.locks = kLeaseTime;
  own.removed = false;
  tier_machines_[name] = ListMachines(name);
  log.regions = tier_machines_;
  std::erase_if(log.regions, [this](const auto& entry) { return !IsInTier(entry.first); });
}

void ModelWorld::Grant(ModelSite& site, ModelLog& log) {
  if (now_ < log.blocked_until || !OneIn(10)) {
    return;
  }
  Require(site.granted_by == log.id || now_ >= site.held_until, "no lock has two holders");
  Require(++log.last_token > site.last_token, "fencing tokens rise");
  site.granted_by = log.id;
  site.held_until = now_ + kLeaseTime;
  site.last_token = log.last_token;
}

void ModelWorld::RunSite(const std::string& name, ModelSite& site) {
  if (site.quiet_rounds < kSettlingRounds) {
    for (std::size_t id = 0; id < site.hosts.hosts().size(); ++id) {
      // A supervisor is late now and then, so the others see older reports.
      if (!has_faults_ || !OneIn(8)) {
        site.hosts.RunRound(id);
      } else {
        site.quiet_rounds = 0;
      }
    }
    const bool is_off = std::ranges::none_of(site.hosts.hosts(), &cluster::ModelHost::is_up);
    site.quiet_rounds = is_off || IsSettled(site.hosts) ? site.quiet_rounds + 1 : 0;
    NoteNewLogs(name, site);
    if (!site.hosts.violation().empty()) {
      Require(false, site.hosts.violation().c_str());
    }
  }
  ModelLog* log = FindLog(name, EndpointsOf(ListMachines(name)));
  if (log == nullptr || log != FindNewestLog(name) || name.empty() || name == kGlobalName) {
    return;
  }
  Renew(name, *log);
  if (log->is_renewed) {
    Grant(site, *log);
  }
}

void ModelWorld::RunLater(Duration most, std::function<void()> action) {
  const auto thousandths = static_cast<std::int64_t>(Below(1000));
  later_.emplace(now_ + most * thousandths / 1000, std::move(action));
}

void ModelWorld::Trace(const std::string& text) {
  trace_ += fmt::format("{} {}\n", ToMillis(now_.time_since_epoch()) / 1000, text);
}

void ModelWorld::Note(const std::string& event, const std::string& subject) {
  Count(event);
  Trace(event + " " + subject);
}

void ModelWorld::Tick() {
  now_ += kTick;
  while (!later_.empty() && later_.begin()->first <= now_) {
    later_.extract(later_.begin()).mapped()();
  }
  for (auto& [name, site] : sites_) {
    RunSite(name, site);
  }
}

std::string ModelWorld::Describe() const {
  std::string text = trace_;
  for (const auto& [name, site] : sites_) {
    text += fmt::format("== {} in_tier={}\n{}", name, IsInTier(name), site.hosts.Describe());
  }
  return text;
}

}  // namespace holdfast::admin
