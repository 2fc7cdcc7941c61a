#include "admin/testing/model_workstation.h"

#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"
#include "service/cluster/setup/authorities.h"
#include "service/cluster/survey.h"

namespace holdfast::admin {
namespace {

using cluster::kApiAuthority;
using cluster::kGlobalAuthority;
using cluster::kGlobalName;
using cluster::kNodeAuthority;

Trust Issue(const FolderAuthority& authority) {
  return {authority.trusted, authority.current};
}

void Advance(const FolderAuthority& authority, CaStage stage, Trust& trust) {
  if (authority.next.empty() || stage == CaStage::kNone) {
    return;
  }
  if (stage == CaStage::kRefusesOld) {
    trust.authorities.clear();
  }
  trust.authorities.insert(authority.next);
  if (stage == CaStage::kHasNewKeys) {
    trust.issuer = authority.next;
  }
}

}  // namespace

class ModelExecutor {
 public:
  ModelExecutor(ModelWorkstation& workstation, const Facts& facts, const std::string& cluster)
      : workstation_(workstation),
        world_(*workstation.world_),
        folder_(workstation.folder_),
        facts_(facts),
        name_(cluster) {}

  Status operator()(const StoreRecord& step) {
    return SendThroughQuorum([&](cluster::ModelCluster& hosts, const Machine& through) {
      return hosts.StoreRecord(through, step.record.holder(), EncodeRecord(step.record),
                               cluster().record->revision);
    });
  }
  Status operator()(const GrantPermit& step) {
    HF_RETURN_IF_ERROR(Reach(step.machine));
    return world_.Touch(name_).hosts.GrantPermit(step.machine, step.volumes);
  }
  Status operator()(const StoreMachines& step) {
    const std::int64_t revision = cluster().view().machines_revision;
    return SendThroughQuorum([&](cluster::ModelCluster& hosts, const Machine& through) {
      return hosts.StoreMachines(through, step.machines, revision, cluster().holder());
    });
  }
  Status operator()(const RemoveMember& step) {
    return SendThroughQuorum([&](cluster::ModelCluster& hosts, const Machine& through) {
      return hosts.RemoveMember(through, step.id, cluster().holder());
    });
  }
  Status operator()(const RenewCertificates& step) { return Reach(step.machine); }
  Status operator()(const InstallCredentials& step);

  Status operator()(const ChangeIdentity& step) {
    HF_ASSIGN_OR_RETURN(ModelLog * log, ReachLog());
    HF_ASSIGN_OR_RETURN(effect.identity, log->identities.Change(step, world_.wall()));
    return {};
  }
  Status operator()(const RevokeTokens& step) {
    HF_ASSIGN_OR_RETURN(ModelLog * log, ReachLog());
    log->identities.Revoke(step.hashes);
    return {};
  }
  Status operator()(const RemoveFromTier& step) {
    HF_RETURN_IF_ERROR(ReachLog());
    HF_ASSIGN_OR_RETURN(effect.steered, world_.RemoveFromTier(step.region));
    return {};
  }

  Status operator()(const UpdateFolder& step) {
    workstation_.SetMachines(name_, step.machines);
    return {};
  }
  Status operator()(const RecordFounding& /*step*/) {
    folder_.have_run.insert(name_);
    return {};
  }
  Status operator()(const RetireRegion& /*step*/) {
    folder_.clusters.erase(name_);
    folder_.have_run.erase(name_);
    if (folder_.sites.has_value()) {
      std::erase_if(folder_.sites->regions, [&](const auto& each) { return each.region == name_; });
    }
    return {};
  }
  Status operator()(const WriteMachineFolders& step) {
    for (const Machine& machine : step.fresh) {
      workstation_.WriteFolder(name_, machine, step.wanted);
    }
    return {};
  }
  Status operator()(const WriteRegionFolders& step) {
    workstation_.SetMachines(name_, step.machines);
    return (*this)(WriteMachineFolders{step.machines, step.machines, {}});
  }

