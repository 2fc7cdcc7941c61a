// What a simulated service looks like from outside, whichever shape it has: nodes that take
// requests, die and come back. Holds what all shapes share: time, chance, what happened, and the
// checks over the log's history.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "service/core/machine.h"
#include "service/engine/front.h"
#include "tools/check/history_checker.h"
#include "tools/scheduler/dice.h"
#include "tools/scheduler/scheduler.h"
#include "tools/sim/level_checker.h"

namespace holdfast::sim {

// How a node's clocks differ from the true time.
struct ClockFault {
  std::int64_t rate_ppm = 0;  // parts per million too fast
  Duration wall_step{};
};

using EngineRequest = std::variant<core::Command, core::Query>;
using OnReply = std::function<void(engine::Reply&&)>;

class Site {
 public:
  // One of several regions: it has the time of `whole`, and tells that what happens.
  struct PartOf {
    Site* whole;
    std::string label;
  };

  explicit Site(std::uint64_t seed, PartOf part = {})
      : whole_(part.whole != nullptr ? *part.whole : *this),
        label_(std::move(part.label)),
        scheduler_(whole_.own_scheduler_),
        dice_(seed) {}
  virtual ~Site() = default;
  Site(const Site&) = delete;
  Site& operator=(const Site&) = delete;

  virtual int size() const = 0;
  virtual bool IsUp(int node) const = 0;
  virtual bool IsPaused(int node) const = 0;
  // Changes with each start of the node: what was asked of an earlier one is not answered any more.
  virtual int LifeOf(int node) const = 0;
  // Returns whether clients reach it over a socket of their own machine. No request that is on its
  // way there outlives the process, whereas a network or a proxy can deliver one to its successor.
  virtual bool IsLocal() const { return false; }
  // Somebody takes requests.
  virtual bool Serves() const = 0;
  // Empty: the node is up and has all of the log. Else what is wrong with it.
  virtual std::string WhyBehind(int node) = 0;

  // A request that has arrived at a node that is up and not paused, as a front hands it over.
  // `reply` runs at most once: never if the node dies before. The number is for Abandon.
  virtual std::uint64_t Serve(int node, EngineRequest request, OnReply reply) = 0;
  virtual void Abandon(int node, std::uint64_t number) = 0;

  virtual void Start(int node) = 0;
  // The process dies, with everything that is not on its disk.
  virtual void Kill(int node) = 0;
  // So does the machine: what was not synced has an uncertain fate.
  virtual void CutPower(int node) = 0;
  // Nothing of it runs, its messages wait.
  virtual void Pause(int node, Duration duration) = 0;
  virtual void SetClock(int node, const ClockFault& fault) = 0;

  void RunFor(Duration duration) { scheduler_.RunFor(duration); }
  bool RunUntil(const std::function<bool()>& condition, Duration at_most) {
    return scheduler_.RunUntil(condition, at_most);
  }
  BootTime now() const { return scheduler_.now(); }
  Scheduler& scheduler() { return scheduler_; }
  Dice& random() { return dice_; }

  // The first rule that was broken, or empty.
  const std::string& violation() const { return whole_.violation_; }
  void Violated(const std::string& rule) {
    if (whole_.violation_.empty()) {
      whole_.violation_ = rule;
      Tell("BROKEN: " + rule);
    }
  }
  // How often what happened; see run.h.
  std::map<std::string, std::uint64_t>& counts() { return whole_.counts_; }
  void Count(const std::string& what) {
    ++whole_.counts_[what];
    Tell(what);
  }
  // For people: what happened when. Kept only when it is wanted.
  void Tell(const std::string& what) {
    if (whole_.timeline_.has_value()) {
      whole_.timeline_->emplace_back(now(), label_ + what);
    }
  }
  void KeepTimeline() { timeline_.emplace(); }
  const std::optional<std::vector<std::pair<BootTime, std::string>>>& timeline() const {
    return timeline_;
  }

  // Runs when a batch is applied for the first time, by whichever node.
  std::function<void(const core::Batch&, const core::Applied&)> on_applied;
  // Runs when a leader applies a batch of its own, which also has what is not written to the log.
  std::function<void(int node, const core::Batch&, const core::Applied&)> on_leader_applied;

 protected:
  // A batch of the log, in its order, each once.
  void Observe(const core::Batch& batch, const core::Applied& applied,
               const core::Machine& machine) {
    scheduler_.Note(machine.trace());
    if (checker_.has_value()) {
      if (const std::string rule = checker_->Observe(batch, applied, machine.HasBacklog());
          !rule.empty()) {
        Violated(rule);
      }
      if (batch.index % kJudgeAnswersEvery == 0) {
        JudgeAnswers(machine);
      }
    }
    if (on_applied) {
      on_applied(batch, applied);
    }
  }

  // A batch that `node` has sealed itself, and has now applied to `machine`.
  void ObserveOwnBatch(int node, const core::Batch& batch, const core::Applied& applied,
                       const core::Machine& machine) {
    if (const std::string rule = CheckSealedLevel(batch, machine.feature_level()); !rule.empty()) {
      Violated(rule);
    }
    if (on_leader_applied) {
      on_leader_applied(node, batch, applied);
    }
  }

  void JudgeAnswers(const core::Machine& machine) {
    const std::string rule = checker_->JudgeAnswers(
        [&](const core::Query& query) { return machine.Answer(query, machine.now()); });
    if (!rule.empty()) {
      Violated(rule);
    }
  }

  static constexpr std::uint64_t kJudgeAnswersEvery = 128;

  Site& whole_;
  const std::string label_;
  Scheduler own_scheduler_;
  Scheduler& scheduler_;
  Dice dice_;
  std::optional<check::HistoryChecker> checker_{std::in_place};
  std::string violation_;
  std::map<std::string, std::uint64_t> counts_;
  std::optional<std::vector<std::pair<BootTime, std::string>>> timeline_;
};

}  // namespace holdfast::sim
