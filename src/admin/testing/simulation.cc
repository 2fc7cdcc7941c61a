#include "admin/testing/simulation.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/plan/certificate_planners.h"
#include "admin/plan/identity_planners.h"
#include "admin/plan/status.h"
#include "admin/testing/faults.h"
#include "admin/testing/model_command.h"
#include "admin/testing/token_checker.h"
#include "admin/testing/workload.h"

namespace holdfast::admin {
namespace {

constexpr Duration kFaultTime = Seconds(400);
constexpr Duration kCommandTimeout = Seconds(45);
constexpr int kRepetitionsMax = 24;

struct Administrator {
  std::string name;
  ModelWorkstation workstation;
  std::unique_ptr<ModelCommand> command = {};
  std::shared_ptr<Planner> planner = {};
  Task task = {};
  BootTime began{};
  BootTime paused_until{};
};

// Nobody repeats a change to a region that is gone, or adds a machine that was removed meanwhile.
bool Overrules(const Task& finished, const Task& other) {
  if (finished.kind == Task::Kind::kRemoveRegion) {
    return other.only == finished.name;
  }
  const MachinesRequest& change = finished.machines;
  return other.kind == Task::Kind::kMachines &&
         std::ranges::any_of(other.machines.add, [&](const Machine& each) {
           return std::ranges::contains(change.remove, each.name) ||
                  (change.with.has_value() && change.replace == each.name);
         });
}

class Simulation {
 public:
  explicit Simulation(std::uint32_t seed)
      : world_(seed), workload_(world_, /*has_regions=*/seed % 4 != 0) {
    const ModelWorkstation first(world_, workload_.PlanFirstLayout());
    administrators_.push_back({"ann", first});
    administrators_.push_back({"bob", first});
    copies_.push_back(first);
    for (const auto& [machine, roles] : first.machine_folders()) {
      InstallLater(roles);
    }
    Open({.kind = Task::Kind::kFound, .text = "found"});
  }

  SimulationResult Run() {
    world_.set_has_faults(true);
    for (const BootTime end = world_.now() + kFaultTime; world_.now() < end && IsSound();) {
      InjectFault();
      for (Administrator& each : administrators_) {
        Direct(each);
      }
      Tick();
    }
    world_.set_has_faults(false);
    Finish();
    return {world_.findings().violation, world_.findings().events, world_.Describe()};
  }

 private:
  bool IsSound() const { return world_.findings().violation.empty(); }
  void Tick();
  void InstallLater(const ModelWorkstation::Roles& roles);
  void Open(Task task);

  void Direct(Administrator& administrator);
  void Start(Administrator& administrator, const Task& task);
  void Advance(Administrator& administrator);
  void Conclude(Administrator& administrator, Status outcome);
  void CheckTurns(const ModelCommand& command, const Step& step);
  bool IsLockedOut(const ModelWorkstation& workstation) const;
  bool ListsMember(const ModelWorkstation& workstation, const std::string& cluster) const;

  void InjectFault();
  void ReplaceLostRegion(const std::string& region);

  void RunToEnd(Administrator& administrator, const Task& task);
  void Finish();

