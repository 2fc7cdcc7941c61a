#include "tools/sim/job_load.h"

#include <utility>

namespace holdfast::sim {
namespace {

constexpr const char* kJobLock = "job";
// An administrator sometimes forgets this key, so only the log's checker judges it.
constexpr const char* kForgottenKey = "key0";
constexpr Duration kJobTtl = Seconds(2);
constexpr Duration kJobRequestTimeout = Seconds(3);

}  // namespace

void JobLoad::Prepare() {
  for (Machine& machine : machines_) {
    Begin(machine);
  }
}

void JobLoad::After(Machine& machine, Duration delay, const std::function<void()>& action) {
  site_.scheduler().In(delay, [this, &machine, step = ++machine.step, action] {
    if (machine.step == step && !ending_) {
      action();
    }
  });
}

void JobLoad::Send(Machine& machine, const core::CommandBody& body, const OnOutcome& on_outcome) {
  After(machine, kJobRequestTimeout, [this, &machine] { Begin(machine); });
  Serve({"cron", "default", body},
        [&machine, step = machine.step, on_outcome](engine::Reply&& reply) {
          if (const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
              outcome != nullptr && machine.step == step) {
            on_outcome(*outcome);
          }
        });
}

void JobLoad::Serve(core::Command command, OnReply on_reply) {
  const int node = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(site_.size())));
  if (site_.IsUp(node) && !site_.IsPaused(node)) {
    site_.Serve(node, std::move(command), std::move(on_reply));
  }
}

void JobLoad::Begin(Machine& machine) {
  machine.lease_id = {};
  machine.check =
      dice_.OneIn(2) ? core::CheckRun{.resource = kJobLock, .period = Seconds(4)}
                     : core::CheckRun{kJobLock, "key" + std::to_string(dice_.Below(3)), Seconds(6)};
  if (machine.check.period != Duration{} && dice_.OneIn(2)) {
    machine.check.call = core::CallPeriod{dice_.UpTo(Seconds(4))};
  } else if (machine.check.key == kForgottenKey && dice_.OneIn(2)) {
    Serve({"admin", "default", core::ForgetRun{kJobLock, kForgottenKey}},
          [](engine::Reply&& /*reply*/) {});
  }
  After(machine, dice_.UpTo(Seconds(1)), [this, &machine] { Check(machine); });
}

void JobLoad::Check(Machine& machine) {
  Send(machine, machine.check,
       [this, &machine, promised = remembered_until_](const core::Outcome& outcome) {
         const auto* due = std::get_if<core::RunDue>(&outcome);
         if (due == nullptr) {
           site_.Count("job found done");
           return Finish(machine);
         }
         if (const auto found = promised.find(due->key);
             found != promised.end() && due->key != kForgottenKey && site_.now() < found->second) {
           site_.Violated("I14: a machine is told to run " + due->key + " after it was recorded");
         }
         if (machine.check.call.has_value()) {
           machine.check = {kJobLock, due->key, due->remember};
         }
         machine.check.key = due->key;
         if (IsZero(machine.lease_id)) {
           return After(machine, {}, [this, &machine] { Lock(machine); });
         }
         const bool succeeds = !dice_.OneIn(5);
         After(machine, dice_.UpTo(dice_.OneIn(4) ? 3 * kJobTtl : Millis(200)),
               [this, &machine, succeeds, run = *due] {
                 succeeds ? Record(machine, run) : Finish(machine);
               });
       });
}

void JobLoad::Lock(Machine& machine) {
  core::Acquire acquire;
  acquire.resource = kJobLock;
  acquire.request_id = "job-" + std::to_string(++requests_);
  acquire.ttl = kJobTtl;
  Send(machine, acquire, [this, &machine](const core::Outcome& outcome) {
    const auto* granted = std::get_if<core::Granted>(&outcome);
    if (granted == nullptr) {
      return Begin(machine);
    }
    machine.lease_id = granted->lease_id;
    After(machine, {}, [this, &machine] { Check(machine); });
  });
}

void JobLoad::Record(Machine& machine, const core::RunDue& due) {
  // The leader's clock may run a little fast.
  const BootTime until = site_.now() + due.remember * 9 / 10;
  Send(machine, core::RecordRun{kJobLock, machine.lease_id, due.key, due.remember},
       [this, &machine, key = due.key, until](const core::Outcome& outcome) {
         if (core::Succeeded(outcome)) {
           std::erase_if(remembered_until_,
                         [this](const auto& one) { return one.second < site_.now(); });
           remembered_until_[key] = until;
           ++recorded_;
         }
         site_.Count(core::Succeeded(outcome) ? "run recorded" : "former holder's run refused");
         Finish(machine);
       });
}

void JobLoad::Finish(Machine& machine) {
  if (IsZero(machine.lease_id)) {
    return Begin(machine);
  }
  After(machine, {}, [this, &machine] {
    Send(machine, core::Release{kJobLock, machine.lease_id},
         [this, &machine](const core::Outcome& /*outcome*/) { Begin(machine); });
  });
}

void JobLoad::OnStateLost() {
  remembered_until_.clear();
  for (Machine& machine : machines_) {
    Begin(machine);
  }
}

void JobLoad::CheckAtEnd() {
  const std::uint64_t before = recorded_;
  if (!site_.RunUntil([&] { return recorded_ > before; }, Seconds(120))) {
    site_.Violated("liveness: no job runs");
  }
  ending_ = true;
  site_.RunFor(Seconds(1));
}

}  // namespace holdfast::sim
