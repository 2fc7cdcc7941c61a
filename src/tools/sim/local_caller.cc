// Generates requests against local limits, and passes their results to the model.
#include "tools/sim/local_caller.h"

#include <utility>

namespace holdfast::sim {

LocalCaller::LocalCaller(Site& site, ClientLog& log, std::string name, const Dice& dice)
    : Client(site, log, std::move(name), dice), catalog_(dice_, Time().wall) {
  catalog_.UsePlansLevel();
}

agent::LocalLimits::Time LocalCaller::Time() const {
  return {Timestamp(Now().time_since_epoch()), Clocks().Wall(site_.now()) + wall_step_};
}

void LocalCaller::Start() {
  keys_max_ = dice_.OneIn(2) ? 1 + dice_.Below(10) : 1000;
  limits_ = std::make_unique<agent::LocalLimits>(keys_max_, dice_.Next());
  model_ = {};
  LoadRules();
  WakeAt(site_.now());
}

void LocalCaller::LoadRules() {
  limits_->SetNamed(catalog_.named(), Time().now);
  for (const auto& [name, spec] : catalog_.named()) {
    model_.Set(name, spec, Time().now.time_since_epoch());
  }
}

void LocalCaller::Turn() {
  if (is_finished_) {
    return;
  }
  if (dice_.OneIn(20)) {
    catalog_.ChangeAny(dice_);
    LoadRules();
  }
  if (dice_.OneIn(60)) {
    StepWallClock();
  }
  if (dice_.OneIn(10)) {
    limits_->RemoveFullBuckets(Time(), 4);
  }
  for (std::uint64_t left = dice_.Below(8); left > 0; --left) {
    Decide(DrawRequest());
  }
  WakeAt(site_.now() + dice_.UpTo(Millis(300)));
}

// A local result does not have the limit's own definition if an override applies. A read with that
// definition therefore goes first, so that an override never creates the limit.
std::vector<core::TakeLine> LocalCaller::DrawRequest() {
  std::vector<core::TakeLine> lines;
  for (const core::TakeLine& line : catalog_.DrawRequest(dice_, Time().wall)) {
    if (line.is_override) {
      lines.push_back({.pool = line.pool,
                       .key = line.key,
                       .cost = 0,
                       .definition = catalog_.SpecOf(line.pool),
                       .wait = line.wait});
    }
    lines.push_back(line);
  }
  return lines;
}

// A limit may also see the clock when the agent looks for full buckets. The reads show the model
// the same extremes.
void LocalCaller::StepWallClock() {
  Decide(catalog_.TakeFromEach(0));
  wall_step_ = dice_.UpTo(Seconds(60)) - Seconds(30);
  Decide(catalog_.TakeFromEach(0));
}

void LocalCaller::Decide(const std::vector<core::TakeLine>& lines) {
  std::vector<agent::LocalLimits::Line> views;
  views.reserve(lines.size());
  for (const core::TakeLine& line : lines) {
    views.push_back({line.pool, line.key, line.cost, line.action,
                     line.definition.has_value() ? &*line.definition : nullptr, line.is_override,
                     line.wait, line.window});
  }
  const std::uint64_t evictions_before = limits_->counts().evictions;
  std::vector<core::TakeResult> results;
  const bool admitted = limits_->Take(views, Time(), results);
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const core::LimitSpec& own = catalog_.SpecOf(lines[i].pool);
    results[i].pool_spec = results[i].spec == own ? std::nullopt : std::optional(own);
  }
  if (const std::string broken =
          model_.Judge({lines, results, Time().now.time_since_epoch(), Time().wall, false});
      !broken.empty()) {
    site_.Violated("L1: a local limit breaks " + broken);
  }
  const std::uint64_t evictions = limits_->counts().evictions - evictions_before;
  model_.AddEvictions(evictions);
  if (evictions > 0) {
    site_.Count("local bucket evicted");
  }
  if (admitted != results.front().admitted) {
    site_.Violated("L1: the results of a local request contradict its decision");
  }
  if (limits_->keys() > keys_max_ ||
      (evictions > 0 && limits_->keys() + lines.size() < keys_max_)) {
    site_.Violated("L1: an agent does not evict exactly at its key limit");
  }
}

}  // namespace holdfast::sim