  ModelWorld world_;
  Workload workload_;
  Faults faults_{world_, workload_};
  TokenChecker tokens_{world_};
  std::deque<Administrator> administrators_;
  std::vector<ModelWorkstation> copies_;  // Older copies of the folder.
  std::vector<Task> open_;
  std::optional<Task> next_;  // It is opened once no other change of the structure is open.
  std::uint64_t tasks_ = 0;
  // The commands that have changed each etcd, in the order of their first steps.
  std::map<std::uint64_t, std::vector<std::string>> turns_;
};

void Simulation::Tick() {
  for (Administrator& each : administrators_) {
    if (each.command != nullptr && world_.now() >= each.paused_until) {
      Advance(each);
    }
  }
  world_.Tick();
  // A backup brings back tokens that were revoked later, until the quorum voids its restore.
  std::vector<std::string> clusters = workload_.ListClusters();
  std::erase_if(clusters, [this](const auto& name) { return faults_.HasVoidRestore(name); });
  tokens_.Check(clusters);
}

void Simulation::InstallLater(const ModelWorkstation::Roles& roles) {
  world_.RunLater(Seconds(6), [this, roles] {
    for (const auto& [cluster, role] : roles) {
      world_.Install(cluster, role);
    }
  });
}

void Simulation::Open(Task task) {
  task.number = ++tasks_;
  for (Task& other : open_) {
    if (task.ChangesStructure() && other.ChangesStructure()) {
      task.is_contested = other.is_contested = true;
    }
  }
  if (task.kind == Task::Kind::kAddRegion) {
    faults_.Decommission(task.name);  // The manual asks for that before a name is used again.
  }
  if (task.kind == Task::Kind::kIdentity) {
    tokens_.OnOpened(task.number, task.identity, workload_.ListClusters());
  }
  open_.push_back(std::move(task));
}

// Nothing leads from machines that have all left to the present ones, except another region.
bool Simulation::IsLockedOut(const ModelWorkstation& workstation) const {
  const auto is_refused = [&](const std::string& cluster) {
    const Machines machines = world_.ListMachines(cluster);
    return !machines.empty() && std::ranges::none_of(machines, [&](const Machine& each) {
      return workstation.Reaches(cluster, each.name);
    });
  };
  const auto has_left = [&](const std::string& region) {
    return !world_.ListMachines(region).empty() && !ListsMember(workstation, region);
  };
  const std::vector<std::string> regions = workload_.ListRegions();
  return std::ranges::any_of(workload_.ListClusters(), is_refused) ||
         (!regions.empty() && std::ranges::all_of(regions, has_left));
}

bool Simulation::ListsMember(const ModelWorkstation& workstation,
                             const std::string& cluster) const {
  const auto& lists = workstation.folder().clusters;
  return lists.contains(cluster) &&
         std::ranges::any_of(lists.at(cluster), [&](const Machine& each) {
           return IsListed(world_.ListMachines(cluster), each);
         });
}

void Simulation::Direct(Administrator& administrator) {
  if (administrator.command != nullptr) {
    if (world_.OneIn(50)) {
      world_.Note("interruption", administrator.name);
      administrator.command.reset();
    } else if (world_.now() >= administrator.paused_until && world_.OneIn(300)) {
      world_.Note("pause", administrator.name);
      administrator.paused_until = world_.now() + Claims::kLapseTime + Seconds(10);
    }
    return;
  }
  if (!world_.OneIn(4)) {
    return;
  }
  // The newest log is then the restored one, which says nothing about the folders or identities.
  const bool is_misled = faults_.HasVoidRestore({});
  Administrator& other = administrators_[&administrator == &administrators_.front() ? 1 : 0];
  ModelWorkstation& own = administrator.workstation;
  const bool has_fallback = !is_misled && !IsLockedOut(other.workstation);
  if (IsLockedOut(own) && has_fallback && !world_.OneIn(4)) {
    own = other.workstation;
  } else if (world_.OneIn(12)) {
    copies_.push_back(own);
  } else if (const ModelWorkstation old = workload_.Pick(copies_);
             world_.OneIn(4) && has_fallback &&
             old.folder().authorities == own.folder().authorities) {
    world_.Note("old folder", administrator.name);
    own = old;
  }
  if (next_.has_value() && std::ranges::none_of(open_, &Task::ChangesStructure)) {
    Open(*std::exchange(next_, std::nullopt));
  }
  if (!open_.empty() && world_.OneIn(2)) {
    // An administrator who sees a colleague at work on an identity leaves it alone.
    if (const Task task = workload_.Pick(open_);
        task.ChangesStructure() || other.command == nullptr || other.task.number != task.number) {
      Start(administrator, task);
    }
  } else if (std::optional<Task> task = workload_.Choose(open_);
             task.has_value() && !(is_misled && task->kind == Task::Kind::kIdentity) &&
             !(task->ChangesStructure() && (next_.has_value() || faults_.awaits_disaster()))) {
    task->is_contested = is_misled;
    Open(*task);
    Start(administrator, open_.back());
  }
}

void Simulation::Start(Administrator& administrator, const Task& task) {
  const MachinesRequest& machines = task.machines;
  world_.Trace(fmt::format("{} starts {} {} {} {}{}{} {} {} {}", administrator.name, task.number,
                           task.text, task.name, FormatMachines(machines.add),
                           fmt::join(machines.remove, ","), machines.replace,
                           machines.with.value_or(Machine()).name, task.identity.request.name,
                           task.identity.request.token_sha256.substr(0, 12)));
  // The profile of a region leads to it only once a command has brought the folder up to date.
  if (task.only.has_value() && !ListsMember(administrator.workstation, *task.only)) {
    Start(administrator, {.kind = Task::Kind::kStatus, .text = "status"});
    return;
  }
  const Claim claim{.id = world_.CreateId(),
                    .user = administrator.name,
                    .host = administrator.name,
                    .command = task.text};
  administrator.task = task;
  administrator.began = world_.now();
  administrator.paused_until = {};
  administrator.planner = workload_.CreatePlanner(task, administrator.workstation, claim.owner());
  administrator.command =
      std::make_unique<ModelCommand>(world_, administrator.workstation, administrator.planner,
                                     task.only, ChangeOptions{claim, kCommandTimeout});
}

void Simulation::CheckTurns(const ModelCommand& command, const Step& step) {
  const cluster::View view = command.change().facts().Find(step.cluster)->view();
  std::vector<std::string>& turns = turns_[view.etcd_id];
  if (turns.empty() || turns.back() != command.id()) {
    world_.Require(!std::ranges::contains(turns, command.id()), "one command changes at a time");
    turns.push_back(command.id());
  }
}

void Simulation::Advance(Administrator& administrator) {
  std::set<std::string> running;
  for (const Administrator& each : administrators_) {
    if (each.command != nullptr) {
      running.insert(each.command->id());
    }
  }
  for (const Step& step : administrator.command->Advance(running)) {
    if (!step.Is<StoreRecord>()) {
      world_.Trace(fmt::format("  {} {}", administrator.name, step.Identify()));
    } else if (!step.notice.empty()) {
      world_.Note("takeover", administrator.name);
    }
    if (step.Is<StoreMachines, RemoveMember, InstallCredentials>()) {
      CheckTurns(*administrator.command, step);
    } else if (const auto* request = std::get_if<AskToInstall>(&step.action)) {
      for (const Machine& machine : request->machines) {
        const auto& folders = administrator.workstation.machine_folders();
        const auto folder = folders.find(machine.name);
        world_.Require(folder != folders.end(), "a command asks only for folders that exist");
        InstallLater(folder != folders.end() ? folder->second : ModelWorkstation::Roles());
      }
    }
  }
  if (const std::optional<Status> outcome = administrator.command->change().outcome()) {
    Conclude(administrator, *outcome);
  }
}

void Simulation::Conclude(Administrator& administrator, Status outcome) {
  const Task& task = administrator.task;
  const auto open = std::ranges::find(open_, task.number, &Task::number);
  if (const auto* planner = dynamic_cast<IdentityPlanner*>(administrator.planner.get());
      planner != nullptr && outcome.ok()) {
    outcome = planner->CheckComplete();
    outcome = outcome.ok() && !planner->result().ok() ? planner->result().error() : outcome;
  }
  if (const auto* planner = dynamic_cast<ReplaceCaPlanner*>(administrator.planner.get());
      planner != nullptr && outcome.ok() &&
      planner->ending() != ReplaceCaPlanner::Ending::kFinished) {
    outcome = BusyError("it waits for the clients");
  }
  world_.Trace(fmt::format("{} ends {}: {}", administrator.name, task.number,
                           outcome.ok() ? "done" : outcome.error().message));
  if (task.kind == Task::Kind::kStatus && open_.empty() && !world_.has_faults()) {
    for (const std::string& problem :
         DescribeHealth(administrator.command->change().facts()).problems) {
      world_.Trace(problem);
      world_.Require(problem.contains("half of the voters"), "all clusters become healthy");
    }
  }
  administrator.command.reset();
  if (!outcome.ok() && outcome.error().message.contains("one change at a time")) {
    world_.Count("refusal of a second command");
  }
  if (open == open_.end()) {
    return;
  }
  // The operator runs a command that the message asks for, unless somebody is already doing that.
  for (const Task& advice : {Task{.kind = Task::Kind::kReplaceCa, .text = "replace-ca"},
                             Task{.kind = Task::Kind::kSync, .text = "identity sync"}}) {
    if (!outcome.ok() && outcome.error().message.contains(advice.text + "`") &&
        !std::ranges::contains(open_, advice.kind, &Task::kind)) {
      Open(advice);
      return;
    }
  }
  const bool is_refused = !outcome.ok() && (outcome.error().code == ErrorCode::kInvalidArgument ||
                                            outcome.error().code == ErrorCode::kAlreadyExists);
  const bool is_obsolete = is_refused && open->is_contested && task.kind == Task::Kind::kMachines;
  if (outcome.ok()) {
    world_.Count(task.text);
    world_.Require(task.kind != Task::Kind::kReplaceCa || !world_.AdmitsOutsider(),
                   "new CAs lock all other machines out");
    // A paused command would otherwise add or remove the region again, whatever has happened since.
    for (Administrator& other : administrators_) {
      if (other.task.number == task.number &&
          (task.kind == Task::Kind::kAddRegion || task.kind == Task::Kind::kRemoveRegion)) {
        other.command.reset();
      }
    }
    tokens_.OnFinished(task, administrator.began);
  }
  if (outcome.ok() || is_obsolete || (!outcome.ok() && IsRevokedToken(outcome.error()))) {
    open_.erase(open);
  }
  if (outcome.ok()) {
    std::erase_if(open_, [&](const Task& other) { return Overrules(task, other); });
  }
}

// An administrator first tries to found the region again with the oldest copy of the folder, and
// then removes and adds it.
void Simulation::ReplaceLostRegion(const std::string& region) {
  Open({.kind = Task::Kind::kRemoveRegion, .text = "region remove", .name = region});
  next_ = workload_.CreateRegion(region);
  Administrator& administrator = administrators_.front();
  if (administrator.workstation.folder().authorities == copies_.front().folder().authorities) {
    administrator.command.reset();
    administrator.workstation = copies_.front();
    Start(administrator, {.kind = Task::Kind::kFound, .text = "found"});
  }
}

void Simulation::InjectFault() {
  if (std::ranges::contains(open_, Task::Kind::kFound, &Task::kind)) {
    return;
  }
  const auto changes_structure = [](const Administrator& each) {
    return each.command != nullptr && each.task.ChangesStructure();
  };
  const std::optional<Disaster> disaster =
      faults_.Inject(!next_.has_value() && tokens_.AreAllCurrent() &&
                     std::ranges::none_of(open_, &Task::ChangesStructure) &&
                     std::ranges::none_of(administrators_, changes_structure));
  if (disaster.has_value() && disaster->kind == Disaster::Kind::kRegionLost) {
    ReplaceLostRegion(disaster->region);
  } else if (disaster.has_value()) {
    tokens_.OnRestored(disaster->region);
    Open({.kind = Task::Kind::kSync, .text = "identity sync"});
  }
}

void Simulation::RunToEnd(Administrator& administrator, const Task& task) {
  Start(administrator, task);
  for (const BootTime end = world_.now() + Seconds(900);
       administrator.command != nullptr && IsSound();) {
    Tick();
    world_.Require(world_.now() < end, "a command ends");
  }
}

void Simulation::Finish() {
  for (Administrator& each : administrators_) {
    each.command.reset();
  }
  while (world_.has_pending_actions()) {
    Tick();
  }
  for (int i = 0; (!open_.empty() || next_.has_value()) && i < kRepetitionsMax && IsSound(); ++i) {
    if (next_.has_value() && std::ranges::none_of(open_, &Task::ChangesStructure)) {
      Open(*std::exchange(next_, std::nullopt));
    }
    Administrator& administrator = administrators_[static_cast<std::size_t>(i / 2 % 2)];
    const Administrator& other = administrators_[static_cast<std::size_t>(1 - i / 2 % 2)];
    if (IsLockedOut(administrator.workstation) && !IsLockedOut(other.workstation)) {
      administrator.workstation = other.workstation;
    }
    for (const Task& task : std::vector(open_)) {
      RunToEnd(administrator, task);
    }
  }
  world_.Require(open_.empty(), "a repeated command finishes");
  for (Administrator& each : administrators_) {
    if (!IsLockedOut(each.workstation) && IsSound()) {
      RunToEnd(each, {.kind = Task::Kind::kStatus, .text = "status"});
    }
  }
  world_.Require(!std::ranges::all_of(administrators_,
                                      [this](auto& each) { return IsLockedOut(each.workstation); }),
                 "some folder reaches the machines");
  for (const std::string& cluster : workload_.ListClusters()) {
    world_.Require(world_.sites().at(cluster).hosts.HasQuorum(), "no quorum is lost");
  }
}

}  // namespace

SimulationResult SimulateAdministrators(std::uint32_t seed) {
  return Simulation(seed).Run();
}

}  // namespace holdfast::admin
