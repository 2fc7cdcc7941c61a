#include "service/cluster/supervisor/reconciler.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/auth/token_memory.h"
#include "common/base/build_commit.h"
#include "common/base/clock.h"
#include "common/base/id.h"
#include "common/base/log.h"
#include "common/base/periodic.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/process/heartbeat.h"
#include "common/storage/posix_file_system.h"
#include "common/tls/certificates.h"
#include "service/cluster/discovery.h"
#include "service/cluster/invitations.h"
#include "service/cluster/supervisor/preflight.h"
#include "service/replication/saved_state.h"
#include "service/server/backup_folder.h"

namespace holdfast::cluster {
namespace {

using Step = StartupPlan::Step;
using Kind = MaintenanceStep::Kind;

constexpr Duration kIdleInterval = Seconds(1);
constexpr Duration kBusyInterval = Millis(200);
// Problems that end sooner are part of every start and election, and are not logged.
constexpr Duration kProblemDelay = Seconds(3);
// A problem that lasts longer is checked at the idle pace.
constexpr Duration kBusyTime = Seconds(15);
constexpr Duration kJoinRetryInterval = Seconds(5);
// How long a machine tries to learn whether it is a clone, before it starts without knowing.
constexpr Duration kAddressCheckTime = Seconds(3);

process::ChildProcess::Options NodeOptions(const server::Config& config) {
  std::vector<std::string> environment = process::CurrentEnvironment();
  environment.push_back(fmt::format("{}=1", process::kSupervisedVariable));
  return {.name = "the node",
          .environment = std::move(environment),
          .sends_heartbeats = true,
          .stop_timeout = config.stop_timeout + Seconds(10)};
}

const char* DescribePhase(Phase phase) {
  switch (phase) {
    case Phase::kFounding:
      return "founding a new cluster";
    case Phase::kJoining:
      return "joining the cluster as a learner";
    case Phase::kVoter:
      return "this machine is a voter";
    case Phase::kEmpty:
    case Phase::kNoMember:
      break;
  }
  return "this machine has no member";
}

Status Record(const DataDirectory& directory, const Membership& record) {
  log::Info("{} machines={}{}", DescribePhase(record.phase), FormatMachines(record.machines),
            record.member_id == 0 ? ""
                                  : fmt::format(" cluster={:x} member={:x}", record.cluster.etcd_id,
                                                record.member_id));
  return directory.WriteMembership(record);
}

WallTime EarliestExpiry(const server::Config& config) {
  WallTime earliest{};
  for (const std::string& path : {config.node_cert, config.tls_cert}) {
    if (const auto validity = tls::ValidityOf(ReadOrEmpty(path)); validity.ok()) {
      earliest = earliest == WallTime() ? validity->until : std::min(earliest, validity->until);
    }
  }
  return earliest;
}

std::string DescribeFailure(const char* name, const process::ChildProcess::State& state) {
  return state.exits < 2 || state.last_exit.empty()
             ? ""
             : fmt::format("{} {}; its own messages are in this machine's log", name,
                           state.last_exit);
}

std::string DescribeNodeDamage(const DataDirectory::Contents& contents,
                               const process::ChildProcess::State& node) {
  if (contents.is_log_id_damaged) {
    return "the file log-id is damaged";
  }
  if (node.has_failed) {
    return "the node has failed, and this machine's log says why";
  }
  return node.is_ready ? "" : DescribeFailure("the node", node);
}

bool IsEmpty(const LocalFacts& local) {
  return local.membership.phase == Phase::kEmpty && !local.has_node_data &&
         !local.has_member_data && !local.is_membership_lost;
}

bool IsDamagedTokenMemory(const Path& path) {
  const Result<std::string> text = ReadTextFile(path);
  return text.ok() && !auth::TokenMemory::Parse(*text).ok();
}

}  // namespace

Report InitialReport(const MachineSetup& setup) {
  static const std::string instance = ToHex(RandomId());
  Report report;
  report.membership.name = setup.self().name;
  report.membership.machines = setup.configured;
  report.instance = instance;
  report.version = fmt::format("{} ({})", HOLDFAST_VERSION, BuildCommit());
  report.configured = setup.configured;
  report.region = setup.region();
  return report;
}

Reconciler::Reconciler(const MachineSetup& setup, const Launch& launch, SharedState& shared)
    : setup_(setup),
      launch_(launch),
      shared_(shared),
      directory_(setup.config.data_dir),
      initial_(InitialReport(setup)),
      channels_(setup.node_files(), stop_.get_token(),
                setup.config.cluster_round_trip > Duration::zero()),
      maintenance_({setup.config.etcd_quota_bytes, setup.config.cluster_defragment_after,
                    setup.config.cluster_follow_nodes}),
      member_({.name = "etcd", .environment = EtcdEnvironment(), .directory = directory_.path()}),
      node_(NodeOptions(setup.config)),
      configured_(setup.configured),
      started_at_(BootNow()),
      healthy_at_(BootNow()),
      thread_([this] {
        while (SleepUnlessStopped(stop_.get_token(), RunRound() ? kIdleInterval : kBusyInterval)) {
        }
      }) {}

Reconciler::~Reconciler() {
  stop_.request_stop();
  thread_.join();
  Report report = shared_.report(BootNow());
  WithdrawClaims(report);
  report.node_is_ready = false;
  report.problem = "it is stopping, or is paused for a recovery";
  shared_.Publish(report, BootNow());
  node_.Stop();
  member_.Stop();
}

bool Reconciler::RunRound() {
  Result<LocalFacts> local = ReadLocalFacts();
  if (!local.ok()) {
    SetProblem(local.error().message, {});
    Report report = shared_.report(BootNow());
    WithdrawClaims(report);
    report.problem = problem_;
    shared_.Publish(report, BootNow());
    return true;
  }
  const Observation seen = Observe(*local);
  if (stop_.stop_requested()) {
    return true;  // The calls were cancelled, so the observation says nothing about the others.
  }
  shared_.SetInvitations(ChooseInvitations(local->membership.cluster, seen));
  quorums_.Update(seen, BootNow(), *local);
  const Status remembered = directory_.StoreOverlookedVoter(local->overlooked_voter);
  StartupPlan plan = PlanStartup(*local, seen);
  is_clone_ = plan.is_clone;
  if (const Status inherited = plan.run_node ? InheritRevocations(*local, seen) : Status();
      !inherited.ok()) {
    plan.run_node = false;
    plan.problem = "cannot copy the list of revoked tokens: " + inherited.error().message;
  }
  Report report = CreateReport(*local, seen);
  // The others must not count this machine as empty while it begins to join.
  report.is_empty = report.is_empty && plan.step == Step::kNone;
  report.has_quorum = report.has_quorum && plan.run_member;
  shared_.Publish(report, BootNow());

  if (plan.revoke_permit) {
    shared_.RevokePermit();
  }
  NoteFailedJoin(plan, *local);
  StopUnwanted(plan);
  Status done = TakeStep(plan, seen);
  KeepProcesses(plan, *local, seen);
  const MaintenanceStep step = maintenance_.Plan(report, seen, BootNow());
  if (step.kind != Kind::kNone && seen.view.has_value()) {
    done = TakeMaintenanceStep(step, *seen.view);
  }

  const std::string remedy = seen.view.has_value()
                                 ? ReplaceAdvice(local->self.name)
                                 : "start the other machines" + AdviseRecovery(*local, seen);
  const auto with_remedy = [&remedy](const std::string& damage) {
    return damage.empty() ? "" : damage + "; to repair damaged data, " + remedy;
  };
  std::string problem = plan.problem;
  for (const std::string& failure :
       {remembered.ok() ? "" : remembered.error().message, join_failure_,
        with_remedy(local->damage), with_remedy(DescribeFailure("etcd", member_.state())),
        done.ok() ? "" : done.error().message}) {
    problem = failure.empty() ? problem : failure;
  }
  SetProblem(std::move(problem), seen);
  if (!problem_.empty()) {
    return !done.ok() || BootNow() - healthy_at_ > kBusyTime;
  }
  return plan.step == Step::kNone && step.kind == Kind::kNone && report.node_is_ready;
}

Result<LocalFacts> Reconciler::ReadLocalFacts() {
  if (setup_.config.cluster_follow_nodes) {
    // A file that no longer lists this machine does not load, and the old list stays.
    if (const Result<server::Config> config = launch_.config_source();
        config.ok() && !config->cluster_nodes.empty()) {
      configured_ = *ParseMachines(config->cluster_nodes, "cluster.nodes");
    }
  }
  const Result<std::optional<Membership>> read = directory_.ReadMembership();
  if (!read.ok() && read.error().code != ErrorCode::kCorrupt) {
    return read.error();
  }
  stored_ = read.ok() ? *read : stored_;
  LocalFacts local;
  local.self = setup_.self();
  local.instance = initial_.instance;
  local.membership = stored_.value_or(Membership{local.self.name, {}, {}, 0, configured_});
  local.is_membership_lost = !read.ok() && !stored_.has_value();
  local.is_renamed = std::exchange(local.membership.name, local.self.name) != local.self.name;
  local.is_starting = !member_.is_wanted() && BootNow() - started_at_ < kAddressCheckTime;
  local.was_clone = is_clone_;
  const std::optional<std::string> granted = shared_.FindPermit(BootNow());
  local.has_permit = granted.has_value();
  local.permit_volumes = granted.value_or("");
  // Reading these two in this order cannot miss data that the first run has written.
  local.is_first_run = member_.is_wanted() && member_.state().exits == 0;
  HF_ASSIGN_OR_RETURN(const DataDirectory::Contents contents, directory_.ReadContents());
  local.has_member_data = contents.has_member_data;
  local.has_node_data = contents.has_node_data;
  local.damage = read.ok() ? DescribeNodeDamage(contents, node_.state()) : read.error().message;
  local.node_runs = node_.is_wanted();
  local.last_token = directory_.ReadLastToken();
  local.overlooked_voter = directory_.ReadOverlookedVoter();
  if (setup_.config.cluster_follow_nodes) {
    HF_ASSIGN_OR_RETURN(volume_, directory_.KeepVolumeId(IsEmpty(local)));
  }
  return local;
}

Observation Reconciler::Observe(LocalFacts& local) {
  const Membership& own = local.membership;
  ControlClient client(channels_, local.self);
  const KnownMachines known{local.self,         own,
                            configured_,        shared_.report(BootNow()).callers,
                            own_member_serves_, setup_.region()};
  const ReportRequester request = client.CreateRequester();
  Observation seen = SurveyMachines(ChooseMachinesToAsk(known, request), request, known.region);
  if (member_.state().is_running) {
    if (const Result<MemberStatus> status = MemberAt(local.self).ReadStatus(); status.ok()) {
      local.member = *status;
    }
  }
  // The views in the reports are too old for a decision.
  seen.view = ReadView(local, ChooseViewSources(local, seen));
  return seen;
}

std::optional<View> Reconciler::ReadView(const LocalFacts& local, const Machines& sources) {
  std::optional<View> chosen;
  own_member_serves_ = false;
  for (const Machine& source : sources) {
    Result<View> view = MemberAt(source).ReadView(setup_.config.etcd_prefix);
    if (!view.ok()) {
      continue;
    }
    chosen = std::move(*view);
    view_source_ = source;
    // A value that is wrong on every member was written that way, and is not the fault of a disk.
    if (own_member_serves_ && !chosen->has_damaged_value) {
      damaged_member_ = local.membership.member_id;
    }
    own_member_serves_ = own_member_serves_ || source == local.self;
    if (!chosen->has_damaged_value) {
      break;
    }
  }
  return chosen;
}

void Reconciler::NoteFailedJoin(const StartupPlan& plan, const LocalFacts& local) {
  if (local.has_member_data) {
    join_failure_.clear();
  } else if (const process::ChildProcess::State etcd = member_.state();
             plan.step == Step::kDiscardMember && local.membership.phase == Phase::kJoining &&
             etcd.exits > 0) {
    join_failure_ = fmt::format(
        "etcd {} before it had joined; check its messages in this machine's log, and that this "
        "machine can reach the others at etcd's port for peers, as in {}",
        etcd.last_exit, view_source_.Address(Port::kEtcdPeers));
    next_join_at_ = BootNow() + kJoinRetryInterval;
  }
}

void Reconciler::StopUnwanted(const StartupPlan& plan) {
  if (!plan.run_node) {
    node_.Stop();
  }
  if (!plan.run_member) {
    member_.Stop();
  }
}

Status Reconciler::TakeStep(const StartupPlan& plan, const Observation& seen) {
  Status done;
  switch (plan.step) {
    case Step::kNone:
      break;
    case Step::kRecord:
      return Record(directory_, plan.record);
    case Step::kDiscardMember:
      log::Warning("this machine's member was removed or has no data, so its ID is given up");
      HF_RETURN_IF_ERROR(Record(directory_, plan.record));
      return RemoveAll(directory_.member_path());
    case Step::kSetAside:
      return SetAside(plan.record);
    case Step::kReset:
      log::Warning("this machine is being replaced, so it starts again without its data");
      HF_RETURN_IF_ERROR(directory_.Reset());
      return Record(directory_, plan.record);
    case Step::kDeleteNodeRecord:
      return MemberAt(view_source_).DeleteNodeRecord(setup_.config.etcd_prefix, plan.node);
    case Step::kRemoveMember:
      done = MemberAt(view_source_).RemoveMember(plan.member_id);
      if (done.ok()) {
        log::Info("removed the member whose data is lost member={:x}", plan.member_id);
      }
      return done.ok() ? done : done.error().WithContext("cannot remove the lost member yet");
    case Step::kAddLearner:
      done = BootNow() < next_join_at_ ? Status() : AddLearner(plan.record, seen);
      return done.ok() ? done : done.error().WithContext("cannot add a learner yet");
    case Step::kPromote:
      done = MemberAt(view_source_).Promote(plan.member_id);
      return done.ok() ? done : done.error().WithContext("the learner cannot vote yet");
  }
  return done;
}

Status Reconciler::SetAside(const Membership& record) {
  const ClusterId own = stored_.has_value() ? stored_->cluster : ClusterId();
  log::Warning("{}", ExplainSetAside(own, record.cluster));
  // The folder must be newer than the one with the data from before this machine's own recovery.
  HF_RETURN_IF_ERROR(directory_.SetAside(std::max(record.cluster.generation, own.generation + 1)));
  return Record(directory_, record);
}

Status Reconciler::AddLearner(Membership record, const Observation& seen) {
  HF_RETURN_IF_ERROR(RemoveAll(directory_.member_path()));
  HF_ASSIGN_OR_RETURN(const EtcdAdmin::NewLearner learner,
                      MemberAt(view_source_).AddLearner(setup_.self()));
  record.member_id = learner.id;
  HF_RETURN_IF_ERROR(Record(directory_, record));
  // etcd takes its ID from the first member that responds. After a linearizable read, that member
  // no longer lists an earlier ID for this address.
  for (const Contact& contact : seen.contacts) {
    if (contact.report.has_value() && contact.report->member.has_value()) {
      static_cast<void>(MemberAt(contact.machine).ReadView(setup_.config.etcd_prefix));
    }
  }
  member_.KeepRunning(ResumeCommand(setup_.etcd), JoinCommand(setup_.etcd, learner.members));
  return {};
}

// A new or wiped machine may have an old folder, so its node begins with the longest memory of
// deleted tokens that a peer has. So does a node whose own memory is damaged. A file that
// exists already may be only from an unused permit, so it is no reason to skip this.
Status Reconciler::InheritRevocations(const LocalFacts& local, const Observation& seen) {
  const Path path = Path(setup_.config.data_dir) / auth::TokenMemory::kFileName;
  const bool is_new = !local.node_runs && !local.has_node_data;
  const bool is_damaged = !node_.state().is_ready && IsDamagedTokenMemory(path);
  if (!is_new && !is_damaged) {
    return {};
  }
  std::vector<auth::TokenMemory> peers;
  Status failure;
  for (const Contact& contact : seen.contacts) {
    if (!contact.report.has_value() || contact.report->is_empty || contact.machine == local.self) {
      continue;
    }
    const Result<std::string> text = ControlClient(channels_).GetTokenMemory(contact.machine);
    if (!text.ok()) {
      failure = text.error();
    } else if (Result<auth::TokenMemory> memory = auth::TokenMemory::Parse(*text);
               memory.ok() && !text->empty()) {
      peers.push_back(std::move(*memory));
    }
  }
  if (peers.empty()) {
    return failure;
  }
  HF_RETURN_IF_ERROR(directory_.InheritTokenMemory(peers));
  if (is_damaged) {
    log::Warning("replaced a damaged file with another machine's copy file={}", path.string());
  }
  return {};
}

void Reconciler::KeepProcesses(const StartupPlan& plan, const LocalFacts& local,
                               const Observation& seen) {
  if (plan.run_member && !member_.state().is_running) {
    static_cast<void>(directory_.RemovePartialDatabases());  // They only waste space.
  }
  if (plan.run_member) {
    const bool founds = local.membership.phase == Phase::kFounding && plan.step == Step::kNone;
    member_.KeepRunning(founds ? FoundCommand(setup_.etcd, ToHex(RandomId()))
                               : ResumeCommand(setup_.etcd));
  }
  if (!plan.run_node) {
    return;
  }
  const Machines& machines = local.membership.machines;
  if (node_.is_wanted() && machines != node_machines_ && MayRestartNode(local.self.name, seen)) {
    log::Info("restarting the node with the new list of machines");
    Report report = shared_.report(BootNow());
    report.node_is_ready = false;
    shared_.Publish(report, BootNow());
    node_.Stop();
  }
  if (!node_.is_wanted()) {
    node_machines_ = ChooseNodeMachines(local, seen);
    Command command = launch_.node_command;
    command.push_back("--set=cluster.nodes=" + FormatMachines(node_machines_));
    node_.KeepRunning(std::move(command));
  }
}

Status Reconciler::TakeMaintenanceStep(const MaintenanceStep& step, const View& view) {
  EtcdAdmin own = MemberAt(setup_.self());
  switch (step.kind) {
    case Kind::kNone:
      break;
    case Kind::kStoreMachines:
      log::Info("storing the list of machines machines={}", FormatMachines(step.machines));
      return own.StoreMachines(step.machines, view.machines_revision);
    case Kind::kRemoveMember:
      log::Info("removing a member member={:x} url={}", step.member.id, step.member.peer_url);
      return own.RemoveMember(step.member.id);
    case Kind::kMoveLeader:
      log::Info("moving etcd's leadership to={}", step.member.name);
      return own.MoveLeader(step.member.id);
    case Kind::kDeleteNodeRecord:
      log::Info("removing a node from the cluster node={}", step.node);
      return own.DeleteNodeRecord(setup_.config.etcd_prefix, step.node);
    case Kind::kCompact:
      log::Warning("etcd is out of space, so it is compacted now revision={}", view.revision);
      return own.Compact(view.revision);
    case Kind::kDefragment:
      if (const Machine* machine = view.MachineOf(step.member); machine != nullptr) {
        log::Info("defragmenting a member name={}", machine->name);
        return MemberAt(*machine).Defragment();
      }
      break;
    case Kind::kClearAlarm:
      log::Info("etcd has space again, so its alarm is cleared");
      return own.ClearSpaceAlarms();
  }
  return {};
}

Report Reconciler::CreateReport(const LocalFacts& local, const Observation& seen) const {
  Report report = initial_;
  report.membership = local.membership;
  report.is_empty = IsEmpty(local);
  report.has_backups = report.is_empty && !server::FindAnyBackup(setup_.config).empty();
  report.last_token = local.last_token;
  storage::PosixFileSystem files;
  report.log_id = engine::ReadLogIdOfNode(files, directory_.path());
  report.volume = volume_;
  report.configured = configured_;
  report.member = local.member;
  report.has_quorum = seen.view.has_value() && own_member_serves_ &&
                      seen.view->etcd_id == local.membership.cluster.etcd_id;
  report.view = report.has_quorum ? seen.view : std::nullopt;
  report.node_runs = local.node_runs;
  report.node_is_ready = node_.state().is_ready;
  report.awaits_tier = report.node_is_ready && node_.state().awaits_tier;
  report.node_is_outdated = local.node_runs && node_machines_ != local.membership.machines;
  const Result<std::uint64_t> free = files.FreeSpace(directory_.path());
  report.free_bytes = free.ok() ? *free : 0;
  report.certificates_expire = EarliestExpiry(setup_.config);
  report.problem = problem_;
  report.damage = local.damage;
  report.lacks_node_data = !local.has_node_data;
  report.member_is_damaged = damaged_member_ == local.membership.member_id;
  return report;
}

void Reconciler::SetProblem(std::string problem, const Observation& seen) {
  const BootTime now = BootNow();
  std::string text = problem;
  for (const Contact& contact : seen.contacts) {
    if (const std::string line = DescribeContact(contact); !line.empty()) {
      text += (text.empty() ? "" : "; ") + line;
    }
  }
  problem_ = std::move(problem);
  if (text.empty()) {
    healthy_at_ = now;
    if (!std::exchange(logged_problem_, {}).empty()) {
      log::Info("all machines respond, and this one has no problem");
    }
  } else if (text != logged_problem_ && now - healthy_at_ >= kProblemDelay) {
    log::Warning("{}", text);
    logged_problem_ = std::move(text);
  }
}

}  // namespace holdfast::cluster
