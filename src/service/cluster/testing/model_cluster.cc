#include "service/cluster/testing/model_cluster.h"

#include <algorithm>
#include <optional>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "service/cluster/recovery_plan.h"

namespace holdfast::cluster {
namespace {

using Step = StartupPlan::Step;
using Kind = MaintenanceStep::Kind;

// As with a floor from the clock, no earlier cluster reaches the floor of a recovery.
constexpr std::uint64_t kTokensPerGeneration = 1'000'000;

Membership MembershipOf(const ModelHost& host) {
  return host.disk.membership.value_or(
      Membership{host.folder.self.name, {}, {}, 0, host.folder.configured});
}

Report CreateInitialReport(const ModelHost& host) {
  Report report;
  report.membership = {host.folder.self.name, {}, {}, 0, host.folder.configured};
  report.instance = host.supervisor.instance;
  report.configured = host.folder.configured;
  report.region = host.folder.region;
  return report;
}

Report CreateReport(const ModelHost& host, const LocalFacts& local, const Observation& seen,
                    const StartupPlan& plan) {
  const ModelSupervisor& supervisor = host.supervisor;
  Report report = CreateInitialReport(host);
  report.membership = local.membership;
  report.is_empty = !host.disk.membership.has_value() && plan.step == Step::kNone;
  report.last_token = local.last_token;
  report.member = local.member;
  report.has_quorum = supervisor.own_member_serves && plan.run_member;
  report.view = report.has_quorum ? seen.view : std::nullopt;
  report.node_runs = local.node_runs;
  report.node_is_ready = supervisor.node_is_ready && plan.run_node;
  report.node_is_outdated =
      local.node_runs && supervisor.node_machines != local.membership.machines;
  report.lacks_node_data = !local.has_node_data;
  report.damage = local.damage;
  report.free_bytes = kModelQuotaBytes;
  report.problem = plan.problem;
  return report;
}

bool ReportsQuorum(const Contact& contact) {
  return contact.report.has_value() && contact.report->has_quorum;
}

}  // namespace

ModelCluster::ModelCluster(std::mt19937& random, const BootTime& now, Duration permit_life)
    : random_(random),
      now_(now),
      permit_life_(permit_life),
      last_id_(std::uint64_t{random()} << 24U) {}

ModelCluster::HostId ModelCluster::AddHost(ModelFolder folder) {
  const HostId id = hosts_.size();
  hosts_.emplace_back();
  InstallFolder(id, std::move(folder));
  Start(id);
  return id;
}

void ModelCluster::InstallFolder(HostId id, ModelFolder folder) {
  HF_CHECK(IsListed(folder.configured, folder.self), "a machine is in its own configuration");
  hosts_.at(id).folder = std::move(folder);
  RestartIfUp(id);
}

void ModelCluster::Stop(HostId id) {
  hosts_.at(id).is_up = false;
  hosts_.at(id).supervisor = {};
}

void ModelCluster::Start(HostId id) {
  Stop(id);
  ModelHost& host = hosts_.at(id);
  host.is_up = true;
  host.supervisor.instance = fmt::format("{:x}", ++last_id_);
  host.supervisor.report = CreateInitialReport(host);
}

void ModelCluster::RestartIfUp(HostId id) {
  if (hosts_.at(id).is_up) {
    Start(id);
  }
}

void ModelCluster::LoseMemberData(HostId id) {
  hosts_.at(id).disk.member_id = 0;
  RestartIfUp(id);
}

void ModelCluster::Damage(HostId id) {
  ModelDisk& disk = hosts_.at(id).disk;
  disk.is_damaged = disk.has_node_data;
  RestartIfUp(id);
}

void ModelCluster::ReplaceDisk(HostId id, ModelDisk disk) {
  hosts_.at(id).disk = std::move(disk);
  RestartIfUp(id);
}

void ModelCluster::GrantLock(HostId id) {
  ModelHost& host = hosts_.at(id);
  if (const ModelEtcd* etcd = FindEtcd(host);
      host.supervisor.node_is_ready && etcd != nullptr && etcd->HasQuorum()) {
    const std::uint64_t floor = MembershipOf(host).cluster.token_floor;
    host.disk.last_token = std::max(host.disk.last_token, floor) + 1;
  }
}

Status ModelCluster::Recover(HostId id, bool restores) {
  ModelHost& host = hosts_.at(id);
  const RecoveryRequest recovery{.self = host.folder.self,
                                 .membership = MembershipOf(host),
                                 .configured = host.folder.configured,
                                 .region = host.folder.region,
                                 .restores = restores,
                                 .has_data = host.disk.member_id != 0 || host.disk.has_node_data};
  const Observation seen = SurveyBeforeRecovery(recovery, [&](const Machines& machines) {
    return RequestReportsFrom(host, false, machines);
  });
  // The number of logs stands in for the time of day, because no two recoveries share it.
  const WallTime time(Millis(std::ssize(new_logs_) + 1));
  HF_ASSIGN_OR_RETURN(Membership record, PlanRecovery(recovery, seen, time));
  ++findings_.events["recovery"];
  host.disk = {};
  ModelEtcd& etcd = CreateEtcd(host);
  etcd.BeginLog(host.disk);
  record.cluster.etcd_id = etcd.view().etcd_id;
  record.cluster.token_floor = record.cluster.generation * kTokensPerGeneration;
  record.member_id = host.disk.member_id;
  host.disk.membership = record;
  new_logs_.push_back({record.cluster.etcd_id, id, true});
  RestartIfUp(id);
  return {};
}

std::vector<Contact> ModelCluster::RequestReports(const Machines& machines) const {
  std::vector<Contact> contacts;
  contacts.reserve(machines.size());
  for (const Machine& machine : machines) {
    contacts.push_back(RequestReport(machine));
  }
  return contacts;
}

Status ModelCluster::GrantPermit(const Machine& machine, const std::string& volumes) {
  const std::optional<HostId> id = FindHost(machine);
  if (!id.has_value()) {
    return UnavailableError(machine.host + " is down");
  }
  hosts_[*id].permit = ModelPermit{volumes, now_, ++last_id_};
  return {};
}

Status ModelCluster::StoreMachines(const Machine& through, const Machines& machines,
                                   std::int64_t revision, const std::string& holder) {
  HF_ASSIGN_OR_RETURN(ModelEtcd* const etcd, ReachEtcd(through, holder));
  HF_RETURN_IF_ERROR(ParseMachines(FormatMachines(machines), "machines"));
  if (etcd->view().machines_revision != revision) {
    return UnavailableError("the list of machines has just changed; retry");
  }
  etcd->StoreMachines(machines);
  return {};
}

Status ModelCluster::RemoveMember(const Machine& through, std::uint64_t member_id,
                                  const std::string& holder) {
  HF_ASSIGN_OR_RETURN(ModelEtcd* const etcd, ReachEtcd(through, holder));
  if (etcd->view().FindMember(member_id) == nullptr) {
    return UnavailableError("etcdserver: member not found");
  }
  // etcd checks the quorum too, because the caller's reports can be a round old.
  int balance = 0;
  for (const Member& member : etcd->view().members) {
    if (!member.is_learner && member.id != member_id) {
      balance += etcd->Runs(member) ? 1 : -1;
    }
  }
  if (balance <= 0) {
    return UnavailableError("etcdserver: unhealthy cluster");
  }
  etcd->RemoveMember(member_id);
  return {};
}

Result<StoredRecord> ModelCluster::GetRecord(const Machine& through) {
  HF_ASSIGN_OR_RETURN(const ModelEtcd* const etcd, ReachEtcd(through));
  return etcd->ReadRecord();
}

Status ModelCluster::StoreRecord(const Machine& through, const std::string& holder,
                                 const std::string& text, std::int64_t revision) {
  if (holder.size() > StoredRecord::kHolderBytesMax || text.size() > StoredRecord::kTextBytesMax) {
    return InvalidArgument("", "", "the record or the name of its holder is too long");
  }
  HF_ASSIGN_OR_RETURN(ModelEtcd* const etcd, ReachEtcd(through));
  if (etcd->ReadRecord().revision != revision) {
    return UnavailableError("another command has just changed the record; retry");
  }
  etcd->StoreRecord(holder, text);
  return {};
}

Status ModelCluster::CheckHolder(const Machine& through, const std::string& holder) {
  if (holder.empty() && FindHost(through).has_value()) {
    return {};
  }
  HF_RETURN_IF_ERROR(ReachEtcd(through, holder));
  return {};
}

std::optional<ModelCluster::HostId> ModelCluster::FindHost(const Machine& machine) const {
  HostId id = 0;
  for (const ModelHost& host : hosts_) {
    if (host.is_up && !host.folder.is_misplaced && host.folder.self.port == machine.port &&
        host.folder.self.host == machine.host) {
      return id;
    }
    ++id;
  }
  return std::nullopt;
}

const ModelEtcd* ModelCluster::FindNewestEtcd() const {
  Observation truth;
  for (const ModelHost& host : hosts_) {
    if (host.folder.is_misplaced || !host.disk.membership.has_value() ||
        host.disk.membership->phase != Phase::kVoter) {
      continue;
    }
    Report report;
    report.membership = *host.disk.membership;
    const ModelEtcd& etcd = etcds_.at(report.membership.cluster.etcd_id);
    report.has_quorum = etcd.HasQuorum();
    report.view = etcd.view();
    truth.contacts.push_back({host.folder.self, std::move(report), {}});
  }
  const Report* newest = truth.NewestCluster();
  return newest == nullptr ? nullptr : &etcds_.at(newest->membership.cluster.etcd_id);
}

bool ModelCluster::HasQuorum() const {
  const ModelEtcd* etcd = FindNewestEtcd();
  return etcd != nullptr && etcd->HasQuorum();
}

bool ModelCluster::IsWhole() const {
  if (!HasQuorum()) {
    return false;
  }
  const View& view = FindNewestEtcd()->view();
  const Observation seen{RequestReports(view.machines), view};
  const auto has_copy = [&](const Member& member) { return seen.HasCopy(member); };
  const auto runs_node_if_listed = [&](const ModelHost& host) {
    return host.supervisor.node_runs ==
           (host.is_up && !host.folder.is_misplaced && IsListed(view.machines, host.folder.self));
  };
  return seen.IsComplete() && seen.FindStrayRecord().empty() &&
         std::ranges::all_of(view.members, has_copy) &&
         std::ranges::all_of(hosts_, runs_node_if_listed);
}

std::string ModelCluster::Describe() const {
  std::string text;
  for (const ModelHost& host : hosts_) {
    const Membership own = MembershipOf(host);
    text += fmt::format(
        "{}: up={} phase={} cluster={:x} generation={} member={:x} machines={} asked={} "
        "snapshot={} "
        "ready={} {}\n",
        host.folder.self.name, host.is_up, static_cast<int>(own.phase), own.cluster.etcd_id,
        own.cluster.generation, own.member_id, FormatMachines(own.machines),
        FormatMachines(own.asked), host.disk.snapshot, host.supervisor.node_is_ready,
        host.supervisor.report.problem);
  }
  return text;
}

ModelEtcd& ModelCluster::CreateEtcd(ModelHost& host) {
  const std::uint64_t etcd_id = ++last_id_;
  host.disk.member_id = ++last_id_;
  const Member first{host.disk.member_id, host.folder.self.name, host.folder.self.PeerUrl(), false};
  return etcds_.try_emplace(etcd_id, etcd_id, first, hosts_, findings_).first->second;
}

ModelEtcd* ModelCluster::FindEtcd(const ModelHost& host) {
  for (auto& [id, etcd] : etcds_) {
    if (etcd.RunsOn(host)) {
      return &etcd;
    }
  }
  return nullptr;
}

Result<ModelEtcd*> ModelCluster::ReachEtcd(const Machine& through, const std::string& holder) {
  const std::optional<HostId> id = FindHost(through);
  ModelEtcd* etcd = id.has_value() ? FindEtcd(hosts_[*id]) : nullptr;
  if (etcd == nullptr || etcd->view().FindMember(hosts_[*id].disk.member_id)->is_learner ||
      !etcd->HasQuorum()) {
    return UnavailableError(through.host + " is down or has no quorum");
  }
  if (!holder.empty() && etcd->ReadRecord().holder != holder) {
    return UnavailableError("another command has taken over the change");
  }
  return etcd;
}

Contact ModelCluster::RequestReport(const Machine& machine) const {
  const std::optional<HostId> id = FindHost(machine);
  if (!id.has_value()) {
    return {machine, std::nullopt, "it is down"};
  }
  const ModelSupervisor& supervisor = hosts_[*id].supervisor;
  Contact contact{machine, supervisor.report, {}};
  contact.report->callers = supervisor.callers.List(now_);
  return contact;
}

std::vector<Contact> ModelCluster::RequestReportsFrom(const ModelHost& caller, bool is_supervisor,
                                                      const Machines& machines) {
  std::vector<Contact> contacts;
  contacts.reserve(machines.size());
  for (const Machine& machine : machines) {
    const std::optional<HostId> id = FindHost(machine);
    ModelHost* callee = id.has_value() ? &hosts_[*id] : nullptr;
    if (callee == nullptr || (callee != &caller && has_faults_ && OneIn(10)) ||
        (can_talk_ && !can_talk_(caller.folder.self, machine))) {
      contacts.push_back({machine, std::nullopt, "it is silent"});
    } else if (is_supervisor) {
      // Only commands read the callers in a report, and copying them is slow.
      callee->supervisor.callers.Add(caller.folder.self, now_);
      contacts.push_back({machine, callee->supervisor.report, {}});
    } else {
      contacts.push_back(RequestReport(machine));
    }
  }
  return contacts;
}

LocalFacts ModelCluster::ReadLocalFacts(const ModelHost& host) {
  LocalFacts local;
  local.self = host.folder.self;
  local.instance = host.supervisor.instance;
  local.membership = MembershipOf(host);
  local.is_renamed = std::exchange(local.membership.name, local.self.name) != local.self.name;
  if (host.permit.has_value() && now_ - host.permit->granted_at < permit_life_) {
    local.has_permit = true;
    local.permit_volumes = host.permit->volumes;
  }
  local.has_member_data = host.disk.member_id != 0;
  local.has_node_data = host.disk.has_node_data;
  local.last_token = host.disk.last_token;
  local.node_runs = host.supervisor.node_runs;
  local.overlooked_voter = host.disk.overlooked_voter;
  local.was_clone = host.supervisor.is_clone;
  local.damage = host.disk.is_damaged ? "damaged" : "";
  if (const ModelEtcd* etcd = FindEtcd(host); etcd != nullptr) {
    local.member = MemberStatus{.etcd_id = etcd->view().etcd_id,
                                .member_id = host.disk.member_id,
                                .version = {},
                                .leads = etcd->FindLeader() == host.disk.member_id,
                                .file_bytes = host.is_fragmented ? 900U : 100U,
                                .used_bytes = 100};
  }
  return local;
}

Observation ModelCluster::Observe(ModelHost& host, const LocalFacts& local) {
  ModelSupervisor& supervisor = host.supervisor;
  const ReportRequester request = [&](const Machines& machines) {
    return RequestReportsFrom(host, true, machines);
  };
  const KnownMachines known{local.self,
                            local.membership,
                            host.folder.configured,
                            supervisor.callers.List(now_),
                            supervisor.own_member_serves,
                            host.folder.region};
  Observation seen = SurveyMachines(ChooseMachinesToAsk(known, request), request, known.region);
  seen.view.reset();
  supervisor.own_member_serves = false;
  for (const Machine& source : ChooseViewSources(local, seen)) {
    if (const Result<ModelEtcd*> etcd = ReachEtcd(source); etcd.ok()) {
      seen.view = (*etcd)->view();
      supervisor.own_member_serves = source == local.self;
      break;
    }
  }
  return seen;
}

void ModelCluster::RunRound(HostId id) {
  ModelHost& host = hosts_.at(id);
  if (!host.is_up) {
    return;
  }
  ModelSupervisor& supervisor = host.supervisor;
  LocalFacts local = ReadLocalFacts(host);
  const Observation seen = Observe(host, local);
  supervisor.quorums.Update(seen, now_, local);
  host.disk.overlooked_voter = local.overlooked_voter;
  const StartupPlan plan = PlanStartup(local, seen);
  CheckPlan(host, local, seen, plan);
  supervisor.report = CreateReport(host, local, seen, plan);
  supervisor.is_clone = plan.is_clone;
  if (plan.revoke_permit) {
    host.permit.reset();
  }
  ModelEtcd* etcd = seen.view.has_value() ? &etcds_.at(seen.view->etcd_id) : nullptr;
  KeepProcesses(host, plan, local, seen);
  TakeStep(id, plan, etcd);
  const MaintenanceStep step = supervisor.maintenance.Plan(supervisor.report, seen, now_);
  if (etcd != nullptr) {
    TakeMaintenanceStep(step, *etcd, seen);
  }
  RunNode(host);
}

void ModelCluster::CheckPlan(const ModelHost& host, const LocalFacts& local,
                             const Observation& seen, const StartupPlan& plan) {
  const Membership& own = local.membership;
  const Report* newest = seen.NewestCluster();
  const bool sees_recovery =
      newest != nullptr && newest->membership.cluster.generation > own.cluster.generation;
  if (sees_recovery) {
    const Membership& recovered = newest->membership;
    findings_.Require(!plan.run_node || !recovered.KnowsOf({local.self}) ||
                          !recovered.KnowsOf(local.recent_voters),
                      "a node stops once its machine has seen a recovery");
  }
  if (sees_recovery && !plan.is_clone && !local.is_renamed) {
    CheckYield(host, plan, newest->membership);
  }
  findings_.Require(!plan.run_node || seen.FindOverlookedQuorum(own) == nullptr,
                    "a node stops once its recovery is void");
  findings_.Require(!host.folder.is_misplaced || !plan.run_member, "a clone runs nothing");
  findings_.Require(
      !(plan.problem.contains("holdfast recover") || plan.problem.contains("restore")) ||
          std::ranges::none_of(seen.contacts, ReportsQuorum),
      "no recovery is advised beside a reported quorum");
  if (plan.step == Step::kSetAside && plan.record.cluster.generation < own.cluster.generation) {
    ++findings_.events["void recovery"];
    findings_.Require(host.disk.last_token <= own.cluster.token_floor,
                      "a void recovery is given up only if it has granted nothing");
  }
}

// This does not use Membership::KnowsOf, which is under test.
void ModelCluster::CheckYield(const ModelHost& host, const StartupPlan& plan,
                              const Membership& recovered) {
  const auto is_known = [&](const Machine& machine) {
    return recovered.asked.empty() || IsListed(recovered.asked, machine) ||
           IsListed(recovered.machines, machine);
  };
  const Phase phase = MembershipOf(host).phase;
  const ModelEtcd* etcd = FindEtcd(host);
  // A machine stops its member one round before it sets its data aside.
  if (!plan.run_member && phase == Phase::kVoter && etcd != nullptr && etcd->HasQuorum()) {
    findings_.Require(std::ranges::all_of(etcd->view().VotingMachines(), is_known),
                      "a quorum yields to no recovery that did not know of it");
  }
  if (plan.step == Step::kSetAside && plan.record.cluster == recovered.cluster) {
    findings_.Require(phase == Phase::kFounding || is_known(host.folder.self),
                      "a machine that a recovery did not ask keeps its data");
  }
}

void ModelCluster::KeepProcesses(ModelHost& host, const StartupPlan& plan, const LocalFacts& local,
                                 const Observation& seen) {
  ModelSupervisor& supervisor = host.supervisor;
  supervisor.member_runs = plan.run_member;
  if (plan.run_member && host.disk.member_id == 0) {
    // A founder that has lost etcd's data before anybody could join simply starts again.
    findings_.Require(local.membership.phase == Phase::kFounding,
                      "a member runs only with the disk that created it");
    CreateEtcd(host);
  }
  const bool restarts_node =
      supervisor.report.node_is_outdated && MayRestartNode(local.self.name, seen);
  if (!plan.run_node || !supervisor.node_runs || restarts_node) {
    supervisor.node_is_ready = supervisor.report.node_is_ready = false;
    supervisor.node_machines = plan.run_node ? ChooseNodeMachines(local, seen) : Machines();
  }
  supervisor.node_runs = plan.run_node;
  host.disk.has_node_data = host.disk.has_node_data || plan.run_node;
}

void ModelCluster::TakeStep(HostId id, const StartupPlan& plan, ModelEtcd* etcd) {
  ModelHost& host = hosts_[id];
  switch (plan.step) {
    case Step::kNone:
      return;
    case Step::kRemoveMember:
      ++findings_.events["replacement"];
      findings_.Require(!etcd->Runs(*etcd->view().FindMember(plan.member_id)),
                        "a joining machine removes no live member");
      etcd->RemoveMember(plan.member_id);
      return;
    case Step::kPromote:
      etcd->Promote(plan.member_id);
      return;
    case Step::kDeleteNodeRecord:
      etcd->DeleteNodeRecord(plan.node);
      return;
    case Step::kAddLearner:
      etcd->AddLearner(++last_id_, host.folder.self);
      if (!has_faults_ || !OneIn(5)) {  // Otherwise the response is lost.
        host.disk.membership = plan.record;
        host.disk.membership->member_id = host.disk.member_id = last_id_;
        host.supervisor.member_runs = true;
      }
      return;
    case Step::kSetAside:
    case Step::kReset:
      ++findings_.events[plan.step == Step::kSetAside ? "set aside" : "reset"];
      host.disk = {plan.record};
      return;
    case Step::kDiscardMember:
      ++findings_.events["discard"];
      host.disk.membership = plan.record;
      host.disk.member_id = 0;
      return;
    case Step::kRecord:
      Record(id, plan.record);
      return;
  }
}

void ModelCluster::Record(HostId id, const Membership& record) {
  ModelHost& host = hosts_[id];
  if (record.phase == Phase::kFounding) {
    ++findings_.events["founding"];
    host.founding_permit = host.permit.value().id;
    for (const ModelHost& other : hosts_) {
      findings_.Require(other.folder.is_misplaced || !other.disk.has_node_data ||
                            !IsListed(record.machines, other.folder.self),
                        "no cluster is founded beside a machine with data");
    }
  } else if (MembershipOf(host).phase == Phase::kFounding) {
    findings_.Require(used_permits_.insert(host.founding_permit).second,
                      "one permit founds one cluster");
    new_logs_.push_back({record.cluster.etcd_id, id, false});
  }
  host.disk.membership = record;
}

void ModelCluster::TakeMaintenanceStep(const MaintenanceStep& step, ModelEtcd& etcd,
                                       const Observation& seen) {
  if (step.kind == Kind::kStoreMachines) {
    etcd.StoreMachines(step.machines);
  } else if (step.kind == Kind::kMoveLeader) {
    etcd.MoveLeader(step.member.id);
  } else if (step.kind == Kind::kRemoveMember) {
    ++findings_.events["removal"];
    etcd.RemoveMember(step.member.id);
    if (seen.IsHealthy(step.member)) {
      findings_.Require(etcd.HasQuorum(), "a removal keeps the quorum");
      findings_.Require(etcd.view().VotingMachines().size() >= etcd.view().machines.size(),
                        "a healthy member leaves last");
    }
  } else if (step.kind == Kind::kDeleteNodeRecord) {
    etcd.DeleteNodeRecord(step.node);
  } else if (step.kind == Kind::kDefragment) {
    ++findings_.events["defragmentation"];
    for (const Member& member : etcd.view().members) {
      findings_.Require(etcd.Runs(member), "a member is defragmented only while all others run");
    }
    for (ModelHost& host : hosts_) {
      host.is_fragmented = host.is_fragmented && host.disk.member_id != step.member.id;
    }
  }
}

void ModelCluster::RunNode(ModelHost& host) {
  ModelEtcd* etcd = FindEtcd(host);
  if (!host.supervisor.node_runs || host.disk.is_damaged || etcd == nullptr || !etcd->HasQuorum()) {
    return;
  }
  etcd->RunNode(host, !has_faults_ || OneIn(5));
  if (has_faults_ && host.supervisor.node_is_ready && OneIn(10)) {
    etcd->Trim();
  }
}

}  // namespace holdfast::cluster