  Status operator()(const TrustAuthorities& step) {
    HF_RETURN_IF_ERROR(Reach(step.machine));
    const Trust& trust = world_.sites().at(name_).credentials.at(step.machine.name).node;
    folder_.authorities[NodeAuthorityOf(name_)].trusted.insert_range(trust.authorities);
    return {};
  }
  Status operator()(const BeginAuthority& step) {
    FolderAuthority& authority = folder_.authorities[step.name];
    authority.next = world_.CreateId();
    authority.trusted.insert(authority.next);
    return {};
  }
  Status operator()(const SwitchOwnCertificate& step) {
    folder_.authorities[step.name].has_issued = true;
    return {};
  }
  Status operator()(const FinishAuthority& step) {
    FolderAuthority& authority = folder_.authorities[step.name];
    authority = {.current = authority.next, .trusted = {authority.next}, .next = {}};
    return {};
  }

  // The caller of the model deals with these two.
  Status operator()(const AskToInstall& /*step*/) { return {}; }
  Status operator()(const Wait& /*step*/) { return InternalError("a wait is not a step to take"); }

  Effect effect;

 private:
  const ClusterFacts& cluster() const { return *facts_.Find(name_); }

  Status Reach(const Machine& machine) const {
    return workstation_.Reaches(name_, machine.name) ? Status() : UnavailableError("no handshake");
  }
  Result<ModelLog*> ReachLog() const {
    ModelLog* log = world_.FindLog(name_, cluster().endpoints);
    return log == nullptr ? Result<ModelLog*>(UnavailableError("no node is ready")) : log;
  }
  template <typename Send>
  Status SendThroughQuorum(const Send& send) {
    return SendToAny(cluster().ListMachinesWithQuorum(), [&](const Machine& through) -> Status {
      HF_RETURN_IF_ERROR(Reach(through));
      return send(world_.Touch(name_).hosts, through);
    });
  }

