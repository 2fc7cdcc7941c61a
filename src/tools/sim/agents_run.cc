// Injects faults into agents, their processes and their cluster, and checks that no lock ends while
// its process still relies on it, and that the locks of a dead process are released.
#include "tools/sim/agents_run.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include <fmt/core.h>

#include "tools/sim/agent_site.h"
#include "tools/sim/faults.h"
#include "tools/sim/gossip_run.h"
#include "tools/sim/lock_probe.h"
#include "tools/sim/sharing.h"
#include "tools/sim/worker.h"

namespace holdfast::sim {
namespace {

using sessions::SessionState;

constexpr int kAgents = 3;
constexpr Duration kAgentsStep = Millis(250);
constexpr Duration kGrace = Seconds(4);
constexpr Duration kFaultDurationMax = Seconds(25);
constexpr Duration kReleaseTimeout = Millis(500);

// Returns the fault classes to turn off. Of the cluster simulation's faults, this keeps those that
// an agent can tell from a failover. The death of a process is injected here, with its connection.
std::set<std::string> DisabledFaults(const RunOptions& options) {
  const std::set<std::string> kept{
      "client request lost", "client reply lost",  "client reply late", "client request repeated",
      "client paused",       "client clock rate",  "slow network",      "node killed",
      "node paused",         "node clock rate",    "lock broken",       "etcd outage",
      "etcd reply lost",     "node cut from etcd", "hand-over"};
  std::set<std::string> without = options.without;
  for (const std::string& name : FaultClasses()) {
    if (!kept.contains(name)) {
      without.insert(name);
    }
  }
  return without;
}

class AgentsRun {
 public:
  explicit AgentsRun(const RunOptions& options)
      : options_(options),
        dice_(Dice(options.seed).Split(1)),
        worker_options_(Worker::OptionsFor(dice_.Split(500).OneIn(3))),
        cluster_(options.seed, 3) {
    if (options.timeline) {
      cluster_.KeepTimeline();
    }
    cluster_.on_applied = std::bind_front(&AgentsRun::OnApplied, this);
    for (int i = 0; i < kAgents; ++i) {
      AddAgent(i);
    }
    std::vector<Client*> clients;
    for (int i = 0; i < options.clients; ++i) {
      AgentSite& agent = *agents_[static_cast<std::size_t>(i % kAgents)];
      auto worker = std::make_unique<Worker>(agent, resources_, log_, i,
                                             dice_.Split(10 + static_cast<std::uint64_t>(i)),
                                             worker_options_);
      worker->was_granted = [this](const std::string& /*handle*/, std::uint64_t token) {
        return token <= last_token_;
      };
      worker->on_access = [this](const Belief& hold) {
        holds_.OnAccess("default", hold, BeliefsAbout(hold.resource));
      };
      clients.push_back(worker.get());
      processes_.push_back({&agent, "worker" + std::to_string(i), std::move(worker)});
    }
    faults_.emplace(cluster_, &cluster_, nullptr, clients, dice_.Split(2), DisabledFaults(options));
    enabled_ = faults_->enabled();
    AddFaults();
  }

  RunResult Run() {
    const BootTime begun = cluster_.now();
    Start();
    while (cluster_.now() - begun < options_.faults_for && cluster_.violation().empty()) {
      faults_->StrikeWhatIsDue();
      InjectDueFaults();
      cluster_.RunFor(kAgentsStep);
      CheckGrace();
    }
    const BootTime healed = cluster_.now();
    for (void (AgentsRun::*phase)() :
         {&AgentsRun::Heal, &AgentsRun::KillEachProcess, &AgentsRun::Finish}) {
      if (cluster_.violation().empty()) {
        (this->*phase)();
      }
    }
    RunResult result;
    result.seed = options_.seed;
    result.violation = cluster_.violation();
    result.simulated = cluster_.now() - begun;
    result.recovered_in = std::max(served_at_, healed) - healed;
    for (const Process& process : processes_) {
      result.operations += process.worker->operations();
    }
    result.events = cluster_.scheduler().events();
    result.enabled = enabled_;
    result.counts = cluster_.counts();
    result.trace = cluster_.scheduler().trace();
    result.timeline = cluster_.timeline().value_or(result.timeline);
    return result;
  }

