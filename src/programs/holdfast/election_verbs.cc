#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "client/exec/wrapper.h"
#include "client/library/lost_place.h"
#include "common/base/lock_name.h"
#include "programs/holdfast/answers.h"
#include "programs/holdfast/holding_command.h"
#include "programs/holdfast/ttl_warning.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr const char* kChapter = "Elections";
constexpr Duration kLooks = Millis(100);

struct ElectOptions {
  std::string resource;
  std::string value;
  std::optional<Duration> ttl;
  std::optional<Duration> wait;
  std::optional<Duration> stop_time;
  std::optional<std::string> owner;
  bool leave_daemons = false;
  std::vector<std::string> command;
};

// From the client's thread, which must not wait for a slow reader of our output, to the one that
// prints.
class Updates {
 public:
  void Push(const client::LockUpdate& update) {
    const std::lock_guard lock(mutex_);
    updates_.push_back(update);
    changed_.notify_one();
  }
  // Nothing if none comes within this time.
  std::optional<client::LockUpdate> Pop(Duration within) {
    std::unique_lock lock(mutex_);
    if (!changed_.wait_for(lock, within, [&] { return !updates_.empty(); })) {
      return std::nullopt;
    }
    client::LockUpdate update = std::move(updates_.front());
    updates_.pop_front();
    return update;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<client::LockUpdate> updates_;
};

const char* ElectionState(client::LockState state) {
  switch (state) {
    case client::LockState::kAcquiring:
      return "CAMPAIGNING";
    case client::LockState::kConfirming:
      return "CONFIRMING";
    case client::LockState::kHeld:
      return "LEADING";
    case client::LockState::kRevoking:
      return "REVOKING";
    case client::LockState::kReleasing:
      return "RESIGNING";
    case client::LockState::kReleased:
      return "RESIGNED";
    case client::LockState::kLost:
      return "LOST";
    case client::LockState::kNotAcquired:
      break;
  }
  return "NOT_ELECTED";
}

Object StateLine(const client::LockUpdate& update) {
  Object line = {{"state", ElectionState(update.state)}, {"resource", update.resource}};
  if (update.grant.has_value()) {
    line.push_back({"fencing_token", Token(update.grant->fencing_token)});
    line.push_back({"lease_fp", update.grant->lease_fp});
  }
  if (update.state == client::LockState::kHeld) {
    line.push_back({"lease_id", update.grant->lease_id});
    line.push_back({"guarantee", Name(update.grant->guarantee)});
  }
  if (update.cause != client::Cause::kUnspecified) {
    line.push_back({"cause", Name(update.cause)});
  }
  if (!update.reason.empty()) {
    line.push_back({"reason", update.reason});
  }
  if (update.refusal.has_value()) {
    line.push_back({"outcome", Name(update.refusal->code)});
  }
  if (update.error.has_value()) {
    line.push_back({"error", update.error->message});
  }
  line.push_back({"request_id", update.request_id});
  return line;
}

int ExitCodeOfEnd(const client::LockUpdate& end) {
  if (end.state == client::LockState::kReleased) {
    return kDone;
  }
  if (end.state == client::LockState::kLost) {
    return kOwnershipLost;
  }
  if (end.refusal.has_value()) {
    return ExitCodeOf(*end.refusal);
  }
  return end.error.has_value() ? ExitCodeOf(*end.error) : kNotAcquired;
}

// One campaign from the wish to its end; prints each change of state. After a signal it waits for
// the service's word only as long as for any answer: the last state is RESIGNING then.
client::LockUpdate Campaign(const Invocation& invocation, client::Client& client,
                            SignalWatch& signals, const client::LockGoal& goal) {
  Updates updates;
  const auto held =
      client.Lock(goal, [&updates](const client::LockUpdate& update) { updates.Push(update); });
  const SignalWatch::Scope on_signal(signals, [&](int) { held->Release(); });
  std::optional<client::LockState> shown;
  std::optional<Patience> patience;
  client::LockUpdate last;
  for (;;) {
    std::optional<client::LockUpdate> next = updates.Pop(kLooks);
    if (signals.came() && !patience.has_value()) {
      patience.emplace(invocation.connection.timeout.value_or(Seconds(10)));
    }
    if (!next.has_value()) {
      if (patience.has_value() && patience->Left() == Duration::zero()) {
        return last;
      }
      continue;
    }
    const client::LockUpdate& update = last = std::move(*next);
    // Every renewal moves the deadline and is an update too.
    if (shown != update.state) {
      PrintLine(invocation.format, StateLine(update));
      shown = update.state;
    }
    if (IsFinal(update.state)) {
      return update;
    }
  }
}

// What every campaign asks for; `wait` is the caller's.
client::LockGoal GoalOf(const ElectOptions& options) {
  return {.acquire = {.namespace_name = {},
                      .resource = EscapedLockName(options.resource),
                      .request_id = {},
                      .owner = options.owner.value_or(DefaultOwner()),
                      .ttl = options.ttl,
                      .session_id = {},
                      .wait = {},
                      .metadata = {},
                      .context = {}},
          .value = options.value,
          .stop_time = options.stop_time.value_or(Duration::zero())};
}

int Elect(const Invocation& invocation, const ElectOptions& options) {
  if (!options.command.empty()) {
    return RunHolding(invocation, {.goal = GoalOf(options),
                                   .wait = options.wait,
                                   .stop_time = options.stop_time,
                                   .conflict_exit_code = {},
                                   .leave_daemons = options.leave_daemons,
                                   .command = options.command});
  }
  SignalWatch signals;
  const int code = WithClient(invocation, Purpose::kLease, [&](client::Client& client) {
    Duration wait = options.wait.value_or(Duration::zero());
    if (!options.wait.has_value()) {
      // Without an end: as long as one campaign may wait, then again.
      const std::string name =
          invocation.connection.name_space.empty() ? "default" : invocation.connection.name_space;
      Patience patience(std::nullopt);
      const SignalWatch::Scope at_once(signals, [](int signal) { exec::DieOf(signal); });
      auto policy = client.GetNamespace(name);
      while (!policy.ok()) {
        if (!patience.GoesOn(policy.error())) {
          return Fail(invocation, policy.error());
        }
        policy = client.GetNamespace(name);
      }
      wait = policy->policy.wait_max.value_or(Duration::zero());
    }
    WarnOfShortTtl(client, options.ttl);
    client::LockGoal goal = GoalOf(options);
    goal.acquire.wait = wait;
    client.SetLinger(goal.stop_time);
    client::LockUpdate end = Campaign(invocation, client, signals, goal);
    while (!options.wait.has_value() && !signals.came() && AsksAgain(end, true)) {
      if (end.error.has_value()) {
        std::this_thread::sleep_for(kPauseToAskAgain);
      }
      end = Campaign(invocation, client, signals, goal);
    }
    if (!IsFinal(end.state)) {
      return Fail(invocation,
                  Error{ErrorCode::kUnknownOutcome,
                        "the service did not confirm the resignation; the leadership ends when its "
                        "lease expires",
                        {},
                        {}},
                  {.request_id = {},
                   .look_first = {},
                   .instead = end.grant.has_value() ? "release " + goal.acquire.resource +
                                                          " --lease-id " + end.grant->lease_id
                                                    : "describe " + goal.acquire.resource});
    }
    return end.error.has_value() && end.state == client::LockState::kNotAcquired
               ? Fail(invocation, *end.error)
               : ExitCodeOfEnd(end);
  });
  signals.PassOn();
  return code;
}

void AddElect(CommandLine& line) {
  auto options = std::make_shared<ElectOptions>();
  line.OnService("elect", kChapter,
                 "Campaign in an election and hold the leadership. One line is printed for each "
                 "change of state, such as CAMPAIGNING, LEADING, REVOKING, LOST or RESIGNED. Act "
                 "as the leader only while the last line is LEADING or REVOKING; REVOKING means "
                 "that the leadership ends soon. Ctrl-C or SIGTERM resigns. If a command follows "
                 "`--`, it is run while this process leads, as with `holdfast lock`. An election "
                 "is always exclusive.")
      .Text("NAME", options->resource, "Name of the election")
      .Required()
      .Command(options->command, " [-- COMMAND [ARGUMENT]...]")
      .Text("--value", options->value, "Value that the leader publishes, such as its address")
      .Required()
      .Time("--ttl", options->ttl, "TTL of the lease, which is renewed automatically (30s)")
      .Time("--wait", options->wait, "Give up if not elected within this time (never)")
      .Time("--stop-time", options->stop_time,
            "Time that the leader needs to stop its work; for a command, the time from SIGTERM to "
            "SIGKILL (0s; for a command, a quarter of the TTL, at most 5s)")
      .Text("--owner", options->owner,
            "Label that identifies the candidate to other users (this host's name)")
      .Flag("--leave-daemons", options->leave_daemons,
            "When the command exits, let the processes that it started keep running without the "
            "leadership")
      .Example("holdfast elect schedulers/main --value $(hostname):9000 -- ./scheduler")
      .Exits({kOutcomeUnknown, kNotAcquired, kOwnershipLost})
      .Run([options](const Invocation& invocation) { return Elect(invocation, *options); });
}

struct LeaderOptions {
  std::string resource;
  bool follow = false;
};

int Leader(const Invocation& invocation, const LeaderOptions& options) {
  const auto leader_of = [&](const client::LeaderInfo& leader) {
    return invocation.format == Format::kJson ? LeaderAnswer(options.resource, leader)
                                              : LeaderRow(options.resource, leader);
  };
  if (!options.follow) {
    return WithClient(invocation, [&](client::Client& client) {
      const auto leader = client.Leader(options.resource);
      if (!leader.ok()) {
        return Fail(invocation, leader.error());
      }
      Print(invocation.format, leader_of(*leader));
      return static_cast<int>(kDone);
    });
  }
  SignalWatch signals;
  const int code = WithClient(invocation, [&](client::Client& client) {
    std::stop_source stop;
    const SignalWatch::Scope on_signal(signals, [&](int) { stop.request_stop(); });
    const Status status = client.Observe(
        options.resource, {},
        [&](const client::LeaderInfo& leader) {
          PrintLine(invocation.format, leader_of(leader));
          return true;
        },
        stop.get_token());
    return !status.ok() && !signals.came() ? Fail(invocation, status.error())
                                           : static_cast<int>(kDone);
  });
  signals.PassOn();
  return code;
}

void AddLeader(CommandLine& line) {
  auto options = std::make_shared<LeaderOptions>();
  line.OnService("leader", kChapter,
                 "Show the leader of an election and its published value. With --follow, print "
                 "each change until interrupted, including when there is no leader. Some leaders "
                 "may be skipped, but the fencing tokens always increase.")
      .Text("NAME", options->resource, "Name of the election")
      .Required()
      .Flag("-f,--follow", options->follow, "Keep running and print each change")
      .Example("holdfast leader schedulers/main")
      .Exits({})
      .Run([options](const Invocation& invocation) { return Leader(invocation, *options); });
}

struct ProclaimOptions {
  std::string resource;
  std::string lease_id;
  std::string value;
};

int Proclaim(const Invocation& invocation, const ProclaimOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = client.Proclaim({.namespace_name = {},
                                         .resource = options.resource,
                                         .lease_id = options.lease_id,
                                         .value = options.value});
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    Object answer = {{"proclaimed", result->proclaimed},
                     {"resource", EscapedLockName(options.resource)}};
    if (!result->proclaimed) {
      answer.push_back({"cause", Name(result->cause)});
    }
    Print(invocation.format, answer);
    return static_cast<int>(result->proclaimed ? kDone : kOwnershipLost);
  });
}

void AddProclaim(CommandLine& line) {
  auto options = std::make_shared<ProclaimOptions>();
  line.OnService("proclaim", kChapter,
                 "Change the value that the leader publishes. This needs the leader's current "
                 "lease. Safe to retry.")
      .Text("NAME", options->resource, "Name of the election")
      .Required()
      .Text("--lease-id", options->lease_id,
            "The leader's lease ID, as printed by elect or acquire")
      .Required()
      .Text("--value", options->value, "New value to publish")
      .Required()
      .Example("holdfast proclaim schedulers/main --lease-id 5f0c... --value 10.0.0.9:9000")
      .Exits({kOutcomeUnknown, kOwnershipLost})
      .Run([options](const Invocation& invocation) { return Proclaim(invocation, *options); });
}

}  // namespace

void AddElectionVerbs(CommandLine& line) {
  AddElect(line);
  AddLeader(line);
  AddProclaim(line);
}

}  // namespace holdfast::cli