  ModelWorkstation& workstation_;
  ModelWorld& world_;
  FolderFacts& folder_;
  const Facts& facts_;
  const std::string& name_;
};

Status ModelExecutor::operator()(const InstallCredentials& step) {
  HF_RETURN_IF_ERROR(Reach(step.machine));
  ModelSite& site = world_.Touch(name_);
  HF_RETURN_IF_ERROR(site.hosts.CheckHolder(step.machine, cluster().holder()));
  ModelCredentials& credentials = site.credentials.at(step.machine.name);
  if (step.stage == CaStage::kHasNewApiKeys) {
    credentials.api_issuer = folder_.AuthorityOf(kApiAuthority).next;
    return {};
  }
  Advance(folder_.AuthorityOf(NodeAuthorityOf(name_)), step.stage, credentials.node);
  if (credentials.tier.has_value()) {
    Advance(folder_.AuthorityOf(kGlobalAuthority), step.stage, *credentials.tier);
  }
  for (const Machine& peer : world_.ListMachines(name_)) {
    world_.Require(!site.credentials.contains(peer.name) ||
                       CanTalk(credentials.node, site.credentials.at(peer.name).node),
                   "the machines of a cluster accept each other");
  }
  for (const Machine& voter : credentials.tier ? world_.ListMachines(kGlobalName) : Machines()) {
    const auto& voters = world_.sites().at(kGlobalName).credentials;
    world_.Require(
        !voters.contains(voter.name) || CanTalk(*credentials.tier, voters.at(voter.name).node),
        "the regions and the tier accept each other");
  }
  site.hosts.Start(world_.FindHost(name_, step.machine.name).value_or(0));
  return {};
}

ModelWorkstation::ModelWorkstation(ModelWorld& world, const cluster::Layout& layout)
    : world_(&world) {
  folder_.exists = true;
  folder_.sites = layout.sites;
  for (const char* name : {kNodeAuthority, kApiAuthority, kGlobalAuthority}) {
    const std::string id = world.CreateId();
    folder_.authorities[name] = {.current = id, .trusted = {id}, .next = {}};
  }
  for (const cluster::Manifest& manifest : layout.ListManifests()) {
    folder_.clusters[manifest.region] = manifest.machines;
    for (const Machine& machine : manifest.machines) {
      WriteFolder(manifest.region, machine, manifest.machines);
    }
  }
}

void ModelWorkstation::SetMachines(const std::string& cluster, const Machines& machines) {
  folder_.clusters[cluster] = machines;
  if (!folder_.sites.has_value()) {
    return;
  }
  if (cluster == kGlobalName) {
    folder_.sites->global.machines = machines;
  } else {
    folder_.sites->SetRegion(cluster, machines);
  }
}

void ModelWorkstation::WriteFolder(const std::string& cluster, const Machine& machine,
                                   const Machines& machines) {
  const bool is_region = !cluster.empty() && cluster != kGlobalName;
  ModelRole& role = machine_folders_[machine.name][cluster];
  role.folder = {machine, machines, is_region ? cluster : ""};
  role.credentials = {Issue(folder_.AuthorityOf(NodeAuthorityOf(cluster))), std::nullopt,
                      folder_.AuthorityOf(kApiAuthority).current};
  if (is_region) {
    role.credentials.tier = Issue(folder_.AuthorityOf(kGlobalAuthority));
  }
}

Directory ModelWorkstation::CreateDirectory(const std::optional<std::string>& only) const {
  return {folder_.ListTargets(only), !only.has_value()};
}

bool ModelWorkstation::Reaches(const std::string& cluster, const std::string& machine) const {
  if (!world_->sites().contains(cluster) ||
      !world_->sites().at(cluster).credentials.contains(machine)) {
    return false;
  }
  const FolderAuthority authority = folder_.AuthorityOf(NodeAuthorityOf(cluster));
  return CanTalk({authority.trusted, authority.has_issued ? authority.next : authority.current},
                 world_->sites().at(cluster).credentials.at(machine).node);
}

void ModelWorkstation::AskSupervisors(const Target& target, const Needs& needs,
                                      ClusterFacts& facts) const {
  // Reading changes nothing, so it need not wake the cluster.
  const bool exists = world_->sites().contains(target.name);
  const int quiet_rounds = exists ? world_->sites().at(target.name).quiet_rounds : 0;
  ModelSite& site = world_->Touch(target.name);
  site.quiet_rounds = quiet_rounds;
  const auto request = [&](const Machines& machines) {
    std::vector<cluster::Contact> contacts = site.hosts.RequestReports(machines);
    for (cluster::Contact& contact : contacts) {
      if (contact.report.has_value() && !Reaches(target.name, contact.report->membership.name)) {
        contact = {contact.machine, std::nullopt, "its certificate is from another cluster"};
      }
    }
    return contacts;
  };
  facts.SetSurvey(cluster::SurveyMachines(target.machines, request, target.name), target);
  const std::string next = folder_.AuthorityOf(kApiAuthority).next;
  for (const Machine& machine : needs.credentials ? facts.machines : Machines()) {
    if (facts.seen.ReportOf(machine.name) != nullptr) {
      const ModelCredentials& own = site.credentials.at(machine.name);
      facts.credentials.emplace(machine.name,
                                Credentials{.node = own.node,
                                            .tier = own.tier,
                                            .has_old_api_certificate = own.api_issuer != next,
                                            .needs_api_keys = own.api_issuer != next});
    }
  }
  facts.ReadRecord(target, [&](const Machine& through) { return site.hosts.GetRecord(through); });
}

void ModelWorkstation::AskApi(const Needs& needs, ClusterFacts& facts) const {
  const ModelLog* log = world_->FindLog(facts.name, facts.endpoints);
  if (log == nullptr) {
    return;
  }
  if (facts.name.empty() || facts.is_global()) {
    facts.SetRegion(UnsupportedError("this service has no regions"));
  } else {
    facts.SetRegion(world_->DescribeRegions(facts.name, *log));
  }
  if (needs.identities || needs.revoked.has_value()) {
    facts.identities = log->identities.List(needs);
  }
}

Facts ModelWorkstation::Observe(const std::vector<Target>& targets, const Needs& needs,
                                const std::string& host,
                                const std::set<std::string>& running) const {
  Facts facts;
  facts.folder = folder_;
  for (const Target& target : targets) {
    ClusterFacts& each = facts.clusters.emplace_back(target);
    if (!needs.is_urgent) {
      AskSupervisors(target, needs, each);
    }
    if (each.record.ok() && each.record->record.claim.has_value()) {
      const Claim claim = each.record->record.claim.value_or(Claim());
      each.record->is_owner_gone = claim.host == host && !running.contains(claim.id);
    }
    if (each.MayAskApi(needs)) {
      AskApi(needs, each);
    }
  }
  return facts;
}

Result<Effect> ModelWorkstation::Take(const Step& step, const Facts& facts) {
  ModelExecutor executor(*this, facts, step.cluster);
  HF_RETURN_IF_ERROR(std::visit(executor, step.action));
  return std::move(executor.effect);
}

}  // namespace holdfast::admin