 private:
  struct Process {
    AgentSite* agent;
    std::string name;
    std::unique_ptr<Worker> worker;
  };
  struct InjectedFault {
    std::string name;
    std::uint64_t every;  // The average number of steps between two injections.
    std::function<void(AgentSite&, Dice&)> inject;
    Dice dice;
  };
  // What the checks know about one session of an agent.
  struct Session {
    AgentSite* agent = nullptr;
    int incarnation = 0;  // The start of the agent in which it was last safe.
    SessionState state = SessionState::kOpening;
    std::optional<BootTime> ended_at;  // When the log ended it.
  };

  void AddAgent(int number) {
    sessions::Options options;
    // With the shorter ttl, some leases are too long for the shared session and are forwarded.
    options.session_ttl = dice_.OneIn(4) ? Seconds(9) : Seconds(12);
    options.grace = kGrace;
    agents_.push_back(std::make_unique<AgentSite>(cluster_, hub_, "agent" + std::to_string(number),
                                                  dice_.Next(), options));
    AgentSite& agent = *agents_.back();
    agent.sender_of = [](const std::string& process) {
      return engine::Sender{process.back() > '5' ? "other" : "", 0, true, Duration{}};
    };
    agent.on_state_change = [this, &agent](const sessions::StateChange& change) {
      OnStateChange(agent, change);
    };
  }

  void AddFault(const char* name, Duration every, std::function<void(AgentSite&, Dice&)> inject) {
    const Dice dice = dice_.Split(dice_.Next());
    if (dice_.OneIn(2) && !options_.without.contains(name)) {
      enabled_.insert(name);
      agent_faults_.push_back(
          {name, static_cast<std::uint64_t>(every / kAgentsStep), std::move(inject), dice});
    }
  }

  void AddFaults() {
    const auto restart_after = [this](void (Site::*how)(int)) {
      return [this, how](AgentSite& agent, Dice& dice) {
        (agent.*how)(0);
        cluster_.scheduler().In(dice.UpTo(dice.OneIn(4) ? kFaultDurationMax : Seconds(1)),
                                [&agent] { agent.Start(0); });
      };
    };
    const auto draw_duration = [](Dice& dice) {
      return dice.UpTo(dice.OneIn(2) ? kFaultDurationMax : Seconds(3));
    };
    AddFault("agent killed", Seconds(5), restart_after(&Site::Kill));
    AddFault("agent's file lost", Seconds(20),
             [this, lose = restart_after(&Site::CutPower)](AgentSite& agent, Dice& dice) {
               known_from_[&agent] = last_token_ + 1;
               lose(agent, dice);
             });
    AddFault("agent paused", Seconds(10), [draw_duration](AgentSite& agent, Dice& dice) {
      agent.Pause(0, draw_duration(dice));
    });
    AddFault("agent cut off", Seconds(10),
             [draw_duration](AgentSite& agent, Dice& dice) { agent.CutOff(draw_duration(dice)); });
    AddFault("agent's link broken", Seconds(2),
             [](AgentSite& agent, Dice&) { agent.BreakLinks(); });
    AddFault("agent's clocks wrong", Seconds(10), [](AgentSite& agent, Dice& dice) {
      constexpr std::int64_t kPpmMax = 10'000;
      agent.SetClock(0, {static_cast<std::int64_t>(dice.Below(2 * kPpmMax)) - kPpmMax,
                         dice.UpTo(Seconds(7200)) - Seconds(3600)});
    });
    AddFault("process killed", Seconds(3),
             [this](AgentSite&, Dice& dice) { Kill(processes_[dice.Below(processes_.size())]); });
  }

  void InjectDueFaults() {
    for (InjectedFault& fault : agent_faults_) {
      AgentSite& agent = *agents_[fault.dice.Below(agents_.size())];
      if (fault.dice.OneIn(fault.every) && agent.IsUp(0) && !agent.IsPaused(0)) {
        agent.Count(fault.name);
        fault.inject(agent, fault.dice);
      }
    }
  }

