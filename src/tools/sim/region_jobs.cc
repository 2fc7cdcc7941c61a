// Records, forgets and checks runs in all domains. Each client repeats one round: it records some
// runs under a lock, sometimes forgets one, and asks about those that a move may have affected.
#include "tools/sim/region_jobs.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/core.h>

#include "tools/sim/region_client.h"

namespace holdfast::sim {
namespace {

constexpr Duration kLongerThanAnyRun = Seconds(86'400);
constexpr int kRunsPerRound = 10;

}  // namespace

void RegionJobs::Start() {
  for (int region = 0; region < sim_.size(); ++region) {
    BeginRound(region);
  }
}

void RegionJobs::Send(int region, core::Command command, OnResponse on_response) {
  const auto on_reply = [this, name_space = command.name_space,
                         on_response = std::move(on_response)](engine::Reply&& reply) {
    const bool failed = reply.home == nullptr || std::holds_alternative<Error>(reply.answer);
    const std::uint64_t epoch = failed ? 0 : reply.home->epoch;
    epochs_[name_space] = std::max(epochs_[name_space], epoch);
    on_response(reply, epoch);
  };
  sim_.site().scheduler().In(dice_.UpTo(Millis(80)),
                             [this, region, command = std::move(command), on_reply] {
                               if (!stopped_) {
                                 sim_.Send(region, command, on_reply);
                               }
                             });
}

void RegionJobs::BeginRound(int region) {
  const std::string resource = "job" + std::to_string(++last_number_);
  const Fact job{namespaces_[dice_.Below(namespaces_.size())], resource};
  Send(region, AcquireIn(job.name_space, resource, resource),
       [this, region, job](engine::Reply& reply, std::uint64_t /*epoch*/) {
         const auto* granted = region::OutcomeIn<core::Granted>(reply);
         granted != nullptr ? Record(region, job, granted->lease_id, kRunsPerRound)
                            : Forget(region);
       });
}

void RegionJobs::Record(int region, const Fact& job, const Id128& lease, int left) {
  if (left == 0) {
    return Send(
        region, {"p", job.name_space, core::Release{job.resource, lease}},
        [this, region](engine::Reply& /*reply*/, std::uint64_t /*epoch*/) { Forget(region); });
  }
  const std::uint64_t run = ++last_number_;
  const core::RecordRun record{job.resource, lease, std::to_string(run), kLongerThanAnyRun};
  Send(region, {"p", job.name_space, record},
       [this, region, job, lease, left, run, sent = sim_.now()](engine::Reply& reply,
                                                                std::uint64_t epoch) {
         const auto* outcome = region::OutcomeIn<core::RunRecorded>(reply);
         const bool recorded = outcome != nullptr && outcome->recorded;
         if (recorded) {
           facts_[run] = {job.name_space, job.resource, true, sent, epoch, epoch};
         }
         Record(region, job, lease, recorded ? left - 1 : 0);
       });
}

void RegionJobs::Forget(int region) {
  if (facts_.empty() || !dice_.OneIn(4)) {
    return CheckNewest(region, kRunsPerRound);
  }
  const auto taken = facts_.extract(
      std::next(facts_.begin(), static_cast<std::ptrdiff_t>(dice_.Below(facts_.size()))));
  const Fact& job = taken.mapped();
  Send(region,
       {"operator", job.name_space, core::ForgetRun{job.resource, std::to_string(taken.key())}},
       [this, region, job, run = taken.key(), sent = sim_.now()](engine::Reply& reply,
                                                                 std::uint64_t epoch) {
         if (const auto* outcome = region::OutcomeIn<core::RunForgotten>(reply);
             outcome != nullptr && outcome->forgotten) {
           facts_[run] = {job.name_space, job.resource, false, sent, epoch, epoch};
         }
         CheckNewest(region, kRunsPerRound);
       });
}

// What was confirmed last before a move is the most likely to be missing after it.
void RegionJobs::CheckNewest(int region, int left) {
  auto newest = facts_.end();
  for (auto at = facts_.begin(); at != facts_.end(); ++at) {
    if (at->second.checked_epoch < epochs_[at->second.name_space] &&
        (newest == facts_.end() || at->second.requested_at > newest->second.requested_at)) {
      newest = at;
    }
  }
  if (left == 0 || newest == facts_.end()) {
    return BeginRound(region);
  }
  auto& [run, job] = *newest;
  job.checked_epoch = epochs_[job.name_space];
  Send(
      region,
      {"p", job.name_space, core::CheckRun{job.resource, std::to_string(run), kLongerThanAnyRun}},
      [this, region, left, run, was_done = job.is_done](engine::Reply& reply, std::uint64_t epoch) {
        if (epoch != 0 && facts_.contains(run) && facts_.at(run).is_done == was_done) {
          Judge(run, region::OutcomeIn<core::RunDone>(reply) != nullptr, epoch);
        }
        CheckNewest(region, epoch == 0 ? 0 : left - 1);
      });
}

void RegionJobs::Judge(std::uint64_t run, bool is_done, std::uint64_t epoch) {
  const Fact& fact = facts_.at(run);
  if (fact.requested_at <= lost_at_ || epoch <= fact.epoch ||
      !sim_.HasOnlyMoved(std::string(core::DomainOf(fact.name_space)), fact.epoch, epoch)) {
    return;
  }
  ++sim_.site().counts()["run checked after a move"];
  if (is_done != fact.is_done) {
    sim_.site().Violated(fmt::format(
        "I14: run {} in {} was {} in epoch {}, and is {} in epoch {} after planned moves", run,
        fact.name_space, fact.is_done ? "recorded" : "forgotten", fact.epoch,
        is_done ? "done" : "due", epoch));
  }
}

}  // namespace holdfast::sim