  static void Kill(Process& process) {
    process.agent->CloseConnection(process.name);
    process.worker->Crash();
  }

  // The namespace is fenced and so has no lock-delay, which would hide a process that acts too
  // long.
  void Start() {
    for (int node = 0; node < cluster_.size(); ++node) {
      cluster_.Start(node);
    }
    core::ChangeNamespace change;
    change.name = "default";
    change.patch.protection = core::Guarantee::kFenced;
    const auto done = std::make_shared<bool>(false);
    while (!*done) {
      cluster_.Serve(0, core::Command{"admin", "", change},
                     [done](engine::Reply&& reply) { *done = *done || reply.index > 0; });
      cluster_.RunFor(Millis(500));
    }
    const Nastiness nastiness = faults_->DrawNastiness();
    cluster_.SetNastiness(nastiness);
    for (const auto& agent : agents_) {
      agent->delay_max = nastiness.delay_max;
      agent->Start(0);
    }
    for (const Process& process : processes_) {
      process.worker->SetFaultRates(faults_->DrawClientFaultRates());
      process.worker->Start();
    }
  }

  std::vector<Belief> BeliefsAbout(const std::string& resource) const {
    std::vector<Belief> beliefs;
    for (const Process& process : processes_) {
      process.worker->AddBeliefs(resource, beliefs);
    }
    return beliefs;
  }

  void OnApplied(const core::Batch& batch, const core::Applied& applied) {
    CountSharing(cluster_, batch, applied);
    for (const core::Event& event : applied.events) {
      cluster_.Tell(fmt::format("entry {}: {} {} of {} {} {}", batch.index,
                                EventKindName(event.kind), event.resource, event.owner, event.token,
                                CauseName(event.cause)));
      if (event.kind == core::EventKind::kGranted) {
        last_token_ = event.token;
        held_.insert(event.token);
      } else if (event.kind == core::EventKind::kEnded) {
        OnEnded(event);
      } else if (event.kind == core::EventKind::kSessionEnded) {
        sessions_[event.capability].ended_at = cluster_.now();
      }
    }
    std::vector<core::Event> events = applied.events;
    hub_.Publish(batch.index, batch.wall, events);
  }

  void OnEnded(const core::Event& event) {
    held_.erase(event.token);
    for (const Belief& hold : BeliefsAbout(event.resource)) {
      if (hold.token == event.token) {
        cluster_.Violated(
            fmt::format("I8: a process still acts on {} with token {} when that ends as {}",
                        event.resource, event.token, CauseName(event.cause)));
      }
    }
  }

  void OnStateChange(AgentSite& agent, const sessions::StateChange& change) {
    Session& session = sessions_[change.session];
    const SessionState before = std::exchange(session.state, change.state);
    const bool is_safe = change.state == SessionState::kSafe;
    if (before == SessionState::kExpired ||
        (change.state == SessionState::kExpired && before == SessionState::kSafe &&
         session.incarnation == agent.LifeOf(0))) {
      agent.Violated(fmt::format("order of states: a session is {} after {}", Name(change.state),
                                 Name(before)));
    }
    if (is_safe && session.ended_at.has_value()) {
      agent.Violated("A1: a session is safe that the service has ended");
    }
    if (is_safe) {
      session.agent = &agent;
      session.incarnation = agent.LifeOf(0);
    }
    if (!is_safe || before == SessionState::kJeopardy) {
      agent.Count(std::string("agent's session ") + (is_safe ? "safe again" : Name(change.state)));
    }
  }

  // A session must be expired at its agent one grace period after the log ended it. The grace
  // period counts from the agent's deadline, which is earlier still.
  void CheckGrace() {
    for (auto& [id, session] : sessions_) {
      AgentSite* agent = session.agent;
      if (agent == nullptr || !session.ended_at.has_value() ||
          session.state == SessionState::kExpired || agent->LifeOf(0) != session.incarnation) {
        continue;
      }
      if (agent->IsPaused(0)) {
        session.ended_at = cluster_.now();
      } else if (cluster_.now() > *session.ended_at + kGrace + kAgentsStep) {
        agent->Violated("grace: a session is not expired a grace after its end");
      }
    }
  }

  void Heal() {
    cluster_.SetNastiness({});
    for (const Process& process : processes_) {
      process.worker->SetFaultRates({});
    }
    for (const auto& agent : agents_) {
      agent->delay_max = Millis(3);
    }
    cluster_.RunFor(kFaultDurationMax);
    faults_->Heal();
    const auto all_serve = [this] {
      return std::all_of(agents_.begin(), agents_.end(), [](const auto& a) { return a->Serves(); });
    };
    if (!cluster_.RunUntil(all_serve, Seconds(30))) {
      cluster_.Violated("liveness: an agent does not reach the service again");
    }
    served_at_ = cluster_.now() - kFaultDurationMax;
    cluster_.RunFor(Seconds(15));
  }

  // Kills each process in turn. Without faults, its locks must be free at once.
  void KillEachProcess() {
    for (Process& process : processes_) {
      std::vector<Belief> holds;
      for (std::uint64_t i = 0; i < worker_options_.resources; ++i) {
        process.worker->AddBeliefs("r" + std::to_string(i), holds);
      }
      Kill(process);
      cluster_.RunFor(kReleaseTimeout);
      for (const Belief& hold : holds) {
        ++cluster_.counts()["lock of a dead process released"];
        if (held_.contains(hold.token) && hold.token >= known_from_[process.agent]) {
          cluster_.Violated(
              fmt::format("a dead process keeps token {}: {}", hold.token, process.name));
        }
      }
    }
  }

  void Finish() {
    for (const Process& process : processes_) {
      process.worker->Finish();
    }
    const auto nothing_left = [this] {
      return held_.empty() &&
             std::all_of(processes_.begin(), processes_.end(),
                         [](const Process& process) { return process.worker->Idle(); }) &&
             std::all_of(agents_.begin(), agents_.end(), [](const auto& agent) {
               return agent->GetStats().holds + agent->GetStats().local_sessions == 0;
             });
    };
    if (!cluster_.RunUntil(nothing_left, kLockWithin)) {
      cluster_.Violated(held_.empty() ? "liveness: a process or an agent does not come to its end"
                                      : fmt::format("token {} is left behind", *held_.begin()));
    }
  }

  const RunOptions& options_;
  Dice dice_;
  const Worker::Options worker_options_;
  engine::WatchHub hub_;
  Cluster cluster_;
  std::vector<std::unique_ptr<AgentSite>> agents_;
  Resources resources_;
  HoldChecker holds_{cluster_};
  ClientLog log_;
  std::vector<Process> processes_;
  std::optional<Faults> faults_;
  std::vector<InjectedFault> agent_faults_;
  std::set<std::string> enabled_;
  std::map<Id128, Session> sessions_;
  std::set<core::Token> held_;
  core::Token last_token_ = 0;
  // For each agent, the first token granted since it last lost its file. An older long lease can
  // still be renewed through that agent, but ends only by its ttl.
  std::map<const AgentSite*, core::Token> known_from_;
  BootTime served_at_{};
};

}  // namespace

RunResult RunAgents(const RunOptions& options) {
  RunResult result = AgentsRun(options).Run();
  if (result.violation.empty()) {
    AddGossipRun(options, result);
  }
  return result;
}

const std::vector<std::string>& RareEventsOfAgents() {
  static const std::vector<std::string> events = {"agent's session jeopardy",
                                                  "agent's session safe again",
                                                  "agent's session expired",
                                                  "holds taken up after a restart",
                                                  "hold lost",
                                                  "value proclaimed",
                                                  "access beside another holder",
                                                  "hand-over to several readers",
                                                  "reader refused behind a waiter",
                                                  "one of several holders broken",
                                                  "lock of a dead process released",
                                                  "suspicion refuted",
                                                  "member found dead",
                                                  "key changed"};
  return events;
}

}  // namespace holdfast::sim
